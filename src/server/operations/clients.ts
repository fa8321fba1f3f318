import { hostOf } from "../../foundation/base/mod.ts";
import { clientStatusOf, Connection, describeConnection } from "../../mqtt/connection/mod.ts";
import { type Client, plainClient } from "../../mqtt/hooks/mod.ts";
import { LocalSession, neverExpires, type Session } from "../../mqtt/session/mod.ts";
import { clientFields, localName } from "../../foundation/protocol/mod.ts";
import { decodeLastConnection, type LastConnection } from "../../storage/store/mod.ts";
import type { OperationShard } from "./operation.ts";
import type { PagePart, PageArgs } from "./pages.ts";
import { checkedTenant, isSelected, sessionKeyOf, type TenantArgs } from "./tenants.ts";

/** A connected or offline client that has a session. */
export interface ClientReport {
  readonly clientId: string;
  /** Absent if the client has no tenant. */
  readonly tenant?: string;
  /** Null while the client is offline. */
  readonly connection: Client | null;
  /** The times, counters and user of the current connection, or of the last connection while the client is offline. */
  readonly lastConnection: LastConnection;
  /** The certificate of a connected client. Absent if it has none, or if a proxy terminates TLS. */
  readonly certificate?: { readonly subject: string; readonly serial: string; readonly expires: string };
  /** The `node_id` of the node that has the session. */
  readonly node: string;
  /** The Session Expiry Interval, or null if the session never expires. */
  readonly sessionExpirySeconds: number | null;
  /** Seconds until the session expires. Null while the client is connected, or if the session never expires. */
  readonly endsInSeconds: number | null;
  readonly subscriptions: number;
  /** Messages and bytes queued for the client. */
  readonly queuedMessages: number;
  readonly queuedBytes: number;
  /** Messages that were sent and are not acknowledged. */
  readonly inflightMessages: number;
  /** Messages that the client lost since it last connected, or since the broker started. */
  readonly droppedMessages: number;
  /** Bytes that wait to be written to the client's socket. */
  readonly unsentBytes: number;
  /** True while the client is connected and messages wait because it reads or acknowledges too slowly. */
  readonly slow: boolean;
  /** True while rate limits throttle the client's inbound or outbound traffic. */
  readonly heldBackIn: boolean;
  readonly heldBackOut: boolean;
}

/** Client filters. A client must match all given filters. */
export interface ClientFilter extends TenantArgs {
  /** Default: both. */
  readonly state?: "connected" | "offline";
  /** The client ID is one of these. */
  readonly clientIds?: readonly string[];
  /** A prefix of the client ID. */
  readonly search?: string;
  /** A substring of the client ID. Slower than `search`, because it scans all clients. */
  readonly contains?: string;
  /** A case-insensitive substring of the client ID, user name or address. */
  readonly text?: string;
  readonly userName?: string;
  /** The user name is one of these. */
  readonly userNames?: readonly string[];
  readonly protocolVersion?: number;
  readonly node?: string;
  /** The least number of queued messages. */
  readonly queuedMin?: number;
  /** Matches the clients that have been offline since this time or longer, in milliseconds since 1970. */
  readonly offlineSince?: number;
  /** See {@link ClientReport.slow}. */
  readonly slow?: boolean;
  /** These two filters match only connected clients. */
  readonly address?: string;
  readonly listener?: string;
}

/** Selects a page of clients. */
export interface ClientsArgs extends PageArgs, ClientFilter {}

/** Identifies a client. */
export interface ClientArgs extends TenantArgs {
  readonly clientId: string;
}

type Shard = Pick<OperationShard, "context">;

/** Returns a page of this shard's clients. */
export function listClients(shard: OperationShard, args: ClientsArgs): PagePart<ClientReport> {
  const { sessions } = shard.context.dependencies;
  const { entries, next } = sessions.after(args.after ?? null, args.limit ?? 100, matcherOf(shard, args));
  // A cursor reaches the caller only from a full page, and must not be the key of another tenant's session.
  const last = next !== null && entries.length === (args.limit ?? 100) ? entries.at(-1)?.clientId : undefined;
  return { items: entries.map((session) => reportOf(shard, session)), next: last ?? next };
}

/** Returns the client's state, or null if its session is not on this shard. */
export function findClient(shard: OperationShard, args: ClientArgs): ClientReport | null {
  const session = shard.context.dependencies.sessions.get(sessionKeyOf(args));
  return session === null ? null : reportOf(shard, session);
}

/**
 * Returns a function that applies the filters to a session.
 * @throws TypeError if the tenant name is invalid
 */
