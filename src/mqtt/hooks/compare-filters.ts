// Lets `authorizeSubscribe` hooks compare filters as the access rules do.

import { coversFilter, overlapsFilter, type TopicPattern } from "../../security/authorization/mod.ts";
import { isTopicFilter, parseAddress, parseFilter, type TopicFilter } from "../../foundation/protocol/mod.ts";

/**
 * For an allow-list: true if `topics` matches everything that a subscription's `filter` does, with or without `$share`.
 * A stream or queue must be named, as in `$queue/jobs/#`. False if either filter is invalid.
 */
export function filterIsWithin(filter: string, topics: string): boolean {
  const target = parseFilter(filter);
  if (target === null || !isTopicFilter(topics)) return false;
  return coversFilter(patternOf(topics), withoutPosition(target.filter));
}

/**
 * For a deny-list: true if a subscription's `filter` can deliver a topic that matches `topics`, also through wildcards,
 * `$share`, `$stream` or `$queue`. A stream or queue without a filter after its name reaches every topic. True if
 * either filter is invalid.
 */
export function filterReaches(filter: string, topics: string): boolean {
  const target = parseFilter(filter);
  if (target === null || !isTopicFilter(topics)) return true;
  const start = Math.max(0, target.filter.search(/\$(?:stream|queue)\//));
  const [mountPoint, own] = [target.filter.slice(0, start), target.filter.slice(start)];
  // A subscription can be older than its stream, so the address counts whether or not the stream exists.
  const address = parseAddress(own);
  if (address?.filter === null) return true;
  const reached = [own, withoutPosition(own), address?.filter ?? own];
  return reached.some((each) => overlapsFilter(patternOf(topics), (mountPoint + each) as TopicFilter));
}

function withoutPosition(filter: string): TopicFilter {
  const position = parseAddress(filter)?.position ?? null;
  return (position === null ? filter : filter.replace(`@${position}`, "")) as TopicFilter;
}

function patternOf(filter: TopicFilter): TopicPattern {
  const levels = filter.split("/").filter((level) => level !== "#");
  return {
    levels: levels.map((level) => (level === "+" ? null : level)),
    open: filter.endsWith("#"),
    dollarToo: false,
  };
}
