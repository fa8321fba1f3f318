import { ReorderBuffer, type WaitingRecord } from "./reorder-buffer.ts";
import type { Mesh } from "../mesh.ts";

/**
 * Ticks of 100 ms for which records wait while no entry of their sender arrives. A store that commits nothing for as
 * long as `running` hangs. The committed entries of a sender that has `ended` arrive within milliseconds, once this
 * shard has read all of its inbox.
 */
const waitTicks = { running: 300, ended: 5 } as const;

/** Limit for one sender. Its clients are paused long before, so only hooks and embedding programs can reach it. */
const waitingBytesMax = 128 * 1024 * 1024;

/** The {@link ReorderBuffer} of each other shard, and the conditions under which a buffer stops waiting. */
export class ReorderBuffers {
  readonly #mesh: Mesh;
  readonly #buffers = new Map<number, ReorderBuffer>();
  /** The buffers whose records wait for the store to confirm that it fails. */
  readonly #asking = new Set<ReorderBuffer>();
  /** Nothing waits before this shard reads its inbox. It has no clients until then. */
  #isStarted = false;

  constructor(mesh: Mesh) {
    this.#mesh = mesh;
  }

  /** True if no record waits. */
  get isIdle(): boolean {
    for (const buffer of this.#buffers.values()) if (!buffer.isEmpty || buffer.stored !== null) return false;
    return true;
  }

  /** Returns undefined for a shard that has not joined, or that has ended and has no waiting records. */
  of(shard: number): ReorderBuffer | undefined {
    return this.#buffers.get(shard);
  }

  /** The buffers that have outlived their senders, by shard. */
  ofEndedShards(): readonly (readonly [number, ReorderBuffer])[] {
    return [...this.#buffers].filter(([shard]) => !this.#mesh.links.has(shard));
  }

  /** Call when this shard begins to read its inbox. */
  start(): void {
    this.#isStarted = true;
    for (const buffer of this.#buffers.values()) buffer.deliveredUpTo(0);
  }

  joined(shard: number): void {
    // An earlier shard with this number had sequence numbers of its own.
    this.#buffers.get(shard)?.stored?.giveUp();
    this.#buffers.get(shard)?.giveUp();
    const buffer = new ReorderBuffer();
    if (!this.#isStarted) buffer.giveUp();
    this.#buffers.set(shard, buffer);
  }

  /** Adds a record to the buffer of a running shard. */
  add(shard: number, record: WaitingRecord): void {
    const buffer = this.#buffers.get(shard) as ReorderBuffer;
    const isFull = buffer.bytes > waitingBytesMax;
    buffer.add(record);
    if (isFull) this.#giveUp(shard, buffer);
    else this.#passIfFailing(shard, buffer);
  }

  /** Adds the copies for stored sessions of a message that a failing store has released; see `ReorderBuffer.stored`. */
  addStored(buffer: ReorderBuffer, record: WaitingRecord): void {
    const stored = (buffer.stored ??= new ReorderBuffer());
    stored.add(record);
    if (stored.bytes > waitingBytesMax) this.#endStored(buffer);
  }

  #endStored(buffer: ReorderBuffer): void {
    const { stored } = buffer;
    buffer.stored = null;
    this.#mesh.loop.wake();
    stored?.giveUp();
  }

  /** Resolves after the messages of all shards that are waiting now. */
  async delivered(): Promise<void> {
    const buffers = [...this.#buffers.values()];
    await Promise.all(buffers.map((buffer) => new Promise<void>((done) => buffer.afterWaiting(done))));
  }

  /** Call about ten times per second, unless {@link isIdle} is true. */
  onTick(): void {
    const { links, journal } = this.#mesh;
    for (const [shard, buffer] of this.#buffers) {
      const sender = links.has(shard) ? "running" : "ended";
      const ticksMax = waitTicks[journal.arriving > 0 ? "running" : sender];
      const { stored } = buffer;
      if (stored !== null && (stored.isEmpty || (journal.canCommit && ++stored.idleTicks >= ticksMax)))
        this.#endStored(buffer);
      if (!buffer.isEmpty && ++buffer.idleTicks >= ticksMax) this.#giveUp(shard, buffer);
      this.#passIfFailing(shard, buffer);
      if (buffer.isEmpty && buffer.stored === null && sender === "ended") this.#buffers.delete(shard);
    }
  }

  /**
   * Lets the waiting records pass the entries that a failing store has not committed. The state alone does not identify
   * those entries: this shard may not have read earlier commits yet, and the sender may hear of a recovery first. So a
   * record passes only if the store still fails after the record has arrived, and this shard has read its inbox.
   */
  #passIfFailing(shard: number, buffer: ReorderBuffer): void {
    const { sharedJournal: journal } = this.#mesh;
    if (buffer.isEmpty || journal === null || journal.canCommit || this.#asking.has(buffer)) return;
    const { position } = buffer;
    // Without a quorum, a replicated store does not respond, so a node goes by the commits that it knows.
    if (journal.isReplicated) {
      if (journal.arriving === 0) this.#pass(shard, buffer, position);
      return;
    }
    this.#asking.add(buffer);
    void journal.caughtUp().then(() => {
      this.#asking.delete(buffer);
      if (!journal.canCommit) this.#pass(shard, buffer, position);
      return this.#passIfFailing(shard, buffer);
    });
  }

  #pass(shard: number, buffer: ReorderBuffer, position: number): void {
    this.#beginPassing(shard, buffer);
    buffer.releaseBefore(position);
  }

  #giveUp(shard: number, buffer: ReorderBuffer): void {
    this.#beginPassing(shard, buffer);
    buffer.giveUp();
  }

  #beginPassing(shard: number, buffer: ReorderBuffer): void {
    const { links, hooks, loop } = this.#mesh;
    if (buffer.bytes > 0 && !buffer.isLogged && links.has(shard)) {
      buffer.isLogged = true;
      hooks.logger.warn("the store delays messages of another shard; delivering later messages first", { from: shard });
    }
    loop.wake();
  }
}
