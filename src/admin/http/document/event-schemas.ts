import { type TObject, Type } from "typebox";
import { oneOf, orNull, tenantField } from "../schemas/schema-types.ts";

const time = Type.String({ format: "date-time" });
const reasonCode = orNull(Type.Integer(), { description: "MQTT reason code. Null if none was sent." });

const client = {
  userName: orNull(Type.String()),
  listener: Type.String(),
  address: Type.String(),
  protocolVersion: Type.Integer({ description: "3 (MQTT 3.1), 4 (3.1.1) or 5." }),
};

const traceEvents = [
  "connected",
  "disconnected",
  "subscribed",
  "unsubscribed",
  "refused",
  "published",
  "sent",
  "dropped",
  "denied",
] as const;

/** The fields of a trace event that depend on its `event`. */
const traceDetails = Type.Partial(
  Type.Object({
    ...client,
    sessionPresent: Type.Boolean(),
    action: oneOf(["connect", "publish", "subscribe"]),
    reason: orNull(Type.String()),
    reasonCode,
    count: Type.Integer(),
    filter: Type.String(),
    topic: orNull(Type.String()),
    publisherId: Type.String(),
    qos: Type.Integer(),
    retain: Type.Boolean(),
    payload: Type.String({ description: "The first 1024 bytes." }),
    encoding: oneOf(["text", "base64"]),
    payloadBytes: Type.Integer({ description: "Size of the whole payload." }),
  }),
);

/** The schema of each server-sent event's `data`, by event name. */
export const eventSchemas: Readonly<Record<string, TObject>> = {
  metrics: Type.Object(
    { time, values: Type.Unsafe({ type: "object", additionalProperties: { type: ["number", "null"] } }) },
    { description: "Sent every second. The keys of `values` are the metric names in /metrics, with their labels." },
  ),
  clients: Type.Object(
    {
      time,
      event: oneOf(["connected", "disconnected"]),
      clientId: Type.String(),
      tenant: tenantField,
      ...client,
      reasonCode: Type.Optional(reasonCode),
      reason: Type.Optional(orNull(Type.String(), { description: "Why the client disconnected." })),
    },
    { description: "A client connected or disconnected." },
  ),
  dropped: Type.Object(
    {
      time,
      clientId: orNull(Type.String(), { description: "The subscriber. Null if the message had none." }),
      tenant: tenantField,
      reason: Type.String({ description: "The `reason` label of akasa_messages_dropped_total." }),
      count: Type.Integer(),
      topic: orNull(Type.String()),
    },
    { description: "Messages were dropped." },
  ),
  denied: Type.Object(
    {
      time,
      action: oneOf(["connect", "publish", "subscribe"]),
      clientId: orNull(Type.String(), { description: "Null if the client has not sent CONNECT." }),
      unverifiedName: Type.Optional(Type.String({ description: "The name in a refused client certificate." })),
      tenant: tenantField,
      address: Type.String(),
      listener: Type.String(),
      reason: Type.String(),
      reasonCode,
      topic: Type.Optional(Type.String({ description: "The topic or filter." })),
    },
    { description: "A connection, publish or subscription was rejected." },
  ),
  flows: Type.Object(
    {
      time,
      flow: Type.String(),
      state: Type.String({ description: "The `state` of the Flow schema." }),
      error: Type.String({ description: "Empty if the flow can write." }),
      almostFull: Type.Boolean(),
    },
    { description: "Sent once for each flow, then on every change. Not sent for a tenant." },
  ),
  log: Type.Object(
    {
      time,
      level: oneOf(["debug", "info", "warn", "error"]),
      message: Type.String(),
      fields: Type.Unsafe({ type: "object", additionalProperties: true }),
    },
    { description: "A log entry. Not sent for a tenant." },
  ),
  trace: Type.Object(
    {
      time,
      event: oneOf(traceEvents, { description: "refused: a filter was rejected. sent: a message went to the client." }),
      clientId: orNull(Type.String()),
      tenant: tenantField,
      ...traceDetails.properties,
    },
    { description: "Activity of the client or topic in the query." },
  ),
  gap: Type.Object(
    { events: Type.Integer() },
    { description: "Events were dropped, because the reader was too slow or a kind exceeded 1000 events per second." },
  ),
  stopping: Type.Object({}, { description: "The broker is shutting down and ends the stream." }),
};