export function matcherOf({ context }: Shard, filter: ClientFilter): (session: Session) => boolean {
  const { tenant, state, search, contains, node, queuedMin = 0, slow } = filter;
  checkedTenant(tenant);
  if (node !== undefined && node !== context.dependencies.hooks.broker.nodeId) return () => false;
  const clientIds = filter.clientIds === undefined ? null : new Set(filter.clientIds);
  const userNames = filter.userNames === undefined ? null : new Set<string | null>(filter.userNames);
  const text = filter.text?.toLowerCase() ?? "";
  return (session) => {
    if (session instanceof LocalSession || !isSelected(tenant, session.clientId)) return false;
    if (state !== undefined && (state === "connected") !== session.online) return false;
    const name = localName(session.clientId);
    if (clientIds?.has(name) === false) return false;
    if (search !== undefined && !name.startsWith(search)) return false;
    if (contains !== undefined && !name.includes(contains)) return false;
    if (session.queued < queuedMin || (slow !== undefined && slow !== isSlow(session))) return false;
    if (userNames?.has(lastConnectionOf(session).userName) === false) return false;
    return matchesConnection(session, filter) && (text === "" || containsText(session, text));
  };
}

/** Returns the session's current connection, or its last connection while the client is offline. */
export function lastConnectionOf({ writer, lastConnection }: Session): LastConnection {
  return writer instanceof Connection ? describeConnection(writer) : decodeLastConnection(lastConnection);
}

function connectionOf({ writer }: Session): Connection | null {
  return writer instanceof Connection ? writer : null;
}

function matchesConnection(session: Session, filter: ClientFilter): boolean {
  const { userName, protocolVersion, offlineSince, address, listener } = filter;
  if (address !== undefined && connectionOf(session)?.channel.peer.address !== address) return false;
  if (listener !== undefined && connectionOf(session)?.listener.name !== listener) return false;
  if (userName === undefined && protocolVersion === undefined && offlineSince === undefined) return true;
  const last = lastConnectionOf(session);
  if (userName !== undefined && last.userName !== userName) return false;
  if (protocolVersion !== undefined && last.protocolVersion !== protocolVersion) return false;
  return offlineSince === undefined || (!session.online && (last.disconnectedAt ?? 0) <= offlineSince);
}

/** @param text in lower case */
function containsText(session: Session, text: string): boolean {
  if (localName(session.clientId).toLowerCase().includes(text)) return true;
  const { userName, address } = lastConnectionOf(session);
  if (userName?.toLowerCase().includes(text) === true) return true;
  const host = connectionOf(session)?.channel.peer.address ?? hostOf(address ?? "");
  return host.includes(text);
}

/** Output beyond the operating system's socket buffer at which a client counts as slow. */
const slowAboveBytes = 64 * 1024;

function isSlow(session: Session): boolean {
  const connection = connectionOf(session);
  if (connection === null) return false;
  const unsentMax = Math.min(slowAboveBytes, connection.context.settings.outputBytesMax / 2);
  if (connection.channel.waitingBytes > unsentMax) return true;
  return session.queued > 0 && session.sendRoom === 0;
}

function certificateOf(connection: Connection | null): Pick<ClientReport, "certificate"> {
  if (connection === null) return {};
  const { listener, channel } = connection;
  const [serial, expiresAt] = [listener.tlsSerial?.(channel), listener.tlsExpiry?.(channel)];
  if (serial === undefined || expiresAt === undefined) return {};
  const subject = channel.peer.certificate?.subject ?? "";
  return { certificate: { subject, serial, expires: new Date(expiresAt).toISOString() } };
}

/** Describes a session. */
export function reportOf({ context }: Shard, session: Session): ClientReport {
  const { clientId, expirySeconds, endsAt } = session;
  const standing = session.online ? clientStatusOf(context, clientId) : null;
  const { origins: _, ...last } = lastConnectionOf(session);
  return {
    ...clientFields(clientId),
    connection: standing === null ? null : plainClient(standing.client),
    lastConnection: standing === null ? last : { ...last, address: standing.client.remoteAddress },
    ...certificateOf(connectionOf(session)),
    node: context.dependencies.hooks.broker.nodeId,
    sessionExpirySeconds: expirySeconds === neverExpires ? null : expirySeconds,
    endsInSeconds: endsAt === Infinity ? null : Math.max(0, Math.round((endsAt - context.turn.now) / 1000)),
    subscriptions: session.subscriptions.size,
    queuedMessages: session.queued,
    queuedBytes: session.queuedBytes,
    inflightMessages: session.inflight,
    droppedMessages: session.lostMessages,
    unsentBytes: connectionOf(session)?.channel.waitingBytes ?? 0,
    slow: isSlow(session),
    heldBackIn: standing?.isResting === true,
    heldBackOut: standing?.isHeldBack === true,
  };
}
