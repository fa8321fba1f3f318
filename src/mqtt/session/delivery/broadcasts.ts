// Delivers a message with very many subscribers over several turns and commits. See docs/internals/delivery.md.
import type { Subscription, Topic } from "../../router/mod.ts";
import type { Publication } from "../../../storage/store/mod.ts";
import type { DispatcherDependencies } from "./dispatcher.ts";

/**
 * Each commit stores the body again, but the store has admitted only one copy. Up to this size, a copy is smaller than
 * the queue entries of its slice. A larger message is delivered in one turn.
 */
const messageBytesMax = 256 * 1024;

/** Each broadcast holds a copy of its route. Further messages are delivered in one turn. */
const concurrentMax = 16;

/** A message that has not reached all its subscribers yet. */
interface Broadcast {
  readonly publication: Publication;
  readonly subscriptions: readonly Subscription[];
  /** Index of the next subscription. */
  next: number;
  readonly delivered: PromiseWithResolvers<void>;
}

interface BroadcastDependencies extends DispatcherDependencies {
  readonly deliver: (publication: Publication, subscription: Subscription) => void;
}

/** The broadcasts in progress. No two unfinished broadcasts have the same publisher or topic. */
export class Broadcasts {
  /** The number of broadcasts. The publish path calls no method while this is 0. */
  count = 0;
  /** The message that the API is publishing, if its caller waits for {@link pendingOf}. */
  awaited: Publication | null = null;
  /** A message with more subscribers is a broadcast, and reaches half this number per turn and commit. */
  readonly above: number;
  readonly #running = new Set<Broadcast>();
  readonly #dependencies: BroadcastDependencies;

  constructor(dependencies: BroadcastDependencies) {
    this.#dependencies = dependencies;
    this.above = dependencies.settings.broadcastAbove ?? 16_384;
  }

  /** Takes over a delivery, or returns false. The publisher's acknowledgement must wait for {@link pendingOf}. */
  start(publication: Publication, subscriptions: readonly Subscription[]): boolean {
    if (this.count === concurrentMax || publication.keptBytes > messageBytesMax) return false;
    const delivered = Promise.withResolvers<void>();
    // An error belongs to the publisher, whose connection may have been taken over.
    delivered.promise.catch(() => {});
    const broadcast = { publication: publication.keep(), subscriptions: subscriptions.slice(), next: 0, delivered };
    this.count = this.#running.add(broadcast).size;
    this.#continueLater(broadcast);
    return true;
  }

  /** Resolves when the publisher's broadcast is in all queues, perhaps uncommitted. Null without a broadcast. */
  pendingOf(publisherId: string): Promise<void> | null {
    for (const { publication, delivered } of this.#running) {
      if (publication.publisherId === publisherId) return delivered.promise;
    }
    return null;
  }

  /** The message of the publisher's broadcast, as subscribers receive it. Null without a broadcast. */
  messageOf(publisherId: string): Publication | null {
    for (const { publication } of this.#running) if (publication.publisherId === publisherId) return publication;
    return null;
  }

  /** Completes the broadcasts that a new message must not overtake. */
  finishBefore({ publisherId }: Publication, topic: Topic): void {
    // The broker's statistics have the same empty publisher as messages from the API.
    if (topic.isReserved) return;
    for (const broadcast of this.#running) {
      const { publication } = broadcast;
      if (publication.publisherId === publisherId || publication.topic.name === topic.name) {
        this.#deliver(broadcast, Infinity);
      }
    }
  }

  /** Completes broadcasts in this turn. */
  finish(which: "all" | "retained"): void {
    for (const each of this.#running) if (which === "all" || each.publication.retain) this.#deliver(each, Infinity);
  }

  #continueLater(broadcast: Broadcast): void {
    const { journal, workLater } = this.#dependencies;
    if (!this.#running.has(broadcast)) return;
    workLater(() => {
      journal.begin();
      this.#deliver(broadcast, Math.ceil(this.above / 2));
      // Without this wait, the slices would pile up behind a slow commit and make the next commit block the shard.
      if (this.#running.has(broadcast)) void journal.attempted().then(() => this.#continueLater(broadcast));
      return true;
    });
  }

  #deliver(broadcast: Broadcast, countMax: number): void {
    const { publication, subscriptions } = broadcast;
    const { deliver } = this.#dependencies;
    const end = Math.min(subscriptions.length, broadcast.next + countMax);
    try {
      // A delivery can close a connection, whose will then continues this broadcast.
      while (broadcast.next < end) deliver(publication, subscriptions[broadcast.next++] as Subscription);
      if (broadcast.next < subscriptions.length) return;
      broadcast.delivered.resolve();
    } catch (error) {
      broadcast.next = subscriptions.length;
      broadcast.delivered.reject(error);
    }
    this.#running.delete(broadcast);
    this.count = this.#running.size;
  }
}
