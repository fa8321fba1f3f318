// The message expiry that the broker sets for each topic filter (`message_expiry`).
import {
  isStateTopic,
  localName,
  type TopicFilter,
  topicMatches,
  type TopicName,
} from "../../../foundation/protocol/mod.ts";
import type { Topic } from "../../router/mod.ts";
import type { Publication } from "../../../storage/store/mod.ts";

/** Limits the lifetime of the messages on matching topics. */
export interface ExpiryRule {
  readonly filter: TopicFilter;
  /** Null exempts the topics from later rules. */
  readonly seconds: number | null;
}

/** Applies the first matching rule, unless the publisher's interval is shorter. @param now monotonic milliseconds */
export function limitExpiry(rules: readonly ExpiryRule[], publication: Publication, topic: Topic, now: number): void {
  if (topic.expirySeconds === undefined) topic.expirySeconds = secondsFor(rules, topic.name);
  if (topic.expirySeconds === null) return;
  // An interval counts from the arrival, but a delayed message must not expire before it is published.
  const seconds = topic.expirySeconds + Math.max(0, Math.floor((now - publication.receivedAt) / 1000));
  const own = publication.messageExpiryInterval;
  if (own < 0 || own > seconds) publication.setExpiry(Math.min(seconds, 0xffff_ffff));
}

function secondsFor(rules: readonly ExpiryRule[], routed: TopicName): number | null {
  if (isStateTopic(routed)) return null;
  const name = localName(routed);
  return rules.find(({ filter }) => topicMatches(filter, name))?.seconds ?? null;
}
