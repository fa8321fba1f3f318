import { assert, type Clock, type Timer } from "../../../foundation/base/mod.ts";
import { EventBytes } from "../events/event-bytes.ts";
import type { EventLog } from "../events/event-log.ts";

/** Dependencies of a {@link LiveSender}. */
export interface LiveSenderDependencies {
  readonly log: EventLog;
  readonly pace: Clock;
  readonly send: (id: number, events: Uint8Array<ArrayBuffer>) => void;
  /** Called when a batch has waited too long for its receivers. */
  readonly onLate: () => void;
}

/** A batch is late after one to two of these intervals. A receiver waits up to 20 ms for its subscribers. */
const checkMilliseconds = 25;

/** Further messages go to the log, whose size pauses their publishers. */
const unsafeBytesMax = 2 * 1024 * 1024;

const sparesMax = 8;
const spareBytesMax = 256 * 1024;

/** Sends a shard's live batches, and tracks those that are not safe yet. See docs/internals/live-forwarding.md. */
export class LiveSender {
  /** The `forwarded` events of the next batch. */
  readonly events: EventBytes = new EventBytes();
  readonly #dependencies: LiveSenderDependencies;
  /** The batches that are not safe, oldest first. */
  readonly #batches: { readonly id: number; readonly ticket: number; readonly bytes: number }[] = [];
  readonly #spares: ArrayBuffer[] = [];
  #unsafeBytes = 0;
  #lastId = 0;
  /** The last batch that the store has been asked to write. */
  #requiredId = 0;
  #timer: Timer | null = null;

  constructor(dependencies: LiveSenderDependencies) {
    this.#dependencies = dependencies;
  }

  /** No ticket above this value is complete. */
  get safeTicket(): number {
    return (this.#batches[0]?.ticket ?? Number.MAX_SAFE_INTEGER) - 1;
  }

  /** The ticket of the last message that is not safe; 0 if there is none. */
  get pending(): number {
    return this.events.used > 0 ? this.#dependencies.log.promised : (this.#batches.at(-1)?.ticket ?? 0);
  }

  get isFull(): boolean {
    return this.#unsafeBytes + this.events.used >= unsafeBytesMax;
  }

  /** Sends the next batch. Call before the log starts a new ticket. */
  flush(): void {
    const { events } = this;
    if (events.used === 0) return;
    const spare = this.#spares.pop();
    const memory = spare !== undefined && spare.byteLength >= events.used ? spare : new ArrayBuffer(events.used);
    const copy = new Uint8Array(memory, 0, events.used);
    events.bytes.copy(copy, 0, 0, events.used);
    events.clear();
    this.#batches.push({ id: ++this.#lastId, ticket: this.#dependencies.log.promised, bytes: copy.length });
    this.#unsafeBytes += copy.length;
    this.#dependencies.send(this.#lastId, copy);
    this.#watch();
  }

  /** Notes that a batch is confirmed by all receivers, or written. */
  complete(id: number, memory: ArrayBuffer): void {
    if (this.#spares.length < sparesMax && memory.byteLength <= spareBytesMax) this.#spares.push(memory);
    const index = this.#batches.findIndex((batch) => batch.id === id);
    assert(index >= 0, "a live batch becomes safe once");
    this.#unsafeBytes -= this.#batches.splice(index, 1)[0]?.bytes ?? 0;
  }

  /** Makes the next segment complete all batches, so that they no longer wait for another shard. */
  requireWrite(): void {
    this.flush();
    if ((this.#batches.at(-1)?.id ?? 0) <= this.#requiredId) return;
    this.#requiredId = this.#lastId;
    this.#dependencies.log.requireInboxes();
  }

  close(): void {
    this.requireWrite();
    this.#timer?.cancel();
  }

  #watch(): void {
    if (this.#timer !== null) return;
    const watched = this.#lastId;
    this.#timer = this.#dependencies.pace.after(checkMilliseconds, () => {
      this.#timer = null;
      const oldest = this.#batches.find(({ id }) => id > this.#requiredId);
      if (oldest === undefined) return;
      if (oldest.id > watched) return this.#watch();
      this.requireWrite();
      this.#dependencies.onLate();
    });
  }
}
