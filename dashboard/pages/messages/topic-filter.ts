/** Checks the wildcards of a topic filter (MQTT 5.0 section 4.7.1). The broker checks everything else. */
export function isTopicFilter(filter: string): boolean {
  const levels = filter.split("/");
  return levels.every((level, at) => level === "+" || (level === "#" ? at === levels.length - 1 : !/[#+]/.test(level)));
}

/** True if a valid filter matches a topic. [MQTT-4.7.2-1] A leading wildcard does not match a leading `$`. */
export function matchesTopic(filter: string, topic: string): boolean {
  if (topic.startsWith("$") && /^[#+]/.test(filter)) return false;
  const [wanted, levels] = [filter.split("/"), topic.split("/")];
  const isOpen = wanted.at(-1) === "#";
  const fixed = isOpen ? wanted.slice(0, -1) : wanted;
  if (isOpen ? levels.length < fixed.length : levels.length !== fixed.length) return false;
  return fixed.every((level, at) => level === "+" || level === levels[at]);
}
