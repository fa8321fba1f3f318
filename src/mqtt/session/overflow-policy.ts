// The setting `when_queue_full`. No other file knows its filters.
import { localName, type TopicFilter, topicMatches, type TopicName } from "../../foundation/protocol/mod.ts";

/** What a full queue does with a new message. */
export type Overflow = "drop_newest" | "drop_oldest" | "refuse";

/** The first matching rule applies, in every tenant. */
export interface OverflowRule {
  readonly filter: TopicFilter;
  readonly policy: Overflow;
}

/** Returns the policy of a topic. */
export class OverflowPolicy {
  /** True if some topics have the policy `refuse`. */
  readonly mayRefuse: boolean;
  readonly #otherwise: Overflow;
  readonly #rules: readonly OverflowRule[];

  constructor(otherwise: Overflow = "drop_newest", rules: readonly OverflowRule[] = []) {
    this.#otherwise = otherwise;
    this.#rules = rules;
    this.mayRefuse = otherwise === "refuse" || rules.some(({ policy }) => policy === "refuse");
  }

  /** @param message null if its topic is unknown, so that a rule may protect the message */
  of(message: { readonly accessTopic: TopicName } | null): Overflow {
    if (this.#rules.length === 0) return this.#otherwise;
    if (message === null) return "refuse";
    const name = localName(message.accessTopic);
    for (const { filter, policy } of this.#rules) if (topicMatches(filter, name)) return policy;
    return this.#otherwise;
  }

  refuses(message: { readonly accessTopic: TopicName }): boolean {
    return this.mayRefuse && this.of(message) === "refuse";
  }
}
