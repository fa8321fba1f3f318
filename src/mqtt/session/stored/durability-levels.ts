import {
  isStateTopic,
  localName,
  type TopicFilter,
  topicMatches,
  type TopicName,
} from "../../../foundation/protocol/mod.ts";
import type { Topic } from "../../router/mod.ts";

/** Sets whether messages on matching topics are durable. */
export interface DurabilityRule {
  readonly filter: TopicFilter;
  readonly durable: boolean;
}

/** Determines which topics are durable. The first matching rule applies, and the default is durable. */
export class DurabilityLevels {
  /** True if a rule makes topics not durable. */
  readonly hasMemoryTopics: boolean;
  readonly #rules: readonly DurabilityRule[];

  constructor(rules: readonly DurabilityRule[]) {
    this.#rules = rules;
    this.hasMemoryTopics = rules.some(({ durable }) => !durable);
  }

  /** Looked up once per topic of the topic table. */
  isDurable(topic: Topic): boolean {
    if (topic.durable === null) topic.durable = this.keeps(topic.name);
    return topic.durable;
  }

  /** Like {@link isDurable}, for a topic that is seen once and needs no topic table entry. */
  keeps(routed: TopicName): boolean {
    if (isStateTopic(routed)) return true;
    const name = localName(routed);
    // The broker and its bridges republish their status after each start.
    if (name.startsWith("$SYS/broker/")) return false;
    for (const { filter, durable } of this.#rules) if (topicMatches(filter, name)) return durable;
    return true;
  }
}
