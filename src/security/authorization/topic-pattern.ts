import type { TopicFilter, TopicName } from "../../foundation/protocol/mod.ts";

/**
 * The topics that a rule matches for one client, after substitution. A level is literal text, or null for `+`. A `+` or
 * `#` from a client identifier is literal.
 */
export interface TopicPattern {
  readonly levels: readonly (string | null)[];
  /** True if the pattern ends in `#`, which matches the parent level and everything below it. */
  readonly open: boolean;
  /** True if a leading wildcard also matches topics that begin with `$`, unlike in a topic filter. */
  readonly dollarToo: boolean;
}

const slash = 0x2f;
const dollar = 0x24;

/** True if the pattern matches the topic. Allocates nothing. */
export function matchesTopic(pattern: TopicPattern, topic: TopicName): boolean {
  const { levels } = pattern;
  if (isHidden(pattern, topic)) return false;
  let start = 0;
  for (let index = 0; index < levels.length; index++) {
    // The topic has fewer levels than the pattern.
    if (start > topic.length) return false;
    let end = topic.indexOf("/", start);
    if (end < 0) end = topic.length;
    const level = levels[index] as string | null;
    if (level !== null && (level.length !== end - start || !topic.startsWith(level, start))) return false;
    start = end + 1;
  }
  return pattern.open || start > topic.length;
}

/** True if the pattern matches every topic that the filter matches. Used for allow rules. */
export function coversFilter(pattern: TopicPattern, filter: TopicFilter): boolean {
  if (isHidden(pattern, filter)) return false;
  const { levels } = pattern;
  const wanted = filter.split("/");
  for (const [index, level] of wanted.entries()) {
    if (index >= levels.length) return pattern.open;
    const own = levels[index] as string | null;
    if (level === "#" || (own !== null && own !== level) || (own !== null && level === "+")) return false;
  }
  return wanted.length === levels.length;
}

/** True if the pattern and the filter can match a common topic. Used for deny rules. */
export function overlapsFilter(pattern: TopicPattern, filter: TopicFilter): boolean {
  if (isHidden(pattern, filter) || isHiddenFrom(pattern, filter)) return false;
  const { levels } = pattern;
  const wanted = filter.split("/");
  for (const [index, level] of wanted.entries()) {
    if (level === "#") return index <= levels.length || pattern.open;
    if (index >= levels.length) return pattern.open;
    const own = levels[index] as string | null;
    if (own !== null && level !== "+" && own !== level) return false;
  }
  return wanted.length === levels.length;
}

/** [MQTT-4.7.2-1] A leading wildcard in the pattern does not match topics that begin with `$`. */
function isHidden(pattern: TopicPattern, text: string): boolean {
  if (pattern.dollarToo || text.charCodeAt(0) !== dollar) return false;
  return pattern.levels.length === 0 ? pattern.open : pattern.levels[0] === null;
}

/** [MQTT-4.7.2-1] A leading wildcard in the filter does not match a pattern such as `$SYS`. */
function isHiddenFrom(pattern: TopicPattern, filter: string): boolean {
  const first = pattern.levels[0];
  if (first === undefined || first === null || first.charCodeAt(0) !== dollar) return false;
  return (filter.startsWith("+") || filter.startsWith("#")) && (filter.length === 1 || filter.charCodeAt(1) === slash);
}
