import { hashOf, type Linked, LinkedTable } from "../../foundation/base/mod.ts";
import { hasWildcard, type TopicFilter, topicMatches, type TopicName } from "../../foundation/protocol/mod.ts";
import type { Publication } from "./publication.ts";
import type { HeldMessage } from "./held-message.ts";
import type { RetainedTopic } from "./retained.ts";

/** A topic's retained message, and its sequence number in the retained store. */
export interface NumberedMessage {
  message: HeldMessage | null;
  number: number;
}

/** The last delivered message of a topic. */
class LastDelivered implements NumberedMessage, Linked<LastDelivered> {
  readonly topic: TopicName;
  readonly hash: number;
  next: LastDelivered | null = null;
  message: HeldMessage | null;
  number: number;
  /** The number of later changes whose delivery waits. */
  waiting = 0;

  constructor(topic: TopicName, hash: number, current: NumberedMessage | null) {
    this.topic = topic;
    this.hash = hash;
    this.message = current?.message ?? null;
    this.number = current?.number ?? 0;
  }
}

/** What {@link UndeliveredChanges} needs from the retained store. */
export interface NumberedTopics {
  current(topic: RetainedTopic): NumberedMessage | null;
  hold(change: Publication): HeldMessage | null;
  /** Gives the topic's message, if any, the next sequence number. Returns that number. */
  renumber(topic: RetainedTopic): number;
}

/** With more topics, a wildcard filter is assumed to match one, because a search would cost more than it saves. */
const searchedTopicsMax = 256;

/**
 * Changes of retained messages that other shards have made, and whose live delivery on this shard still waits. A new
 * subscriber gets the last delivered value of such a topic, because it then receives the later values live.
 */
export class UndeliveredChanges {
  readonly #store: NumberedTopics;
  readonly #topics = new LinkedTable<LastDelivered>(({ topic }) => topic);

  constructor(store: NumberedTopics) {
    this.#store = store;
  }

  get isEmpty(): boolean {
    return this.#topics.size === 0;
  }

  /** Call before applying a change whose delivery waits. */
  add(topic: RetainedTopic): void {
    const hash = hashOf(topic.name);
    const known = this.#topics.get(topic.name, hash) ?? new LastDelivered(topic.name, hash, this.#store.current(topic));
    if (known.waiting++ === 0) this.#topics.add(known);
  }

  /** Call once for each {@link add}, when the change is delivered. */
  delivered(topic: RetainedTopic, change: HeldMessage | null): void {
    const known = this.#topics.get(topic.name, hashOf(topic.name)) as LastDelivered;
    known.number = this.#store.renumber(topic);
    known.message = change;
    if (--known.waiting === 0) this.#topics.delete(known);
  }

  /** Call for a change that is delivered without waiting. */
  overtakenBy(topic: RetainedTopic, change: Publication): void {
    const known = this.lastDelivered(topic.name);
    if (known === null) return;
    known.message = this.#store.hold(change);
    known.number = this.#store.renumber(topic);
  }

  /** Returns null if all changes of the topic are delivered. */
  lastDelivered(topic: TopicName): NumberedMessage | null {
    return this.#topics.size === 0 ? null : this.#topics.get(topic, hashOf(topic));
  }

  /** Returns false if the filter matches no topic with an undelivered change. */
  mayMatch(filter: TopicFilter): boolean {
    if (!hasWildcard(filter)) return this.#topics.get(filter, hashOf(filter)) !== null;
    if (this.#topics.size > searchedTopicsMax) return true;
    for (const { topic } of this.#topics) if (topicMatches(filter, topic)) return true;
    return false;
  }
}
