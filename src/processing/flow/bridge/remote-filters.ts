// Compares the topic filters that flows subscribe to on another broker.
import { filterCovers, type TopicFilter, type TopicName } from "../../../foundation/protocol/mod.ts";

/** True if the remote broker sends messages with this topic for the filter. */
export function remoteFilterMatches(filter: string, topic: string): boolean {
  return filterCovers((isQueue(filter) ? filter.slice(7) : filter) as TopicFilter, topic as TopicName);
}

/** True for EMQX's shared subscription without a group. */
export function isQueue(filter: string): boolean {
  return filter.startsWith("$queue/");
}

/** True for a filter with an unknown `$` prefix: a vendor extension whose messages may arrive under any topic. */
export function isVendorFilter(filter: string): boolean {
  return filter.startsWith("$") && !/^\$(?:SYS|queue|aws|iothub)\//.test(filter);
}

/** True if a subscription to `wide` receives every message that a subscription to `narrow` receives. */
export function filterContains(wide: string, narrow: string): boolean {
  if (wide === narrow) return true;
  if (isQueue(narrow) || isVendorFilter(narrow)) return false;
  // [MQTT-4.7.2-1]
  if (narrow.startsWith("$") && !wide.startsWith("$")) return false;
  const [wideLevels, narrowLevels] = [wide.split("/"), narrow.split("/")];
  for (const [index, level] of wideLevels.entries()) {
    if (level === "#") return true;
    const other = narrowLevels[index];
    if (other === undefined || other === "#" || (level !== "+" && level !== other)) return false;
  }
  return wideLevels.length === narrowLevels.length;
}
