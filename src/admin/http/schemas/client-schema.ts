// The API's form of clients and refused clients, and the filters that select clients.
import { type TObject, type TSchema, Type } from "typebox";
import type { ClientFilter, ClientReport, ResultOf } from "../../../server/operations/mod.ts";
import { disconnectCauses, type DisconnectCause, type LastConnection } from "../../../storage/store/mod.ts";
import type { ApiSchemas } from "../api-types.ts";
import { wrongField } from "../problem.ts";
import { oneOf, orNull, tenantField } from "./schema-types.ts";

/** Returns the schema of a time in ISO 8601 format. */
export function timeField(description: string): TSchema {
  return Type.String({ format: "date-time", description });
}

/** Converts milliseconds since 1970 to the format of {@link timeField}. */
export function timeText(milliseconds: number): string {
  return new Date(milliseconds).toISOString();
}

const counter = (description: string): TSchema =>
  Type.Integer({ description: `${description} Counts the current or the last connection.` });

/** A connected or offline client. */
export const clientSchema: TObject = Type.Object(
  {
    clientId: Type.String(),
    connected: Type.Boolean(),
    userName: orNull(Type.String(), { description: "Null if the client has no user name. Kept while it is offline." }),
    groups: Type.Array(Type.String()),
    listener: orNull(Type.String(), { description: "Null while the client is offline." }),
    address: orNull(Type.String(), { description: "Such as 192.0.2.7:51234. Null while the client is offline." }),
    protocolVersion: orNull(Type.Integer(), { description: "3 (MQTT 3.1), 4 (3.1.1) or 5." }),
    tls: Type.Boolean(),
    certificate: Type.Optional(
      Type.Object(
        { subject: Type.String(), serial: Type.String(), expires: timeField("The end of the validity.") },
        { description: "The certificate of a connected client, unless a proxy terminates TLS." },
      ),
    ),
    sessionExpirySeconds: orNull(Type.Integer(), {
      description: "Session Expiry Interval. Null if the session never expires.",
    }),
    endsInSeconds: orNull(Type.Integer(), { description: "Time until an offline client's session expires." }),
    subscriptions: Type.Integer(),
    queuedMessages: Type.Integer(),
    queuedBytes: Type.Integer(),
    inflightMessages: Type.Integer({ description: "Sent and not acknowledged." }),
    heldBackIn: Type.Boolean({ description: "True while rate limits throttle the client's inbound traffic." }),
    heldBackOut: Type.Boolean({ description: "True while rate limits throttle the client's outbound traffic." }),
    tenant: tenantField,
    node: Type.String({ description: "The node_id of the node that has the session." }),
    lastAddress: orNull(Type.String(), { description: "The address of the current or the last connection, if known." }),
    lastListener: orNull(Type.String()),
    keepAliveSeconds: orNull(Type.Integer(), { description: "0 if Keep Alive is disabled." }),
    connectedAt: orNull(timeField("When the current or the last connection began.")),
    disconnectedAt: orNull(timeField("Null while the client is connected.")),
    disconnectCause: orNull(oneOf(disconnectCauses), {
      description: "Null if the client is connected or it is unknown.",
    }),
    disconnectReasonCode: orNull(Type.Integer(), { description: "The MQTT reason code of the DISCONNECT." }),
    disconnectReason: orNull(Type.String(), { description: "The cause in words, with its details." }),
    disconnectDetail: orNull(Type.String(), { description: "Only the details, such as the client's Reason String." }),
    messagesIn: counter("Messages from the client."),
    bytesIn: counter("Payload bytes from the client."),
    messagesOut: counter("Messages to the client."),
    bytesOut: counter("Payload bytes to the client."),
    droppedMessages: Type.Integer({ description: "Messages lost since the client connected or the broker started." }),
    unsentBytes: Type.Integer({ description: "Bytes that wait to be written to the client's socket." }),
    slow: Type.Boolean({ description: "True while messages wait because the client reads or acknowledges slowly." }),
  },
  { $id: "Client" },
);

const causeTexts: Readonly<Record<DisconnectCause, string>> = {
  normal: "the client disconnected",
  connection_lost: "the connection closed without DISCONNECT",
  keep_alive_timeout: "the keep-alive timed out",
  taken_over: "another connection used the same client identifier",
  kicked: "an operator or hook disconnected the client",
  not_authorized: "the client was no longer authorized",
  server_shutdown: "the broker or node stopped",
  error: "the broker closed the connection after an error",
};

