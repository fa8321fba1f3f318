// Fetches the metadata of Kafka topics, so that an error of one topic does not fail the others.
import type * as KafkaLibrary from "@platformatic/kafka";
import { withSummary } from "../../sink.ts";

/** The result of {@link KafkaTopics.fetch}. Each topic is in one of the maps. */
export interface FetchedTopics {
  readonly topics: KafkaLibrary.ClusterMetadata["topics"];
  /** Topics that do not exist or may not be used, with the reason. Its summary does not name the topic. */
  readonly unavailable: ReadonlyMap<string, Error>;
}

const unknownTopic = "the Kafka topic does not exist";
const invalidTopic = "the Kafka topic is internal, or its name is invalid or collides with another topic";

/** Error codes that concern a topic, not the cluster. */
const topicProblems: ReadonlyMap<string, string> = new Map([
  ["TOPIC_AUTHORIZATION_FAILED", "not authorized to write to the Kafka topic"],
  ["INVALID_TOPIC_EXCEPTION", invalidTopic],
  ["POLICY_VIOLATION", "a policy of the cluster forbids the Kafka topic"],
]);

/** Limits the memory for topic names that publishers choose. */
export const rememberedTopicsMax = 10_000;

/** The topics of one producer. Like other producers, it requests auto-creation if the cluster allows it. */
export class KafkaTopics {
  readonly #producer: KafkaLibrary.Producer;
  readonly #library: typeof KafkaLibrary;
  /** Topics that were unavailable at their last request. Each gets a separate request. */
  readonly #failing = new Set<string>();

  constructor(producer: KafkaLibrary.Producer, library: typeof KafkaLibrary) {
    this.#producer = producer;
    this.#library = library;
  }

  /** Uses the library's cache. Rejects if the cluster is unavailable. */
  async fetch(names: ReadonlySet<string>): Promise<FetchedTopics> {
    const topics: FetchedTopics["topics"] = new Map();
    const unavailable = new Map<string, Error>();
    const request = async (some: readonly string[]): Promise<void> => {
      try {
        const metadata = await this.#producer.metadata({ topics: [...some], autocreateTopics: true, retries: 0 });
        for (const name of some) {
          // The library omits internal topics.
          const topic = metadata.topics.get(name);
          if (topic === undefined) unavailable.set(name, topicError(invalidTopic, name));
          else topics.set(name, topic);
        }
      } catch (error) {
        const [first = ""] = some;
        // The library replaces UNKNOWN_TOPIC_OR_PARTITION with a UserError.
        const problem =
          error instanceof this.#library.UserError ? topicError(unknownTopic, first) : this.errorIn(error, first);
        if (problem === null) throw error;
        // The library fails the whole request, without saying which topics are affected.
        if (some.length > 1) await Promise.all(some.map((name) => request([name])));
        else unavailable.set(first, problem);
      }
    };
    const groups = Map.groupBy(names, (name) => (this.#failing.has(name) ? name : null));
    await Promise.all(Array.from(groups.values(), request));
    if (this.#failing.size > rememberedTopicsMax) this.#failing.clear();
    for (const name of topics.keys()) this.#failing.delete(name);
    for (const name of unavailable.keys()) this.#failing.add(name);
    return { topics, unavailable };
  }

  /** Returns why the topic is unavailable, or null if the library's error does not concern a topic. */
  errorIn(error: unknown, topic: string): Error | null {
    for (const [code, problem] of topicProblems) {
      if (this.#library.findErrorBy(error as Error, "apiId", code) !== null) return topicError(problem, topic);
    }
    return null;
  }
}

function topicError(problem: string, topic: string): Error {
  return withSummary(new Error(`${problem}: ${topic}`), problem);
}
