// Values that both the lists and the detail panes show.
import { Badge } from "../../ui/badge.tsx";
import { bytes, duration, exact, short } from "../../ui/format.ts";
import type { Destination } from "./listing.ts";
import { texts } from "./texts.ts";

/** A count that should be zero, such as dead letters. */
export function Count({ value }: { value: number }) {
  return value === 0 ? <>0</> : <Badge tone="warning">{exact(value)}</Badge>;
}

/** Where a stream or queue is defined. */
export function SourceBadge({ item: { source } }: { item: Destination }) {
  return <Badge tone={source === "removed" ? "warning" : "neutral"}>{texts().sources[source]}</Badge>;
}

export function limitsOf(item: Destination) {
  const labels = texts();
  const limits = [
    item.kind === "stream" && item.maxAgeSeconds !== null && duration(item.maxAgeSeconds),
    item.maxBytes !== null && bytes(item.maxBytes),
    item.maxMessages !== null && labels.messageCount(short(item.maxMessages), item.maxMessages),
    item.kind === "stream" && item.maxMessagesPerTopic !== null && labels.perTopic(exact(item.maxMessagesPerTopic)),
  ].filter((limit) => limit !== false);
  return limits.length === 0 ? <Badge tone="warning">{labels.noLimit}</Badge> : limits.join(" · ");
}