/** Describes why a connection ended. Returns null if the cause is unknown. */
export function disconnectReasonOf({ cause, reason }: LastConnection): string | null {
  if (cause === null) return null;
  return reason === "" ? causeTexts[cause] : `${causeTexts[cause]}: ${reason}`;
}

/** Converts a report to {@link clientSchema}. */
export function shownClient({ connection, lastConnection: last, ...report }: ClientReport): ApiSchemas["Client"] {
  const { userName, protocolVersion, keepAliveSeconds, messagesIn, bytesIn, messagesOut, bytesOut } = last;
  return {
    ...report,
    connected: connection !== null,
    userName,
    groups: last.groups,
    listener: connection?.listener ?? null,
    address: connection?.remoteAddress ?? null,
    protocolVersion,
    tls: connection !== null && connection.peer.tls !== null,
    lastAddress: last.address,
    lastListener: last.listener,
    keepAliveSeconds,
    connectedAt: last.connectedAt === null ? null : timeText(last.connectedAt),
    disconnectedAt: last.disconnectedAt === null ? null : timeText(last.disconnectedAt),
    disconnectCause: last.cause,
    disconnectReasonCode: last.reasonCode,
    disconnectReason: disconnectReasonOf(last),
    disconnectDetail: last.reason === "" ? null : last.reason,
    messagesIn,
    bytesIn,
    messagesOut,
    bytesOut,
  };
}

/** Connection attempts of one client that were refused for the same reason. */
export const refusedClientSchema: TObject = Type.Object(
  {
    clientId: orNull(Type.String(), { description: "Null if the connection was refused before its CONNECT." }),
    userName: orNull(Type.String(), {
      description:
        "The user name that the client sent, or the name in its refused certificate. It may not be verified.",
    }),
    address: Type.String({ description: "The address of the last attempt." }),
    listener: Type.String(),
    reasonCode: orNull(Type.Integer(), { description: "The MQTT 5.0 reason code. Null if no CONNACK was due." }),
    reason: Type.String(),
    attempts: Type.Integer(),
    firstAt: timeField("The first attempt."),
    lastAt: timeField("The last attempt."),
    tenant: tenantField,
  },
  { $id: "RefusedClient" },
);

/** Converts a report to {@link refusedClientSchema}. */
export function shownRefused(refused: ResultOf<"refusedClients">["items"][number]): ApiSchemas["RefusedClient"] {
  return { ...refused, firstAt: timeText(refused.firstAt), lastAt: timeText(refused.lastAt) };
}

/** The values of {@link sessionFilters}. */
export type SessionFilters = Pick<
  ClientFilter,
  "search" | "contains" | "text" | "userName" | "protocolVersion" | "node" | "queuedMin"
> & { readonly offlineSince?: string };

/** The filters that apply to both connected and offline clients. */
export const sessionFilters: Readonly<Record<keyof SessionFilters, TSchema>> = {
  search: Type.Optional(Type.String({ description: "Prefix of the client ID." })),
  contains: Type.Optional(Type.String({ description: "Substring of the client ID. Slower than search." })),
  text: Type.Optional(
    Type.String({ description: "Case-insensitive substring of the client ID, user name or address." }),
  ),
  userName: Type.Optional(Type.String()),
  protocolVersion: Type.Optional(Type.Integer({ minimum: 3, maximum: 5 })),
  node: Type.Optional(Type.String({ description: "The node_id of the node that has the session." })),
  queuedMin: Type.Optional(Type.Integer({ minimum: 0, description: "The least number of queued messages." })),
  offlineSince: Type.Optional(timeField("Only clients that have been offline since this time or longer.")),
};

/**
 * Converts the filters of a request to the filters of an operation.
 * @param place where the request has the filters, for the error message
 * @throws Problem if the time is invalid
 */
export function readFilters<Filters extends SessionFilters>(
  { offlineSince, ...filters }: Filters,
  place: string,
): Omit<Filters, "offlineSince"> & Pick<ClientFilter, "offlineSince"> {
  if (offlineSince === undefined) return filters;
  const time = Date.parse(offlineSince);
  if (Number.isNaN(time)) throw wrongField(`${place}.offlineSince`, "a time such as 2026-01-31T12:00:00Z");
  return { ...filters, offlineSince: time };
}
