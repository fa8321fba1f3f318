// The setting `when_queue_full`. No other file knows its values or its filters.
import { localName, type TopicFilter, topicMatches, type TopicName } from "../../../foundation/protocol/mod.ts";
import type { SessionSettings } from "../settings.ts";

/** What a full queue does with a new message. */
export type Overflow = "drop_newest" | "drop_oldest" | "refuse";

/** The first matching rule applies, in every tenant. */
export interface OverflowRule {
  readonly filter: TopicFilter;
  readonly policy: Overflow;
}

/** The growth of a queue by provisional messages, whose sequence numbers follow `after`. */
export interface Excess {
  readonly after: number;
  readonly messages: number;
  bytes: number;
  /** The policies of the messages. */
  readonly dropsOldest: boolean;
  readonly dropsNewest: boolean;
}

/** Returns the sum of two excesses. */
export function joinExcess(one: Excess | null, other: Excess | null): Excess | null {
  if (one === null || other === null) return one ?? other;
  return {
    after: Math.min(one.after, other.after),
    messages: one.messages + other.messages,
    bytes: one.bytes + other.bytes,
    dropsOldest: one.dropsOldest || other.dropsOldest,
    dropsNewest: one.dropsNewest || other.dropsNewest,
  };
}

/** Null if the topic is unknown, so that a rule may protect the message. */
type Message = { readonly accessTopic: TopicName } | null;

/** Decides what a full queue does with a message. */
export class OverflowPolicy {
  /** True if some topics have the policy `refuse`. */
  readonly mayRefuse: boolean;
  readonly #otherwise: Overflow;
  readonly #rules: readonly OverflowRule[];

  constructor({ whenQueueFull: otherwise = "drop_newest", overflowRules: rules = [] }: SessionSettings) {
    this.#otherwise = otherwise;
    this.#rules = rules;
    this.mayRefuse = otherwise === "refuse" || rules.some(({ policy }) => policy === "refuse");
  }

  #of(message: Message): Overflow {
    if (this.#rules.length === 0) return this.#otherwise;
    if (message === null) return "refuse";
    const name = localName(message.accessTopic);
    for (const { filter, policy } of this.#rules) if (topicMatches(filter, name)) return policy;
    return this.#otherwise;
  }

  /** Returns true if the publisher is refused. Once accepted, such a message is never dropped. */
  refuses(message: Message): boolean {
    return (this.mayRefuse || message === null) && this.#of(message) === "refuse";
  }

  /** Returns true if the message makes room by evicting older messages, and may be evicted itself. */
  evicts(message: Message): boolean {
    return this.#of(message) === "drop_oldest";
  }

  /** Returns the excess of a provisional message; null if the message must stay. */
  excessOf(message: Message, after: number, messages: number, bytes: number): Excess | null {
    const dropsOldest = this.evicts(message);
    return this.refuses(message) ? null : { after, messages, bytes, dropsOldest, dropsNewest: !dropsOldest };
  }
}
