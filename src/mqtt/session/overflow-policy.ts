// The setting `when_queue_full`. No other file knows its filters.
import { localName, type TopicFilter, topicMatches, type TopicName } from "../../foundation/protocol/mod.ts";

/** What a full queue does with a new message. */
export type Overflow = "drop_newest" | "drop_oldest" | "refuse";

/** One policy for all topics, or rules of which the first match applies in every tenant. */
export type OverflowSetting = Overflow | readonly { readonly filter: TopicFilter; readonly policy: Overflow }[];

/** Returns the policy of a topic. */
export class OverflowPolicy {
  /** True if some topics have the policy `refuse`. */
  readonly mayRefuse: boolean;
  readonly #setting: OverflowSetting;

  constructor(setting: OverflowSetting = "drop_newest") {
    this.#setting = setting;
    this.mayRefuse =
      typeof setting === "string" ? setting === "refuse" : setting.some((each) => each.policy === "refuse");
  }

  /** @param message null if its topic is unknown, so that a rule may protect the message */
  of(message: { readonly accessTopic: TopicName } | null): Overflow {
    if (typeof this.#setting === "string") return this.#setting;
    if (message === null) return "refuse";
    const name = localName(message.accessTopic);
    for (const { filter, policy } of this.#setting) if (topicMatches(filter, name)) return policy;
    return "drop_newest";
  }

  refuses(message: { readonly accessTopic: TopicName }): boolean {
    return this.mayRefuse && this.of(message) === "refuse";
  }
}
