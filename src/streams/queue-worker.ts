import type { TopicFilter } from "../protocol/mod.ts";
import type { DeliveryFailure, Publication } from "../store/mod.ts";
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

/** A consumer of a queue. */
export class QueueWorker {
  /** Qualified if the worker has a tenant. */
  readonly clientId: string;
  /** Differs for each connection of a client. */
  readonly key: string;
  readonly output: QueueOutput;
  /** The messages in flight by offset, oldest first. `due` is their timeout in monotonic milliseconds. */
  readonly held: Map<number, { readonly claim: number; readonly due: number }> = new Map();
  /** The offset of the suspect in flight; null if there is none. See {@link QueuePump}. */
  suspect: number | null = null;
  /** Offsets that the output has refused. */
  readonly refused: Set<number> = new Set();
  /** No message before this offset is available to the worker. */
  cursor = 0;
  /** True if another search would find nothing, until the queue or the worker changes. */
  isStalled = false;
  /** When the worker last got a message, and when it last started a search, as values of the pump's counter. */
  servedAt = 0;
  searchedAt = 0;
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
    this.isStalled = false;
    this.#pump.wake();
  }

  /** Acknowledges a delivery, or with a failure returns its message to the queue. */
  settle({ offset, claim }: Pick<QueueDelivery, "offset" | "claim">, failure: DeliveryFailure | null): void {
    const isHeld = this.held.get(offset)?.claim === claim;
    // An acknowledgement that arrives after the timeout still counts.
    if (isHeld || failure === null) this.held.delete(offset);
    if (failure === null && isHeld) this.#pump.acknowledge(offset);
    else if (failure === null) this.#pump.acknowledgeLate(offset);
    else if (isHeld) this.#pump.release({ offset, claim, failure, worker: this.key });
    if (this.suspect === offset && !this.held.has(offset)) {
      this.suspect = null;
      this.#pump.searchReturned();
    }
    if (this.#isRetired && this.held.size === 0) this.#pump.remove(this);
  }

  /** Leaves the queue once the messages in flight are settled. The output must have no room from now on. */
  retire(): void {
    this.#isRetired = true;
    if (this.held.size === 0) this.#pump.remove(this);
  }

  /** Leaves the queue and returns all messages in flight. Without a failure, their attempts do not count. */
  close(failure: DeliveryFailure | null): void {
    for (const [offset, { claim }] of this.held) this.#pump.release({ offset, claim, failure, worker: this.key });
    this.held.clear();
    this.#pump.remove(this);
  }
}
