// The `mqtt` section of a connection file.
import { type KeySchemas, tlsKey } from "../../../foundation/config/mod.ts";
import type { TlsSettings } from "../../../foundation/outbound/mod.ts";
import type { ConnectionDefinition, FlowDefinition } from "../definition/flow-definition.ts";

/** The `mqtt` section of a connection. */
export interface MqttSettings {
  readonly url: string | readonly string[];
  readonly round_robin: boolean;
  readonly user: string | null;
  readonly password: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly version: 3 | 4 | 5;
  readonly remote_client_id: string | null;
  readonly client_id: string | null;
  readonly keep_alive: number;
  readonly clean_session: boolean;
  readonly session_expiry: number | null;
  readonly max_inflight: number | null;
  readonly try_private: boolean | null;
  readonly send_retained: boolean;
  readonly notifications: boolean;
  readonly notifications_local_only: boolean;
  readonly notification_topic: string | null;
  readonly tls: TlsSettings | null;
}

const urlKey = {
  pattern: "^(?:mqtts?|wss?)://",
  expects: "an mqtt://, mqtts://, ws:// or wss:// address",
  secret: true,
} as const;

const topicLevels = "^[^#+\\u0000]+$";

/** The schema of {@link MqttSettings}. */
export const mqttKeys: KeySchemas = {
  url: {
    ...urlKey,
    type: ["string", "array"],
    items: { ...urlKey, type: "string", description: "Broker URL." },
    description: "Broker URL, or a list: the primary address, then fallback addresses.",
  },
  round_robin: { type: "boolean", default: false, description: "Treat all addresses as equal, without a primary." },
  user: { type: ["string", "null"], default: null, description: "User name." },
  password: { type: "string", default: "", secret: true, description: "Password." },
  headers: {
    type: "object",
    secret: true,
    default: {},
    additionalProperties: { type: "string", secret: true, description: "Header value." },
    description: "HTTP headers of the WebSocket handshake, such as Authorization.",
  },
  version: { enum: [3, 4, 5], default: 5, description: "5: MQTT 5.0. 4: MQTT 3.1.1. 3: MQTT 3.1." },
  remote_client_id: {
    type: ["string", "null"],
    pattern: ".",
    expects: "a client identifier",
    default: null,
    description: "The exact client identifier of one connection that all flows share.",
  },
  client_id: {
    type: ["string", "null"],
    default: null,
    description: "Without remote_client_id: prefix of the identifiers of one connection per flow. null: akasa.",
  },
  keep_alive: {
    type: "integer",
    unit: "seconds",
    minimum: 1,
    maximum: 65_535,
    default: 60,
    description: "Keep Alive in seconds.",
  },
  clean_session: { type: "boolean", default: false, description: "Start a new remote session at each connect." },
  session_expiry: {
    type: ["integer", "null"],
    unit: "seconds",
    minimum: 0,
    maximum: 0xffff_ffff,
    default: null,
    description: "Seconds that an MQTT 5.0 broker keeps the session after a disconnect. null: forever.",
  },
  max_inflight: {
    type: ["integer", "null"],
    minimum: 1,
    maximum: 65_535,
    default: null,
    description:
      "Unacknowledged messages per connection. null: the Receive Maximum; before 5.0, 20 at QoS 1 and 1 at QoS 2.",
  },
  try_private: {
    type: ["boolean", "null"],
    default: null,
    description: "Ask the broker not to send the bridge's own messages back. null: true with remote_client_id.",
  },
  send_retained: { type: "boolean", default: false, description: "Send local retained messages at each connect." },
  notifications: { type: "boolean", default: false, description: "Publish the connection state as a retained 1 or 0." },
  notifications_local_only: { type: "boolean", default: false, description: "Publish the state only on this broker." },
  notification_topic: {
    type: ["string", "null"],
    pattern: topicLevels,
    expects: "a topic name",
    default: null,
    description: "Topic of the connection state. null: $SYS/broker/connection/<remote_client_id>/state.",
  },
  tls: tlsKey,
};

/** Returns why the settings contradict each other, or null. */
export function mqttSettingsProblem(settings: MqttSettings): string | null {
  const { url, remote_client_id: id, notifications } = settings;
  if (urlsOf(settings).length === 0) return "url: expected at least one address";
  const problem = headersProblem(settings);
  if (problem !== null) return problem;
  if (settings.session_expiry !== null && (settings.version !== 5 || settings.clean_session)) {
    return "session_expiry: requires version 5 and clean_session: false";
  }
  if (!notifications && (settings.notifications_local_only || settings.notification_topic !== null)) {
    return "notifications: must be true for notification_topic and notifications_local_only";
  }
  if (id !== null) {
    if (settings.client_id !== null) return "client_id: not allowed with remote_client_id";
    const isValid = !notifications || new RegExp(topicLevels).test(stateTopicOf(settings));
    return isValid ? null : "notification_topic: required, because remote_client_id is not valid in a topic name";
  }
  if (typeof url !== "string") return "url: a list of addresses requires remote_client_id";
  const key = (["round_robin", "try_private", "send_retained", "notifications"] as const).find((one) => settings[one]);
  return key === undefined ? null : `${key}: requires remote_client_id`;
}

/** RFC 9110, section 5.6.2. */
const headerName = /^[\w!#$%&'*+.^`|~-]+$/;

/** Headers that belong to the handshake itself (RFC 6455, section 4.1), or would give it a body. */
const reservedHeader = /^(?:connection|upgrade|sec-websocket-.*|content-length|transfer-encoding|expect)$/i;

function headersProblem(settings: MqttSettings): string | null {
  const names = Object.keys(settings.headers).map((name) => name.toLowerCase());
  if (names.length === 0) return null;
  if (urlsOf(settings).every((url) => url.startsWith("mqtt"))) return "headers: requires a ws:// or wss:// address";
  // An invalid name is not quoted, because it may be a whole header with its secret.
  if (!names.every((name) => headerName.test(name))) return "headers: expected header names as keys";
  if (new Set(names).size < names.length) return "headers: two names differ only in case";
  const reserved = names.find((name) => reservedHeader.test(name));
  return reserved === undefined ? null : `headers: ${reserved} is set by the WebSocket handshake`;
}

/** The addresses, beginning with the primary. */
export function urlsOf({ url }: MqttSettings): readonly string[] {
  return typeof url === "string" ? [url] : url;
}

/** The topic of the connection state. The default is the topic that mosquitto uses. */
export function stateTopicOf(settings: MqttSettings): string {
  return settings.notification_topic ?? `$SYS/broker/connection/${settings.remote_client_id}/state`;
}

/** True for an MQTT connection that all of its flows share. */
export function isBridge({ system, settings }: ConnectionDefinition): boolean {
  return system === "mqtt" && typeof settings["remote_client_id"] === "string";
}

/** The shared connection that a flow receives from, or null. */
export function sourceBridgeOf({ source }: FlowDefinition): ConnectionDefinition | null {
  const connection = source?.connection ?? null;
  return connection !== null && isBridge(connection) ? connection : null;
}

/** The shared connection that a flow receives from or writes to, or null. */
export function bridgeOf(flow: FlowDefinition): ConnectionDefinition | null {
  return isBridge(flow.connection) ? flow.connection : sourceBridgeOf(flow);
}

/** The publisher of the local messages that a bridge has received. They are never sent back over that bridge. */
export function publisherIdOf(bridge: string): string {
  return `$bridge/${bridge}`;
}
