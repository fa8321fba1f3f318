import { heapCost, MemoryUse } from "../../../foundation/base/mod.ts";
import type { TopicFilter, TopicName } from "../../../foundation/protocol/mod.ts";
import type { Publication } from "../../../storage/store/mod.ts";
import type { Subscription } from "../../router/mod.ts";
import { type Arrival, bufferedBytesMax, bufferedMessagesMax, type Receiver, type Session } from "../../session/mod.ts";

/**
 * Copies of the messages for the subscriptions that hooks make while a session is resumed provisionally. The session's
 * queue cannot tell them from the previous user's messages, so a session that replaces it gets these copies.
 */
export class LoginMessages implements Receiver {
  readonly clientId: string;
  readonly isInternal = true;
  readonly online = false;
  readonly load = 0;
  routeMark = 0;
  routeIndex = 0;
  readonly #session: Session;
  readonly #subscriptions = new Map<TopicFilter, Subscription>();
  readonly #messages: Arrival[] = [];
  #bytes = 0;

  constructor(session: Session) {
    this.clientId = session.clientId;
    this.#session = session;
  }

  /** Starts copying the messages of a direct subscription of the session. */
  follow({ node: { filter }, qos, noLocal, retainAsPublished }: Subscription): void {
    const { router } = this.#session.context;
    const options = { qos, noLocal, retainAsPublished, retainHandling: 2 } as const;
    const known = this.#subscriptions.get(filter);
    if (known !== undefined) router.update(known, options, 0);
    else this.#subscriptions.set(filter, router.subscribe(this, { filter, shareName: null }, options, 0));
  }

  mayReceive(topic: TopicName): boolean {
    return this.#session.mayReceive(topic);
  }

  /** A message without room is only in the session, which reports its messages if it is discarded. */
  deliver(publication: Publication, subscription: Subscription, retain: boolean): void {
    const { queueLimits, context } = this.#session;
    const { memory } = context.statistics;
    const isFull =
      this.#messages.length >= bufferedMessagesMax(queueLimits) || this.#bytes >= bufferedBytesMax(queueLimits);
    if (isFull || !memory.hasRoom(MemoryUse.queue)) return;
    const kept = publication.keep();
    this.#messages.push({ publication: kept, subscription, retain });
    this.#bytes += kept.keptBytes;
    memory.charge(heapCost.message, heapCost.message + kept.keptBytes);
  }

  /** Stops copying, and returns the messages in the order of their arrival. */
  close(): readonly Arrival[] {
    const { router, statistics } = this.#session.context;
    for (const subscription of this.#subscriptions.values()) router.unsubscribe(subscription);
    this.#subscriptions.clear();
    const heapBytes = heapCost.message * this.#messages.length;
    statistics.memory.charge(-heapBytes, -heapBytes - this.#bytes);
    this.#bytes = 0;
    return this.#messages.splice(0);
  }
}
