import { assert, type Timer } from "../../foundation/base/mod.ts";
import type { Release, StreamResponse } from "../../storage/store/mod.ts";
import { type KnownDestination, queueSettingsOf } from "./destinations.ts";
import type { QueueWorker } from "./queue-worker.ts";
import type { StreamAccess } from "./stream-access.ts";

/** The largest difference between the clocks of two nodes: each may be 30 seconds off when it joins. */
const skewMilliseconds = 60_000;

/** The outcomes of one turn. */
interface Settled {
  readonly acknowledged: number[];
  readonly expired: number[];
  readonly released: Release[];
  /** Acknowledged after their timeout. */
  readonly late: number[];
  /** Only in a consumer group: erased or expired in the stream. */
  obsolete?: number[];
}

/** Dependencies of {@link QueueClaims}. */
export interface ClaimDependencies {
  readonly access: StreamAccess;
  /** Calls `step` at the end of each turn until it returns true. */
  readonly atTurnEnd: (step: () => boolean) => void;
}

/** This shard's claims on the messages of one queue: makes, renews, times out and settles them. */
export class QueueClaims {
  readonly #queue: KnownDestination;
  readonly #workers: ReadonlySet<QueueWorker>;
  readonly #access: StreamAccess;
  readonly #atTurnEnd: ClaimDependencies["atTurnEnd"];
  #settled: Settled | null = null;
  #deadline: { readonly due: number; readonly timer: Timer } | null = null;

  constructor(queue: KnownDestination, workers: ReadonlySet<QueueWorker>, { access, atTurnEnd }: ClaimDependencies) {
    this.#queue = queue;
    this.#workers = workers;
    this.#access = access;
    this.#atTurnEnd = atTurnEnd;
  }

  get timeoutMilliseconds(): number {
    return queueSettingsOf(this.#queue).ackTimeoutSeconds * 1000;
  }

  /** Claims the first `count` of the offsets that are still available, and returns what the store has granted. */
  async claim(claim: number, offsets: readonly number[], count: number): Promise<StreamResponse<"granted">> {
    const access = this.#access;
    const { id } = this.#queue.destination;
    this.flush();
    access.record({ kind: "claim", id, claim, now: access.now(), skew: this.#skew, count, offsets });
    await access.written();
    return access.read({ kind: "granted", id, slot: access.slot, claim, offsets, consistency: "own" });
  }

  acknowledge(offset: number): void {
    this.#toSettle().acknowledged.push(offset);
  }

  /** Acknowledges a message that was returned to the queue, and may have become a dead letter since. */
  acknowledgeLate(offset: number): void {
    this.acknowledge(offset);
    this.#toSettle().late.push(offset);
  }

  release(release: Release): void {
    this.#toSettle().released.push(release);
  }

  /** Removes a message that cannot be delivered. */
  remove(offset: number, reason: "expired" | "obsolete"): void {
    const settled = this.#toSettle();
    (reason === "expired" ? settled.expired : (settled.obsolete ??= [])).push(offset);
  }

  /** Records the outcomes now, instead of at the end of the turn. */
  flush(): void {
    if (this.#settled === null) return;
    const { id } = this.#queue.destination;
    const { late, ...settled } = this.#settled;
    this.#access.record({ kind: "settle", id, now: this.#access.now(), ...settled });
    if (late.length > 0) this.#access.record({ kind: "complete", id, offsets: late });
    this.#settled = null;
  }

  /** Checks the timeouts of the messages in flight at a monotonic time, or earlier. */
  checkAt(due: number): void {
    if (due >= (this.#deadline?.due ?? Infinity)) return;
    const { loop } = this.#access;
    this.#deadline?.timer.cancel();
    this.#deadline = { due, timer: loop.after(Math.max(1, due - loop.now()), () => this.#onTimer()) };
  }

  stop(): void {
    this.#deadline?.timer.cancel();
  }

  get #skew(): number {
    return this.#access.isReplicated ? skewMilliseconds : 0;
  }

  #onTimer(): void {
    const { loop } = this.#access;
    loop.wake();
    this.#deadline = null;
    const now = loop.now();
    for (const worker of this.#workers) {
      let startedAt = -Infinity;
      for (const [offset, held] of worker.held) {
        startedAt = Math.max(startedAt, held.startedAt);
        held.startedAt = startedAt;
        const due = startedAt + this.timeoutMilliseconds;
        if (due <= now) {
          worker.settle({ offset, claim: held.claim }, "timeout");
          continue;
        }
        // Each renewal at least doubles the claim's duration, so a long job needs few writes.
        if (held.claimedUntil <= now) held.claimedUntil = now + this.#renew(offset, held.claim, now - held.sentAt);
        assert(held.claimedUntil > now, "a claim covers its message for as long as a worker holds it");
        this.checkAt(Math.min(due, held.claimedUntil));
      }
    }
  }

  /** Releases and claims a message in one commit, which costs no attempt. Returns the duration of the new claim. */
  #renew(offset: number, claim: number, extraMilliseconds: number): number {
    const common = { id: this.#queue.destination.id, now: this.#access.now() };
    const released = [{ offset, claim, failure: null, worker: "" }];
    const skew = this.#skew + Math.ceil(extraMilliseconds);
    this.#access.record({ kind: "settle", ...common, acknowledged: [], expired: [], released });
    this.#access.record({ kind: "claim", ...common, claim, skew, count: 1, offsets: [offset] });
    return this.timeoutMilliseconds + extraMilliseconds;
  }

  #toSettle(): Settled {
    if (this.#settled !== null) return this.#settled;
    this.#atTurnEnd(() => {
      this.flush();
      return true;
    });
    return (this.#settled = { acknowledged: [], expired: [], released: [], late: [] });
  }
}
