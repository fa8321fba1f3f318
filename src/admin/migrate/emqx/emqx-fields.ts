// The fields of EMQX's messages and events, and their equivalents in a flow.
import type { ClientEventName } from "../../../foundation/protocol/mod.ts";
import { Binding, TranslationError, type Value } from "./emqx-values.ts";

/** The input of a rule. */
export interface RuleInput {
  /** The filters for `from`. */
  readonly filters: readonly string[];
  /** Fields by their name in EMQX. */
  readonly fields: ReadonlyMap<string, Value>;
  /** The fields that `*` selects. */
  readonly all: readonly string[];
  readonly isEvent: boolean;
}

/** An EMQX timestamp: milliseconds since 1970. */
export const milliseconds: Value = {
  text: "int(at) * 1000 + at.getMilliseconds()",
  type: "number",
  binding: Binding.sum,
};

/** The payload as JSON. */
export const parsedPayload: Value = { text: "payload", type: "json" };

const commonFields: Readonly<Record<string, Value>> = {
  clientid: { text: "clientId", type: "string" },
  username: { text: "userName", type: "string", guards: ['userName != ""'] },
  timestamp: milliseconds,
};

const messageFields: Readonly<Record<string, Value>> = {
  ...commonFields,
  id: { text: "id", type: "number" },
  topic: { text: "topic", type: "string" },
  qos: { text: "qos", type: "number" },
  // In EMQX the payload is a string, which is parsed only for member access.
  payload: {
    text: "text",
    type: "string",
    parsed: parsedPayload,
    bytes: "raw",
    output: "isText ? dyn(text) : raw",
    formats: [],
  },
  publish_received_at: milliseconds,
  event: { text: '"message.publish"', type: "string" },
  "flags.retain": { text: "retain", type: "bool" },
};

const disconnectReason =
  '{"connection_lost": "tcp_closed", "keep_alive_timeout": "keepalive_timeout", ' +
  '"taken_over": payload.nextCleanStart == true ? "discarded" : "takenover"}[?payload.reason].orValue(payload.reason)';

const text = (cel: string): Value => ({ text: cel, type: "string" });
const number = (key: string): Value => ({ text: `int(payload.${key})`, type: "number" });

const commonEventFields: Readonly<Record<string, Value>> = {
  ...commonFields,
  event: text('payload.event.replace("_", ".")'),
  node: text("payload.node"),
  peername: text("payload.address"),
};

const connectionFields: Readonly<Record<string, Value>> = {
  proto_name: text('(payload.protocolVersion == 3 ? "MQIsdp" : "MQTT")'),
  proto_ver: number("protocolVersion"),
  connected_at: { ...number("connectedAt"), guards: ["payload.connectedAt != null"] },
};

const subscriptionFields: Readonly<Record<string, Value>> = { topic: text("payload.filter") };

const eventFields: Readonly<Record<ClientEventName, Readonly<Record<string, Value>>>> = {
  client_connected: {
    ...connectionFields,
    keepalive: number("keepAliveSeconds"),
    clean_start: { text: "payload.cleanStart", type: "bool" },
    expiry_interval: number("sessionExpirySeconds"),
  },
  client_disconnected: {
    ...connectionFields,
    reason: text(disconnectReason),
    disconnected_at: number("disconnectedAt"),
  },
  session_subscribed: { ...subscriptionFields, qos: number("qos") },
  session_unsubscribed: subscriptionFields,
};

/** @throws TranslationError if a filter of FROM has no equivalent */
export function inputOf(filters: readonly string[]): RuleInput {
  const special = filters.filter((filter) => /^\$(?:events|bridges|sources)\//u.test(filter));
  if (special.length === 0) {
    const all = ["id", "clientid", "username", "topic", "qos", "payload", "timestamp"];
    return { filters, fields: new Map(Object.entries(messageFields)), all, isEvent: false };
  }
  const events = [...new Set(special.map(eventOf))];
  if (special.length < filters.length) {
    throw new TranslationError("events together with message topics have no equivalent; use one rule for each");
  }
  const fields = new Map(Object.entries(commonEventFields));
  for (const [name, value] of events.flatMap((event) => Object.entries(eventFields[event]))) {
    const having = events.filter((event) => Object.hasOwn(eventFields[event], name));
    const ofEvents = having.length === events.length ? [] : [`payload.event in ${JSON.stringify(having)}`];
    fields.set(name, { ...value, guards: [...ofEvents, ...(value.guards ?? [])] });
  }
  return { filters: events.map((event) => `$events/${event}`), fields, all: [...fields.keys()], isEvent: true };
}

/** EMQX has two spellings: `$events/client_connected` and `$events/client/connected`. */
function eventOf(filter: string): ClientEventName {
  const name = filter.replace(/^\$events\//u, "").replace("/", "_");
  if (isEventName(name)) return name;
  const supported = Object.keys(eventFields).map((event) => `$events/${event}`);
  throw new TranslationError(`${filter} has no equivalent; the supported events are ${supported.join(", ")}`);
}

function isEventName(name: string): name is ClientEventName {
  return Object.hasOwn(eventFields, name);
}
