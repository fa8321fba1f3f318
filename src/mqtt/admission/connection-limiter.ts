import { networkOf } from "../../foundation/base/mod.ts";
import { Limit, type Statistics } from "../session/mod.ts";
import { TokenBucket } from "./token-bucket.ts";

/** The connection limits of one listener; 0 means unlimited. */
export interface ConnectionLimits {
  readonly connectionsMax: number;
  readonly connectionsPerAddressMax: number;
  readonly connectsPerSecond: number;
}

/** Reports a listener's usage to the other shards, which enforce the same limits. */
export interface ConnectionLimitReporter {
  /** Reports the number of open connections from one network, or in total if `network` is null. */
  connections(network: string | null, count: number): void;
  /** Reports a CONNECT. */
  connect(): void;
}

/** Enforces the connection limits of one listener. */
export class ConnectionLimiter {
  /** Null with a single shard. */
  reporter: ConnectionLimitReporter | null = null;
  #options: ConnectionLimits;
  readonly #statistics: Statistics;
  #rate: TokenBucket | null;
  readonly #byNetwork = new Map<string, number>();
  /** Connections to the same listener on other shards. */
  readonly #byNetworkOnOtherShards = new Map<string, number>();
  /** Connections that are being closed and do not count any more, by network where addresses are counted. */
  readonly #closing = new Map<string, number>();
  #closingCount = 0;
  #connectionsOnOtherShards = 0;
  #connections = 0;

  constructor(options: ConnectionLimits, statistics: Statistics, now: number) {
    this.#options = options;
    this.#statistics = statistics;
    this.#rate = rateOf(options, now);
  }

  /** Applies new limits. Existing connections stay open and count towards them. */
  renew(options: ConnectionLimits, now: number): void {
    const before = this.#options;
    this.#options = options;
    if (options.connectsPerSecond !== before.connectsPerSecond) this.#rate = rateOf(options, now);
    // The count was not reported while there was no limit.
    if (before.connectionsMax === 0) this.#setConnections(this.#connections);
  }

  /** Number of open connections. */
  get connections(): number {
    return this.#connections;
  }

  /** The per-address limit; Infinity if unlimited. */
  get connectionsPerAddressMax(): number {
    return this.#options.connectionsPerAddressMax || Infinity;
  }

  /** True if addresses are counted, so that {@link enter} and {@link leave} need one. */
  get countsAddresses(): boolean {
    return this.#options.connectionsPerAddressMax > 0;
  }

  /** Returns the limit that another connection from this address would exceed, or null. Has no side effects. */
  limitFor(address: string): Limit | null {
    const { connectionsMax, connectionsPerAddressMax } = this.#options;
    if (connectionsMax > 0 && this.#connections + this.#connectionsOnOtherShards >= connectionsMax) {
      return Limit.listenerConnections;
    }
    if (connectionsPerAddressMax === 0) return null;
    const network = networkOf(address);
    const open = (this.#byNetwork.get(network) ?? 0) + (this.#byNetworkOnOtherShards.get(network) ?? 0);
    return open >= connectionsPerAddressMax ? Limit.addressConnections : null;
  }

  /** Returns true if the CONNECT rate limit is currently exhausted. */
  isTooFast(now: number): boolean {
    return this.#rate?.has(1, now) === false;
  }

  /**
   * Counts a new connection, or returns false if it exceeds a limit. `address` is needed only for per-address limits.
   */
  enter(address: string): boolean {
    const limit = this.limitFor(address);
    if (limit !== null) {
      this.#statistics.reached(limit);
      return false;
    }
    if (this.countsAddresses) {
      const network = networkOf(address);
      this.#setNetwork(network, (this.#byNetwork.get(network) ?? 0) + 1);
    }
    this.#setConnections(this.#connections + 1);
    return true;
  }

  /** Stops counting a closed connection. */
  leave(address: string): void {
    this.#setConnections(this.#connections - 1);
    if (!this.countsAddresses) return this.#forgetNetworks();
    const network = networkOf(address);
    this.#setNetwork(network, (this.#byNetwork.get(network) ?? 1) - 1);
    return undefined;
  }

  /** Clears the per-network counts after their limit was removed. Otherwise they would be stale under a later limit. */
  #forgetNetworks(): void {
    for (const network of this.#byNetwork.keys()) this.#setNetwork(network, 0);
  }

  /**
   * Stops counting a closing connection, so that its client can reconnect immediately. If this returns true, call
   * {@link gone} later. A peer can keep a closing connection alive for seconds, so the same limits apply separately to
   * closing connections. Beyond them, this returns false and the connection still counts.
   */
  leaveEarly(address: string): boolean {
    const { connectionsMax, connectionsPerAddressMax } = this.#options;
    if (connectionsMax === 0 && connectionsPerAddressMax === 0) return false;
    if (connectionsMax > 0 && this.#closingCount >= connectionsMax) return false;
    const network = this.#closingKey(address);
    const closing = this.#closing.get(network) ?? 0;
    if (connectionsPerAddressMax > 0 && closing >= connectionsPerAddressMax) return false;
    this.#closing.set(network, closing + 1);
    this.#closingCount++;
    this.leave(address);
    return true;
  }

  /** Called when a connection released by {@link leaveEarly} has closed. */
  gone(address: string): void {
    const network = this.#closingKey(address);
    const closing = (this.#closing.get(network) ?? 1) - 1;
    if (closing === 0) this.#closing.delete(network);
    else this.#closing.set(network, closing);
    this.#closingCount--;
  }

  /** Counts a CONNECT. Returns false if it exceeds the rate limit. */
  connect(now: number): boolean {
    if (this.#rate === null) return true;
    if (this.#rate.tryTake(1, now)) {
      this.reporter?.connect();
      return true;
    }
    this.#statistics.reached(Limit.connectRate);
    return false;
  }

  /** Counts a CONNECT to the same listener on another shard. */
  connectOnOtherShards(now: number): void {
    this.#rate?.take(1, now);
  }

  /** Adjusts the number of connections on other shards by `delta`. */
  connectionsOnOtherShards(network: string | null, delta: number): void {
    if (network === null) {
      this.#connectionsOnOtherShards += delta;
      return;
    }
    const count = (this.#byNetworkOnOtherShards.get(network) ?? 0) + delta;
    if (count <= 0) this.#byNetworkOnOtherShards.delete(network);
    else this.#byNetworkOnOtherShards.set(network, count);
  }

  /** Reports all counts, to synchronize a new shard. */
  reportAll(): void {
    if (this.#options.connectionsMax > 0) this.reporter?.connections(null, this.#connections);
    for (const [network, count] of this.#byNetwork) this.reporter?.connections(network, count);
  }

  #closingKey(address: string): string {
    return this.countsAddresses ? networkOf(address) : "";
  }

  #setConnections(count: number): void {
    this.#connections = count;
    if (this.#options.connectionsMax > 0) this.reporter?.connections(null, count);
  }

  #setNetwork(network: string, count: number): void {
    if (count <= 0) this.#byNetwork.delete(network);
    else this.#byNetwork.set(network, count);
    this.reporter?.connections(network, count);
  }
}

function rateOf({ connectsPerSecond }: ConnectionLimits, now: number): TokenBucket | null {
  return connectsPerSecond === 0 ? null : new TokenBucket(connectsPerSecond, now);
}
