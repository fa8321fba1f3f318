import { dropMessage, DropReason } from "../../session/mod.ts";
import type { Publication } from "../../../storage/store/mod.ts";
import type { Link } from "./link.ts";
import type { Mesh } from "../mesh.ts";
import { timeouts } from "../timing.ts";

/** The state of a congested shard: one with more bytes in transit to it than allowed. */
interface CongestedShard {
  readonly link: Link;
  /** The bytes of the link that it had accepted at the last check. */
  taken: number;
  /** `Carrier.progress` at the last check. */
  progress: number | undefined;
  /** When it last accepted something, as far as is known. */
  movedAt: number;
}

/**
 * Limits the data in transit to other shards. While a shard is congested, publishers on this one have to wait. A shard
 * that accepts nothing delays them for one second at most; after that it counts as stuck, and gets no more messages
 * until it recovers.
 */
export class BackPressure {
  readonly #mesh: Mesh;
  readonly #waitingBytesMax: number;
  readonly #congested = new Map<number, CongestedShard>();
  #drained: { readonly promise: Promise<void>; readonly resolve: () => void } | null = null;

  constructor(mesh: Mesh, waitingBytesMax: number) {
    this.#waitingBytesMax = waitingBytesMax;
    this.#mesh = mesh;
  }

  /** True if no shard is congested. */
  get isIdle(): boolean {
    return this.#congested.size === 0;
  }

  /** See `SessionClaims.drained`. */
  drained(): Promise<void> | null {
    return this.#drained === null ? null : this.#drained.promise;
  }

  /** True if the shard is stuck, so that the message must be dropped. Also counts the drop. */
  refuses(link: Link, publication: Publication): boolean {
    if (this.#congested.size === 0 || !this.isStuck(link.shard)) return false;
    dropMessage(this.#mesh, DropReason.shardStuck, null, publication);
    return true;
  }

  /** True if a shard is congested and accepts nothing. */
  isStuck(shard: number): boolean {
    const congested = this.#congested.get(shard);
    return congested !== undefined && this.#mesh.loop.now() - congested.movedAt >= timeouts.response;
  }

  /** Accounts for a sent batch. */
  sent(link: Link): void {
    const { carrier, loop } = this.#mesh;
    const { shard, sentBytes } = link;
    const bytes = carrier.waiting(shard);
    if (bytes <= this.#waitingBytesMax || this.#congested.has(shard)) return;
    const progress = carrier.progress?.(shard);
    this.#congested.set(shard, { link, taken: sentBytes - bytes, progress, movedAt: loop.now() });
    this.#drained ??= Promise.withResolvers();
  }

  /** Updates the state of congested shards. Has to be called at the end of each turn and at each tick. */
  update(): void {
    if (this.#congested.size === 0) return;
    const { carrier, links, loop } = this.#mesh;
    let wait = false;
    for (const [shard, congested] of this.#congested) {
      const bytes = carrier.waiting(shard);
      const taken = congested.link.sentBytes - bytes;
      const progress = carrier.progress?.(shard);
      if (taken > congested.taken || progress !== congested.progress) congested.movedAt = loop.now();
      congested.progress = progress;
      congested.taken = taken;
      // Resume at half the limit, so that publishers are not paused again immediately.
      if (!links.has(shard) || bytes <= this.#waitingBytesMax / 2) this.#congested.delete(shard);
      else if (!this.isStuck(shard)) wait = true;
    }
    if (wait || this.#drained === null) return;
    this.#drained.resolve();
    this.#drained = null;
  }
}
