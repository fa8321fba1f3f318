// Nodes of Akasa 0.2.0 would store these settings and ignore them, so the settings wait for log version 2.
import type { DestinationDefinition } from "../../storage/store/mod.ts";

const common = { extraFilters: "extra_filters", orderBy: "order_by" };

/** The keys of the configuration, by field of the definition. */
const gated: Readonly<Record<DestinationDefinition["kind"], Readonly<Record<string, string>>>> = {
  queue: common,
  stream: { ...common, messagesPerTopicMax: "max_messages_per_topic", ackTimeoutSeconds: "ack_timeout_seconds" },
};

/** Returns the keys that a definition sets, and that need all nodes to be upgraded. */
export function gatedKeysOf(definition: DestinationDefinition): string[] {
  return Object.keys(definition).flatMap((field) => gated[definition.kind][field] ?? []);
}

/** Returns a definition without the settings of {@link gatedKeysOf}. */
export function withoutGatedKeys(definition: DestinationDefinition): DestinationDefinition {
  const copy = { ...definition };
  for (const field of Object.keys(gated[definition.kind])) Reflect.deleteProperty(copy, field);
  return copy;
}
