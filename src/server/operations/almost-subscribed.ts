import {
  isTopicName,
  localName,
  parseFilter,
  type TopicFilter,
  topicMatches,
  type TopicName,
} from "../../foundation/protocol/mod.ts";
import type { SubscriptionSet } from "../../mqtt/session/mod.ts";

/** How a filter differs from the topic that it was probably meant to match. */
export type Difference = "case" | "slashes" | "caseAndSlashes" | "dollar";

/** A filter that would match a topic except for a likely typo. */
export interface AlmostMatch {
  readonly filter: string;
  readonly difference: Difference;
}

/** Maximum number of subscriptions to check. */
const filtersMax = 1000;

/** Returns the first subscription that would match the topic except for a likely typo, or null. */
export function almostSubscribed(subscriptions: SubscriptionSet, topic: TopicName): AlmostMatch | null {
  let checked = 0;
  for (const { node } of subscriptions) {
    const filter = localName(node.filter);
    const difference = differenceOf(filter, localName(topic));
    if (difference !== null) return { filter, difference };
    if (++checked >= filtersMax) return null;
  }
  return null;
}

function differenceOf(filter: TopicFilter, topic: TopicName): Difference | null {
  // [MQTT-4.7.2-1]
  if (topic.startsWith("$") && matches(filter, topic.slice(1)) && /^[+#]/.test(filter)) return "dollar";
  if (matches(filter.toLowerCase(), topic.toLowerCase())) return "case";
  const [bareFilter, bareTopic] = [withoutSlashes(filter), withoutSlashes(topic)];
  if (matches(bareFilter, bareTopic)) return "slashes";
  return matches(bareFilter.toLowerCase(), bareTopic.toLowerCase()) ? "caseAndSlashes" : null;
}

function matches(filter: string, topic: string): boolean {
  const target = parseFilter(filter);
  return target !== null && isTopicName(topic) && topicMatches(target.filter, topic);
}

/** Removes leading, trailing and repeated slashes, which denote empty levels. */
function withoutSlashes(text: string): string {
  return text
    .split("/")
    .filter((level) => level !== "")
    .join("/");
}
