// Queries about clients that have no session: refused connection attempts, and connections that have ended.
import { refusalKeyOf, type RefusedClient, shortened } from "../../mqtt/connection/mod.ts";
import type { LastConnection } from "../../storage/store/mod.ts";
import type { ClientArgs } from "./clients.ts";
import type { OperationShard } from "./operation.ts";
import { sessionKeyOf, type TenantArgs } from "./tenants.ts";

/** Selects refused clients. A client must match all given filters. */
export interface RefusedArgs extends TenantArgs {
  readonly clientId?: string;
  readonly userName?: string;
  /** A case-insensitive substring of the client ID, user name or address. */
  readonly text?: string;
  /** Default 100. */
  readonly limit?: number;
}

/** The most recently refused clients, newest first. */
export interface RefusedReport {
  readonly items: readonly RefusedClient[];
  /** True if a shard did not respond. */
  readonly incomplete: boolean;
}

/** Returns the clients that this shard has refused most recently. */
export function listRefused({ context }: OperationShard, args: RefusedArgs): readonly RefusedClient[] {
  const { tenant, clientId, userName, limit = 100 } = args;
  const text = args.text?.toLowerCase() ?? "";
  const matches = (refused: RefusedClient): boolean =>
    (tenant === undefined || refused.tenant === (tenant ?? undefined)) &&
    (clientId === undefined || refused.clientId === shortened(clientId)) &&
    (userName === undefined || refused.userName === shortened(userName)) &&
    [refused.clientId, refused.userName, refused.address].some((name) => name?.toLowerCase().includes(text));
  return context.refusedClients.list().filter(matches).slice(0, limit);
}

/** Merges the shards' lists, and adds up the attempts of a client that several shards have refused. */
export function joinRefused(
  parts: readonly (readonly RefusedClient[])[],
  missing: number,
  { limit = 100 }: RefusedArgs,
): RefusedReport {
  const joined = new Map<string, RefusedClient>();
  for (const refused of parts.flat().toSorted((one, other) => other.lastAt - one.lastAt)) {
    const key = refusalKeyOf(refused);
    const later = joined.get(key);
    const attempts = refused.attempts + (later?.attempts ?? 0);
    const firstAt = Math.min(refused.firstAt, later?.firstAt ?? Infinity);
    joined.set(key, { ...(later ?? refused), attempts, firstAt });
  }
  return { items: [...joined.values()].slice(0, limit), incomplete: missing > 0 };
}

/** Returns the client's last connection on this shard whose session ended with it, if that connection was recent. */
export function findEndedConnection({ context }: OperationShard, args: ClientArgs): LastConnection | null {
  return context.endedConnections.last(sessionKeyOf(args));
}

/** Returns the connection that began last. */
export function latestConnection(parts: readonly (LastConnection | null)[]): LastConnection | null {
  const found = parts.filter((part) => part !== null);
  return found.toSorted((one, other) => (other.connectedAt ?? 0) - (one.connectedAt ?? 0))[0] ?? null;
}
