import { hasWildcard, type TopicFilter, topicMatches, type TopicName } from "../../foundation/protocol/mod.ts";
import type { Publication } from "./publication.ts";

/** A topic's retained message, and its sequence number in the retained store. */
export interface NumberedMessage {
  message: Publication | null;
  number: number;
}

/** What {@link UndeliveredChanges} needs from the retained store. */
export interface NumberedTopics {
  current(topic: TopicName): NumberedMessage;
  /** Gives the topic's message, if any, the next sequence number. Returns that number. */
  renumber(topic: TopicName): number;
}

/** With more topics, a wildcard filter is assumed to match one, because a search would cost more than it saves. */
const searchedTopicsMax = 256;

/**
 * Changes of retained messages that other shards have made, and whose live delivery on this shard still waits. A new
 * subscriber gets the last delivered value of such a topic, because it then receives the later values live.
 */
export class UndeliveredChanges {
  readonly #store: NumberedTopics;
  readonly #topics = new Map<string, NumberedMessage & { waiting: number }>();

  constructor(store: NumberedTopics) {
    this.#store = store;
  }

  get isEmpty(): boolean {
    return this.#topics.size === 0;
  }

  /** Call before applying a change whose delivery waits. */
  add(topic: TopicName): void {
    const known = this.#topics.get(topic);
    if (known === undefined) this.#topics.set(topic, { waiting: 1, ...this.#store.current(topic) });
    else known.waiting++;
  }

  /** Call once for each {@link add}, when the change is delivered. */
  delivered(change: Publication): void {
    this.overtakenBy(change);
    const known = this.#topics.get(change.topic.name);
    if (known !== undefined && --known.waiting === 0) this.#topics.delete(change.topic.name);
  }

  /** Call for a change that is delivered without waiting. */
  overtakenBy(change: Publication): void {
    const known = this.lastDelivered(change.topic.name);
    if (known === undefined) return;
    known.message = change.isEmpty ? null : change.keep();
    known.number = this.#store.renumber(change.topic.name);
  }

  /** Returns undefined if all changes of the topic are delivered. */
  lastDelivered(topic: TopicName): NumberedMessage | undefined {
    return this.#topics.size === 0 ? undefined : this.#topics.get(topic);
  }

  /** Returns false if the filter matches no topic with an undelivered change. */
  mayMatch(filter: TopicFilter): boolean {
    if (!hasWildcard(filter)) return this.#topics.has(filter);
    if (this.#topics.size > searchedTopicsMax) return true;
    for (const topic of this.#topics.keys()) if (topicMatches(filter, topic as TopicName)) return true;
    return false;
  }
}
