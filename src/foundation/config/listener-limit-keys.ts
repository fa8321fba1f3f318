import { limitKeys } from "./limit-keys.ts";
import { protocolKeys } from "./protocol-keys.ts";

interface Range {
  readonly minimum: number;
  readonly maximum: number;
  readonly unit?: string;
}

interface LimitOverride extends Range {
  readonly type: ["integer", "null"];
  readonly default: null;
  readonly description: string;
}

/** Defines a per-listener override with the same range as the global limit. */
function limit(key: Range, description: string): LimitOverride {
  const { minimum, maximum, unit } = key;
  const range = unit === undefined ? { minimum, maximum } : { minimum, maximum, unit };
  return { type: ["integer", "null"], ...range, default: null, description };
}

/** Names of the keys of `limits` of a listener. */
type ListenerLimit =
  | "max_connections"
  | "max_connections_per_address"
  | "max_connects_per_second"
  | "connect_timeout_seconds"
  | "max_messages_per_second"
  | "max_bytes_per_second"
  | "max_messages_out_per_second"
  | "max_bytes_out_per_second"
  | "total_messages_per_second"
  | "total_bytes_per_second"
  | "total_messages_out_per_second"
  | "total_bytes_out_per_second"
  | "max_packet_size"
  | "max_inflight"
  | "max_qos"
  | "max_topic_levels"
  | "max_topic_bytes"
  | "max_subscriptions"
  | "max_queued_messages"
  | "max_queued_bytes";

interface SwitchOverride {
  readonly type: ["boolean", "null"];
  readonly default: null;
  readonly description: string;
}

/** The keys of `limits` of a listener. */
export const listenerLimitKeys: Readonly<
  Record<ListenerLimit, LimitOverride> & Record<"shared_subscription_available", SwitchOverride>
> = {
  max_connections: limit(
    limitKeys.max_connections,
    "Maximum number of connections to this listener. null: only the global limit applies.",
  ),
  max_connections_per_address: limit(limitKeys.max_connections_per_address, "Overrides max_connections_per_address."),
  max_connects_per_second: limit(limitKeys.max_connects_per_second, "Overrides max_connects_per_second."),
  connect_timeout_seconds: limit(limitKeys.connect_timeout_seconds, "Overrides connect_timeout_seconds."),
  max_messages_per_second: limit(limitKeys.max_messages_per_second, "Overrides max_messages_per_second."),
  max_bytes_per_second: limit(limitKeys.max_bytes_per_second, "Overrides max_bytes_per_second."),
  max_messages_out_per_second: limit(limitKeys.max_messages_out_per_second, "Overrides max_messages_out_per_second."),
  max_bytes_out_per_second: limit(limitKeys.max_bytes_out_per_second, "Overrides max_bytes_out_per_second."),
  total_messages_per_second: limit(
    limitKeys.max_messages_per_second,
    "PUBLISH packets per second from all clients of this listener together, on average. null: no limit.",
  ),
  total_bytes_per_second: limit(
    limitKeys.max_bytes_per_second,
    "Bytes per second from all clients of this listener together, on average. null: no limit.",
  ),
  total_messages_out_per_second: limit(
    limitKeys.max_messages_out_per_second,
    "PUBLISH packets per second to all clients of this listener together, on average. null: no limit.",
  ),
  total_bytes_out_per_second: limit(
    limitKeys.max_bytes_out_per_second,
    "Bytes per second to all clients of this listener together, on average. null: no limit.",
  ),
  max_packet_size: limit(protocolKeys.max_packet_size_server, "Overrides max_packet_size_server."),
  max_inflight: limit(
    protocolKeys.max_inflight_server,
    "Overrides max_inflight_server, and limits max_inflight_client.",
  ),
  max_qos: limit({ minimum: 0, maximum: 2 }, "Overrides max_allowed_qos."),
  max_topic_levels: limit(limitKeys.max_topic_levels, "Overrides max_topic_levels."),
  max_topic_bytes: limit(limitKeys.max_topic_bytes, "Overrides max_topic_bytes."),
  max_subscriptions: limit(limitKeys.max_subscriptions_per_session, "Overrides max_subscriptions_per_session."),
  max_queued_messages: limit(
    limitKeys.max_in_mem_pending_messages,
    "Overrides the sum of max_in_mem_pending_messages and max_in_db_pending_messages.",
  ),
  max_queued_bytes: limit(limitKeys.max_queued_bytes_per_session, "Overrides max_queued_bytes_per_session."),
  shared_subscription_available: {
    type: ["boolean", "null"],
    default: null,
    description: "Overrides shared_subscription_available.",
  },
};
