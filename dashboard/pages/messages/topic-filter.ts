/** Checks the wildcards of a topic filter (MQTT 5.0 section 4.7.1). The broker checks everything else. */
export function isTopicFilter(filter: string): boolean {
  const levels = filter.split("/");
  return levels.every((level, at) => level === "+" || (level === "#" ? at === levels.length - 1 : !/[#+]/.test(level)));
}
