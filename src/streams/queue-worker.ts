import type { TopicFilter } from "../protocol/mod.ts";
import type { DeliveryFailure, Publication } from "../store/mod.ts";
import { QueueCursor } from "./queue-cursor.ts";
import type { QueuePump } from "./queue-pump.ts";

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
  /** The offset of the suspect in flight; null if there is none. See {@link QueuePump}. */
  suspect: number | null = null;
  /** Offsets that the output has refused. */
  readonly refused: Set<number> = new Set();
  readonly cursor: QueueCursor = new QueueCursor();
  /** The lowest offsets that were skipped because of another suspect, and because the output did not admit them. */
  skippedSuspect: number = Infinity;
  skippedDenied: number = Infinity;
  /** When the worker last got a message, as a value of the pump's counter. */
  servedAt = 0;
  readonly #pump: QueuePump;
  #isRetired = false;

  constructor(pump: QueuePump, identity: { readonly clientId: string; readonly key: string }, output: QueueOutput) {
    this.#pump = pump;
    this.clientId = identity.clientId;
    this.key = identity.key;
    this.output = output;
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
    for (const held of this.held.values()) {
      if (held.sentAt >= sentFrom) return void (held.startedAt = this.#pump.now());
    }
  }

  /** Acknowledges a delivery, or with a failure returns its message to the queue. */
  settle({ offset, claim }: Pick<QueueDelivery, "offset" | "claim">, failure: DeliveryFailure | null): void {
    const isHeld = this.held.get(offset)?.claim === claim;
    if (isHeld && failure !== "timeout") this.#extendAfter(offset);
    // An acknowledgement that arrives after the timeout still counts.
    if (isHeld || failure === null) this.held.delete(offset);
    if (failure === null && isHeld) this.#pump.acknowledge(offset);
    else if (failure === null) this.#pump.acknowledgeLate(offset);
    else if (isHeld) this.#pump.release({ offset, claim, failure, worker: this.key });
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
    const worker = failure === null ? "" : this.key;
    for (const [offset, { claim }] of this.held) this.#pump.release({ offset, claim, failure, worker });
    this.held.clear();
    this.#pump.remove(this);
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
