import { connectedClient, clientStatusOf } from "../connection/mod.ts";
import type { Client } from "../hooks/mod.ts";
import { LocalSession, neverExpires, type Session } from "../session/mod.ts";
import { clientFields, localName } from "../protocol/mod.ts";
import type { OperationShard } from "./operation.ts";
import type { PagePart, PageArgs } from "./pages.ts";
import { plainClient } from "./plain-client.ts";
import { checkedTenant, isSelected, sessionKeyOf, type TenantArgs } from "./tenants.ts";

/** A connected or offline client that has a session. */
export interface ClientReport {
  readonly clientId: string;
  /** Absent if the client has no tenant. */
  readonly tenant?: string;
  /** Null while the client is offline. */
  readonly connection: Client | null;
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
  /** True while rate limits throttle the client's inbound or outbound traffic. */
  readonly heldBackIn: boolean;
  readonly heldBackOut: boolean;
}

/** Client filters. A client must match all given filters. */
export interface ClientsArgs extends PageArgs, TenantArgs {
  /** Default: both. */
  readonly state?: "connected" | "offline";
  /** A prefix of the client ID. */
  readonly search?: string;
  /** A substring of the client ID. Slower than `search`, because it scans all clients. */
  readonly contains?: string;
  /** A case-insensitive substring of the client ID, user name or address. */
  readonly text?: string;
  /** These three filters match only connected clients. */
  readonly userName?: string;
  readonly address?: string;
  readonly listener?: string;
}

/** Identifies a client. */
export interface ClientArgs extends TenantArgs {
  readonly clientId: string;
}

/** Returns a page of this shard's clients. */
export function listClients({ context }: OperationShard, args: ClientsArgs): PagePart<ClientReport> {
  const { sessions } = context.dependencies;
  checkedTenant(args.tenant);
  const text = args.text?.toLowerCase() ?? "";
  const clientOf = ({ clientId }: Session): Client | null => connectedClient(context, clientId);
  const matches = (session: Session): boolean =>
    !(session instanceof LocalSession) &&
    isSelected(args.tenant, session.clientId) &&
    matchesFilters(session, args, clientOf) &&
    (text === "" || containsText(session, text, clientOf));
  const { entries, next } = sessions.after(args.after ?? null, args.limit ?? 100, matches);
  // A cursor reaches the caller only from a full page, and must not be the key of another tenant's session.
  const last = next !== null && entries.length === (args.limit ?? 100) ? entries.at(-1)?.clientId : undefined;
  return { items: entries.map((session) => reportOf({ context }, session)), next: last ?? next };
}

/** Returns the client's state, or null if its session is not on this shard. */
export function findClient({ context }: OperationShard, args: ClientArgs): ClientReport | null {
  const session = context.dependencies.sessions.get(sessionKeyOf(args));
  return session === null ? null : reportOf({ context }, session);
}

type ClientOf = (session: Session) => Client | null;

function matchesFilters(session: Session, args: ClientsArgs, clientOf: ClientOf): boolean {
  const { state, search, contains, userName, address, listener } = args;
  if (state !== undefined && (state === "connected") !== session.online) return false;
  if (search !== undefined && !localName(session.clientId).startsWith(search)) return false;
  if (contains !== undefined && !localName(session.clientId).includes(contains)) return false;
  if (userName === undefined && address === undefined && listener === undefined) return true;
  const client = clientOf(session);
  if (client === null) return false;
  if (userName !== undefined && client.userName !== userName) return false;
  if (address !== undefined && client.peer.address !== address) return false;
  return listener === undefined || client.listener === listener;
}

/** @param text in lower case */
function containsText(session: Session, text: string, clientOf: ClientOf): boolean {
  if (localName(session.clientId).toLowerCase().includes(text)) return true;
  const client = session.online ? clientOf(session) : null;
  if (client === null) return false;
  return client.peer.address.includes(text) || client.userName?.toLowerCase().includes(text) === true;
}

function reportOf({ context }: Pick<OperationShard, "context">, session: Session): ClientReport {
  const { clientId, expirySeconds, endsAt } = session;
  const client = connectedClient(context, clientId);
  const standing = clientStatusOf(context, clientId);
  return {
    ...clientFields(clientId),
    connection: client === null ? null : plainClient(client),
    sessionExpirySeconds: expirySeconds === neverExpires ? null : expirySeconds,
    endsInSeconds: endsAt === Infinity ? null : Math.max(0, Math.round((endsAt - context.turn.now) / 1000)),
    subscriptions: session.subscriptions.size,
    queuedMessages: session.queued,
    queuedBytes: session.queuedBytes,
    inflightMessages: session.inflight,
    heldBackIn: standing?.isResting === true,
    heldBackOut: standing?.isHeldBack === true,
  };
}
