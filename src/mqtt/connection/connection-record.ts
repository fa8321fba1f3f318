// Describes connections for the client list, and remembers the connections that left no session behind.
import { tenantNameIn } from "../../foundation/base/mod.ts";
import { clientFields, qualified, ReasonCode, tenantOf } from "../../foundation/protocol/mod.ts";
import type { Session } from "../session/mod.ts";
import { type DisconnectCause, encodeLastConnection, type LastConnection } from "../../storage/store/mod.ts";
import { isListed } from "./access/stored-credential.ts";
import type { Connection } from "./connection.ts";
import type { ConnectionEnd } from "./context.ts";
import { shortened } from "./handshake/refused-clients.ts";

/** The causes of a disconnect without a DISCONNECT from the client. Other reason codes are an `error`. */
const causes = new Map<ReasonCode | null, DisconnectCause>([
  [null, "connection_lost"],
  [ReasonCode.keepAliveTimeout, "keep_alive_timeout"],
  [ReasonCode.sessionTakenOver, "taken_over"],
  [ReasonCode.administrativeAction, "kicked"],
  [ReasonCode.notAuthorized, "not_authorized"],
  [ReasonCode.maximumConnectTime, "not_authorized"],
  [ReasonCode.serverShuttingDown, "server_shutdown"],
  [ReasonCode.useAnotherServer, "server_shutdown"],
]);

/** Classifies the end of a connection. */
export function disconnectCauseOf({ byClient, reasonCode }: ConnectionEnd): DisconnectCause {
  return byClient === true ? "normal" : (causes.get(reasonCode) ?? "error");
}

/**
 * Describes an open connection. The address is omitted, because reading it takes a system call, and the channel then
 * keeps it in memory.
 */
export function describeConnection(connection: Connection): LastConnection {
  const { identity, messagesIn, bytesIn, messagesOut, bytesOut } = connection;
  return {
    userName: identity.userName,
    groups: identity.groups ?? noGroups,
    address: null,
    listener: connection.listener.name,
    protocolVersion: connection.version,
    // The timeout is 1.5 times the Keep Alive [MQTT-3.1.2-22].
    keepAliveSeconds: connection.keepAliveTimeoutMilliseconds / 1500,
    connectedAt: connection.connectedAt,
    disconnectedAt: null,
    cause: null,
    reasonCode: null,
    reason: "",
    messagesIn,
    bytesIn,
    messagesOut,
    bytesOut,
    ...(connection.inherited?.isOfOtherUser === true ? { hasInherited: true } : null),
    ...(connection.inherited?.isOfOtherUser === false ? { hasWithdrawn: true } : null),
    ...(isListed(connection) ? { isListed: true } : null),
    origins: [...(connection.origins ?? [])],
  };
}

const noGroups: readonly string[] = [];

/** Notes a login in memory. A user without a tenant stays that user on the listener of a tenant. */
export function recordLogin({ context: { logins }, identity, listener, channel, connectedAt }: Connection): void {
  if (logins === null) return;
  const serial = listener.tlsSerial?.(channel);
  if (serial !== undefined) logins.add("certificates", serial, connectedAt);
  if (identity.userName === null) return;
  const tenant = identity.tenant ?? tenantNameIn(listener.certificateTenant?.(channel.peer));
  logins.add("users", qualified(tenant, identity.userName), connectedAt);
}

/** Records the end of a connection in its session, or in {@link EndedConnections} if the session ends with it. */
export function recordEnd(connection: Connection, session: Session, end: ConnectionEnd): void {
  const { dependencies, endedConnections, denials, settings } = connection.context;
  // The operating system no longer has the address of a connection that was reset.
  const address = connection.channel.remoteAddress;
  const last: LastConnection = {
    ...describeConnection(connection),
    address: address === "unknown" ? null : address,
    disconnectedAt: Math.floor(dependencies.loop.wallTime()),
    cause: disconnectCauseOf(end),
    reasonCode: end.reasonCode,
    reason: shortened(end.reason ?? ""),
  };
  denials.logConnection("client disconnected", settings, () => {
    const { userName, listener, cause, reasonCode, reason } = last;
    return { ...clientFields(session.clientId), userName, listener, address, cause, reasonCode, reason };
  });
  if (session.outlivesConnection) session.lastConnection = encodeLastConnection(last);
  else endedConnections.add(session.clientId, last);
}

const endedMax = 1024;
/** Connections with a longer client identifier and user name are not kept, to bound memory. */
const charactersMax = 512;

/** A ring buffer of the most recent connections whose sessions ended with them. */
export class EndedConnections {
  readonly #clientIds: string[] = [];
  readonly #connections: LastConnection[] = [];
  #next = 0;

  add(clientId: string, connection: LastConnection): void {
    if (clientId.length + (connection.userName?.length ?? 0) > charactersMax) return;
    this.#clientIds[this.#next] = clientId;
    this.#connections[this.#next] = connection;
    this.#next = (this.#next + 1) % endedMax;
  }

  /** Forgets the connections of a tenant. No session key contains U+0000. */
  forgetTenant(tenant: string): void {
    for (const [at, key] of this.#clientIds.entries()) if (tenantOf(key) === tenant) this.#clientIds[at] = "\0";
  }

  /** Returns the client's most recent connection, or null. */
  last(clientId: string): LastConnection | null {
    for (let back = 1; back <= this.#clientIds.length; back++) {
      const at = (this.#next + endedMax - back) % endedMax;
      if (this.#clientIds[at] === clientId) return this.#connections[at] ?? null;
    }
    return null;
  }
}
