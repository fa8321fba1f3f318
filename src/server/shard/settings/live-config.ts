import type { Config } from "../../../foundation/config/mod.ts";
import { type BrokerSettings, settingsOf } from "./settings.ts";

/** Reloadable configuration keys, and their internal setting names. */
const connectionKeys = {
  max_connections: "connectionsMax",
  max_packet_size_client: "sentPacketSizeMax",
  max_output_bytes_per_connection: "outputBytesMax",
  max_output_bytes_hard: "outputBytesHard",
  min_keep_alive: "keepAliveMin",
  max_keep_alive: "keepAliveMax",
  strict_keep_alive: "strictKeepAlive",
  send_topic_aliases: "sendsTopicAliases",
  strict_inflight_server: "strictInflight",
  strict_dollar_topics: "strictDollarTopics",
  session_ownership: "checksSessionUser",
  log_connections: "logsConnections",
  drop_denied_wills: "dropsDeniedWills",
  max_will_payload_bytes: "willPayloadBytesMax",
  max_session_expiry_interval: "sessionExpirySecondsMax",
  max_client_id_bytes: "clientIdBytesMax",
  check_v310_client_id_length: "clientIdLimited31",
  retained_replay_batch: "retainedBatch",
  denied_publish_v3: "refusedPublishV3",
  temporary_refusals: "reportsTemporaryRefusals",
  rate_exceeded: "rateExceededCloses",
  max_sessions: "sessionsMax",
  max_subscription_bytes: "subscriptionBytesMax",
  max_connect_bytes: "pendingConnectBytesMax",
} as const satisfies Partial<Record<keyof Config, keyof BrokerSettings["connection"]>>;

/** Other reloadable keys: listener limits, which `ListenerGate` updates, and values that are read on each use. */
const otherKeys: readonly (keyof Config)[] = [
  "max_allowed_qos",
  "retain_available",
  "wildcard_subscription_available",
  "subscription_id_available",
  "shared_subscription_available",
  "topic_alias_max",
  "connect_timeout_seconds",
  "max_packet_size_server",
  "max_inflight_server",
  "max_inflight_client",
  "max_inflight_client_qos2",
  "max_subscriptions_per_session",
  "max_topic_bytes",
  "max_topic_levels",
  "max_in_mem_pending_messages",
  "max_in_db_pending_messages",
  "max_queued_bytes_per_session",
  "max_connections_per_address",
  "max_connects_per_second",
  "max_messages_per_second",
  "max_bytes_per_second",
  "max_messages_out_per_second",
  "max_bytes_out_per_second",
  "max_user_messages_per_second",
  "max_user_bytes_per_second",
  "max_user_messages_out_per_second",
  "max_user_bytes_out_per_second",
  "group_limits",
  "tenants",
  "tenant_defaults",
  "max_tenant_metrics",
  "max_retained_messages",
  "max_retained_bytes",
  "max_memory_bytes",
  "max_event_loop_delay_ms",
  "streams",
  "queues",
  "hooks",
  "plugins",
  "log_level",
];

const liveKeys: ReadonlySet<string> = new Set([
  ...Object.keys(connectionKeys),
  ...otherKeys,
  "acl.check_rewritten_topics",
]);

/** Returns true if a reload applies this key, such as `listeners.mqtt` or `max_sessions`. Other keys need a restart. */
export function isLiveKey(key: string): boolean {
  return (
    liveKeys.has(key) || /^(?:listeners\.(?:mqtt|mqtts|ws|wss)|tenants|tenant_defaults|streams|queues)\b/.test(key)
  );
}

/** Copies the reloadable values into a running shard's settings. */
export function renewSettings(settings: BrokerSettings, config: Config, connectionsMax: number): void {
  const next = settingsOf(config, connectionsMax, settings.memory.shards);
  Object.assign(settings.memory, next.memory);
  const renewed = Object.values(connectionKeys).map((name) => [name, next.connection[name]]);
  Object.assign(settings.connection, Object.fromEntries(renewed));
  const { checksRewrittenTopics, isLimitedByOpenFiles } = next.connection;
  Object.assign(settings.connection, { checksRewrittenTopics, isLimitedByOpenFiles });
  const { sessionExpirySecondsMax, queuedMessagesMax, storedMessagesMax, queuedBytesMax } = next.session;
  // These queue limits apply to clients that have not connected since startup. Others use their listener's limits.
  const ofSessions = { sessionExpirySecondsMax, queuedMessagesMax, storedMessagesMax, queuedBytesMax };
  Object.assign(settings.session, ofSessions, { tenants: next.session.tenants });
  Object.assign(settings.router, { topicLevelsMax: next.router.topicLevelsMax });
  Object.assign(settings.admission.overload, next.admission.overload);
  Object.assign(settings.retained, next.retained);
}

/** Returns the configuration for a shard that starts later: reloadable keys from `next`, the rest from `started`. */
export function renewedConfig(started: Config, next: Config): Config {
  const live = Object.fromEntries(Object.entries(next).filter(([key]) => isLiveKey(key)));
  const listeners = { ...next.listeners, http: started.listeners.http };
  const acl = { ...started.acl, check_rewritten_topics: next.acl.check_rewritten_topics };
  return Object.assign({}, started, live, { listeners, acl });
}
