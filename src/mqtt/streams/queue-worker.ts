import type { TopicFilter } from "../../foundation/protocol/mod.ts";
import type { DeliveryFailure, Publication } from "../../storage/store/mod.ts";
import { QueueCursor } from "./queue-cursor.ts";
import type { QueuePump } from "./queue-pump.ts";
import type { WorkerState } from "./worker-pool.ts";

/** An unresponsive worker gets one message after this many timeouts, but at most once a minute. */
const timeoutsPerProbe = 5;
const probeMillisecondsMin = 60_000;

/**
 * Replaces the key of a crashed worker for the oldest message that it held, which it was probably working on. No worker
 * has this key, and the key of an ended connection has no other use.
 */
export const crashedWorker = "!";

/** A worker is unresponsive from a timeout during which it was silent until its next PUBACK or extension. */
type Health =
  | { readonly kind: "responsive"; readonly respondedAt: number }
  | { readonly kind: "unresponsive"; readonly probeAt: number };

/** A message that a worker holds. */
export interface QueueDelivery {
  readonly offset: number;
  /** 1 for the first delivery. */
  readonly attempt: number;
  /** Identifies this delivery of the message. */
  readonly claim: number;
  readonly publication: Publication;
}

/** Where a worker's messages go. */
export interface QueueOutput {
  /** Narrows the messages; null for all. */
  readonly filter: TopicFilter | null;
  /** Returns how many messages can be sent now. After 0, the output calls {@link QueueWorker.wake} later. */
  room(): number;
  /** Returns whether the worker may have the message. After null, the output calls {@link QueueWorker.wake} later. */
  admits(publication: Publication): boolean | null;
  /**
   * * `sent`: the output calls {@link QueueWorker.settle} later.
   * * `done`: delivered, and no acknowledgement follows.
   * * `refused`: this worker cannot take the message, which stays in the queue.
   */
  send(delivery: QueueDelivery): "sent" | "done" | "refused";
  /** Called when {@link QueueWorker.expectsMessage} may have become false. */
  onRoundEnd?(): void;
}

/** A message in flight. Times are monotonic milliseconds. */
interface Held {
  readonly claim: number;
  readonly attempt: number;
  readonly sentAt: number;
  /** The timeouts of this message and of all later messages start no earlier. */
  startedAt: number;
  /** The latest timeout that the claim in the store covers. */
  claimedUntil: number;
}

/** A consumer of a queue. */
export class QueueWorker {
  /** Qualified if the worker has a tenant. */
  readonly clientId: string;
  /** Differs for each connection of a client. */
  readonly key: string;
  readonly output: QueueOutput;
  /** The messages in flight by offset, oldest first. */
  readonly held: Map<number, Held> = new Map();
  /** The offset of the suspect in flight; null if there is none. See `RetryPolicy.isSuspect`. */
  suspect: number | null = null;
  /** Offsets that the output has refused. */
  readonly refused: Set<number> = new Set();
  readonly cursor: QueueCursor = new QueueCursor();
  /** The lowest offset that was skipped because of another suspect. */
  skippedSuspect: number = Infinity;
  /** The lowest offset that was skipped because the output did not admit it, or the worker was unresponsive. */
  skipped: number = Infinity;
  /** Changed only by `WorkerPool.move`. */
  state: WorkerState = "idle";
  health: Health = { kind: "responsive", respondedAt: -Infinity };
  /** Monotonic milliseconds. */
  readonly joinedAt: number;
  /** The attempt number of the last settled message, and its monotonic time; at first 0 and {@link joinedAt}. */
  lastSettled: { readonly attempt: number; readonly at: number };
  /** When the worker last got a message, as a value of the pump's counter. */
  servedAt = 0;
  readonly #pump: QueuePump;
  #isRetired = false;

  constructor(pump: QueuePump, identity: { readonly clientId: string; readonly key: string }, output: QueueOutput) {
    this.#pump = pump;
    this.clientId = identity.clientId;
    this.key = identity.key;
    this.output = output;
    this.joinedAt = pump.now();
    this.lastSettled = { attempt: 0, at: this.joinedAt };
  }

