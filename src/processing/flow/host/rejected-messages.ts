import type { Clock, Logger } from "../../../foundation/base/mod.ts";
import type { LocalClient } from "../../../mqtt/session/mod.ts";
import { type DeadLetterQueue, syntheticSubscription } from "./dead-letter-queue.ts";
import type { DeadMessage } from "../worker/dead-message.ts";
import type { QueuedMessage } from "./held-topics.ts";
import { contentOf, publicationFrom, unwrap, wrap } from "../retry-envelope.ts";

/** Dependencies of {@link RejectedMessages}. */
export interface RejectionDependencies {
  readonly flow: string;
  readonly client: LocalClient;
  readonly deadLetters: DeadLetterQueue;
  readonly clock: Clock;
  readonly logger: Logger;
}

const deferralLogMilliseconds = 60_000;

/** Moves the messages that a flow could not write to the end of its queue, or to its dead letters. */
export class RejectedMessages {
  readonly #dependencies: RejectionDependencies;
  #stored = 0;
  #dropped = 0;
  #isDropping = false;
  #deferralLoggedAt = -Infinity;

  constructor(dependencies: RejectionDependencies) {
    this.#dependencies = dependencies;
  }

  /** Messages that have become dead letters. */
  get stored(): number {
    return this.#stored;
  }

  /** Messages that did not fit in the dead-letter queue. */
  get dropped(): number {
    return this.#dropped;
  }

  /** Appends messages to the queue again. They keep their ids and their expiry. */
  requeue(deferred: readonly DeadMessage[], summary: string): void {
    const { flow, client, clock, logger } = this.#dependencies;
    const { session } = client;
    const envelopes = deferred.flatMap(({ index, parts }) => {
      const queued = client.message(index);
      if (queued === null) return [];
      const publication = contentOf(queued);
      const retry = unwrap(queued)?.retry ?? { id: client.numberOf(index), modules: 0 };
      return (parts ?? [{ retry, message: undefined }]).map(({ message, retry: point }) => {
        const envelope = wrap(message === undefined ? publication : publicationFrom(publication, message), point);
        envelope.messageExpiryInterval = publication.messageExpiryInterval;
        return envelope;
      });
    });
    for (const envelope of envelopes) session.takeOver(envelope, syntheticSubscription(session));
    if (deferred.length === 0 || clock.now() - this.#deferralLoggedAt < deferralLogMilliseconds) return;
    this.#deferralLoggedAt = clock.now();
    logger.warn("flow moved messages to the end of its queue; retrying", { flow, reason: summary });
  }

  /** Adds dead letters, and returns the number of messages that had room. */
  store(
    dead: readonly DeadMessage[],
    summary: string,
    messageAt: (index: number) => QueuedMessage | undefined,
  ): number {
    const stored = dead.filter((message) => this.#addDeadLetters(message, messageAt(message.index))).length;
    const dropped = dead.length - stored;
    this.#stored += stored;
    this.#dropped += dropped;
    const { flow, logger } = this.#dependencies;
    if (stored > 0) logger.warn("flow moved messages to dead letters", { flow, messages: stored, reason: summary });
    if (dropped > 0 && (stored > 0 || !this.#isDropping)) {
      logger.error("flow dead-letter queue is full; dropping rejected messages", { flow, reason: summary });
    }
    this.#isDropping = dropped > 0;
    return stored;
  }

  /** Returns false if the dead-letter queue had no room for the message, or for one of its parts. */
  #addDeadLetters(dead: DeadMessage, queued: QueuedMessage | undefined): boolean {
    const { deadLetters } = this.#dependencies;
    const { reason, parts } = dead;
    if (queued === undefined) return true;
    const { publication, retry } = unwrap(queued.publication) ?? {
      ...queued,
      retry: { id: queued.number, modules: 0 },
    };
    for (const part of parts ?? [{ retry, reason }]) {
      if (!deadLetters.hasRoomFor(publication)) {
        deadLetters.drop(publication);
        return false;
      }
      const content = part.message === undefined ? publication : publicationFrom(publication, part.message);
      deadLetters.add(wrap(content, { ...part.retry, isFirstAttempt: undefined }), part.reason);
    }
    return true;
  }
}
