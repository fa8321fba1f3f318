// Bounds the memory of connections whose input still waits after their client has closed or replaced them. Such a
// connection counts here instead of towards the connection limits.
import { willBytesOf } from "../session/mod.ts";
import type { Connection } from "./connection.ts";

const mebibyte = 1024 * 1024;
const bytesMax = { client: 8 * mebibyte, tenant: 16 * mebibyte, shard: 64 * mebibyte } as const;

/** The charge for a connection itself, which also bounds the number of sockets. */
const connectionBytes = 8192;

/** The departed connections of a shard. */
export class DepartedConnections {
  readonly #connections = new Map<Connection, number>();
  readonly #clients = new Map<string, number>();
  readonly #tenants = new Map<string, number>();
  #bytes = 0;
  /** Connections that still have their session, but are not counted among their tenant's clients. */
  readonly #uncounted = new Set<Connection>();

  get size(): number {
    return this.#connections.size;
  }

  /** Adds a connection with the input that it has buffered. Returns false if there is no room. */
  add(connection: Connection): boolean {
    if (this.#connections.has(connection)) return true;
    const willBytes = willBytesOf(connection.session?.will ?? null);
    if (!this.reserve(connection, connectionBytes + willBytes + connection.input.waitingBytes)) return false;
    connection.context.beginClosing(connection);
    return true;
  }

  /** Adds a connection that its client has closed. Without room, it keeps counting towards the connection limits. */
  addClosed(connection: Connection): void {
    if (this.#uncounted.has(connection) || !this.add(connection)) return;
    this.#uncounted.add(connection);
    countClient(connection, -1);
    // Other shards get the new counts at the end of a turn.
    connection.context.turn.begin();
  }

  /** Returns true if a connection no longer counts among its tenant's clients. */
  isUncounted(connection: Connection): boolean {
    return this.#uncounted.has(connection);
  }

  /** Call when a connection gives up its session, for which the session registry subtracts the client. */
  onSessionLeft(connection: Connection): void {
    if (this.#uncounted.delete(connection)) countClient(connection, 1);
  }

  /** Reserves memory until {@link remove}. Returns false if a limit has been reached. */
  reserve(connection: Connection, bytes: number): boolean {
    const tenant = connection.namespace?.tenant;
    if (this.#bytes >= bytesMax.shard || (this.#clients.get(connection.clientId) ?? 0) >= bytesMax.client) return false;
    if (tenant !== undefined && (this.#tenants.get(tenant) ?? 0) >= bytesMax.tenant) return false;
    this.#count(connection, bytes);
    return true;
  }

  /** Call when any connection has handled its last packet. */
  remove(connection: Connection): void {
    const bytes = this.#connections.get(connection);
    if (bytes !== undefined) this.#count(connection, -bytes);
  }

  #count(connection: Connection, bytes: number): void {
    const tenant = connection.namespace?.tenant;
    this.#bytes += bytes;
    addTo(this.#connections, connection, bytes);
    addTo(this.#clients, connection.clientId, bytes);
    if (tenant !== undefined) addTo(this.#tenants, tenant, bytes);
  }
}

function countClient({ context, session }: Connection, change: 1 | -1): void {
  context.statistics.tenants.count(session?.tenant ?? null, "clients", change);
}

function addTo<Key>(sums: Map<Key, number>, key: Key, amount: number): void {
  const sum = (sums.get(key) ?? 0) + amount;
  if (sum === 0) sums.delete(key);
  else sums.set(key, sum);
}