  get isResponsive(): boolean {
    return this.health.kind === "responsive";
  }

  /** Starts the timeout of a message that the output has sent. */
  hold({ offset, claim, attempt }: QueueDelivery): void {
    const { claims } = this.#pump;
    const now = this.#pump.now();
    const claimedUntil = now + claims.timeoutMilliseconds;
    this.held.set(offset, { claim, attempt, sentAt: now, startedAt: now, claimedUntil });
    claims.checkAt(claimedUntil);
    if (!this.isResponsive) this.#setHealth("unresponsive");
  }

  /** True while the queue searches or claims a message for this worker. */
  get expectsMessage(): boolean {
    return this.#pump.isServing(this);
  }

  /** Continues, because the output has room. */
  wake(): void {
    this.#pump.wake(this);
  }

  /** Restarts the timeouts of the messages in flight, or only of those that were sent from a monotonic time on. */
  extend(sentFrom: number = -Infinity): void {
    this.#setHealth("responsive");
    for (const held of this.held.values()) {
      if (held.sentAt >= sentFrom) return void (held.startedAt = this.#pump.now());
    }
  }

  /** Acknowledges a delivery, or with a failure returns its message to the queue. */
  settle({ offset, claim }: Pick<QueueDelivery, "offset" | "claim">, failure: DeliveryFailure | null): void {
    const { health } = this;
    const held = this.held.get(offset);
    const isHeld = held?.claim === claim;
    if (isHeld) this.lastSettled = { attempt: held.attempt, at: this.#pump.now() };
    if (failure !== "timeout") this.#setHealth("responsive");
    else if (isHeld && health.kind === "responsive" && health.respondedAt <= held.startedAt)
      this.#setHealth("unresponsive");
    if (isHeld && failure !== "timeout") this.#extendAfter(offset);
    // An acknowledgement that arrives after the timeout still counts.
    if (isHeld || failure === null) this.held.delete(offset);
    if (failure === null && isHeld) this.#pump.claims.acknowledge(offset);
    else if (failure === null) this.#pump.claims.acknowledgeLate(offset);
    else if (isHeld) this.#pump.claims.release({ offset, claim, failure, worker: this.key });
    if (this.suspect === offset && !this.held.has(offset)) {
      this.suspect = null;
      this.#pump.rewind(this, this.skippedSuspect);
      this.skippedSuspect = Infinity;
    }
    this.wake();
    if (this.#isRetired && this.held.size === 0) this.#pump.remove(this);
  }

  /** Leaves the queue once the messages in flight are settled. The output must have no room from now on. */
  retire(): void {
    this.#isRetired = true;
    if (this.held.size === 0) this.#pump.remove(this);
  }

  /** Leaves the queue and returns all messages in flight. Without a failure, their attempts do not count. */
  close(failure: DeliveryFailure | null): void {
    const [oldest] = failure === "disconnected" ? this.held.keys() : [];
    for (const [offset, { claim }] of this.held) {
      const worker = failure === null ? "" : offset === oldest ? crashedWorker : this.key;
      this.#pump.claims.release({ offset, claim, failure, worker });
    }
    this.held.clear();
    this.#pump.remove(this);
  }

  #setHealth(kind: Health["kind"]): void {
    const before = this.health.kind;
    const now = this.#pump.now();
    const pause = Math.max(probeMillisecondsMin, timeoutsPerProbe * this.#pump.claims.timeoutMilliseconds);
    this.health = kind === "responsive" ? { kind, respondedAt: now } : { kind, probeAt: now + pause };
    if (kind !== before) this.#pump.healthChanged(this);
  }

  /** Later messages may have waited in the worker's buffer. An earlier message is stuck, and must still time out. */
  #extendAfter(settled: number): void {
    let isLater = false;
    for (const [offset, held] of this.held) {
      if (isLater) return void (held.startedAt = this.#pump.now());
      isLater = offset === settled;
    }
  }
}
