// Measures a shard's data for its memory ledger, and decides which requests of clients fit into the budget.
import { heapCost, MemoryLedger, type MemorySample, MemoryUse } from "../../foundation/base/mod.ts";
import type { ShardBudget } from "../../foundation/config/mod.ts";
import { type ArmedWill, type Session, type Statistics, willBytesOf } from "../session/mod.ts";
import { allocatedBytes, anonymousResidentBytes, MemoryInUse } from "./memory-in-use.ts";

/** The parts of a shard whose gauges show their memory. Queues, wills and retained messages charge the ledger. */
export interface MeasuredShard {
  readonly statistics: Statistics;
  readonly sessions: { readonly size: number; readonly heapBytes: number };
  readonly router: { readonly heapBytes: number };
  readonly retained: { readonly heapBytes: number };
  readonly context: { readonly reserve: { readonly lentBytes: number } };
}

/** Connections may always take this part of the budget, because only clients can empty their queues. */
const connectionsPart = 0.02;

/** The subscriptions and the will that count as part of a connection. */
const ordinaryClient = { subscriptions: 16, filterBytes: 4096, willBytes: 4096 } as const;

/** The subscriptions of a clean session that stored data cannot displace. */
const backend = { subscriptions: 1024, filterBytes: 256 * 1024 } as const;

/** The memory budget of one shard. */
export class ShardMemory {
  readonly ledger: MemoryLedger;
  /** The memory of the process, for `max_memory_bytes`. */
  readonly inUse: MemoryInUse = new MemoryInUse({
    resident: anonymousResidentBytes,
    live: [() => this.brokerBytes, allocatedBytes],
  });
  readonly #budget: ShardBudget;
  readonly #shard: MeasuredShard;

  /** @param shard not read before the first sample */
  constructor(budget: ShardBudget, shard: MeasuredShard) {
    this.#budget = budget;
    this.#shard = shard;
    this.ledger = new MemoryLedger(budget, () => this.#measure());
  }

  /** The heap of this shard's sessions and subscriptions. */
  get stateBytes(): number {
    return this.#shard.sessions.heapBytes + this.#shard.router.heapBytes;
  }

  /** 1 while queued messages exceed the budget, so that the other shards must refuse their publishers; otherwise 0. */
  get overdrawnShards(): number {
    return Number(this.#shard.statistics.queuedBytes > 0 && !this.ledger.hasRoom(MemoryUse.overdraft));
  }

  /** An estimate of the data of all shards. */
  get brokerBytes(): number {
    const { queuedBytes, otherShards: others } = this.#shard.statistics;
    const queued = (queuedBytes + others.queuedBytes) * (1 - 1 / this.#budget.shards);
    const ofClients = others.stateBytes + others.willBytes + others.connections * heapCost.connection;
    return this.ledger.sample().totalBytes + queued + ofClients;
  }

  #measure(): MemorySample {
    const { statistics, sessions, retained, context } = this.#shard;
    const { connections, delayedMessages, otherShards: others } = statistics;
    const heapBytes = this.stateBytes + connections * heapCost.connection + delayedMessages * heapCost.message;
    // One shard may hold all that a broker-wide limit allows, so the shards of a process divide these buffers.
    const ofOthers = Math.min(this.#budget.otherShardsBytesMax, others.queuedBytes + others.pendingConnectBytes);
    const shared = statistics.queuedBytes + statistics.pendingConnectBytes + ofOthers;
    return {
      heapBytes,
      totalBytes: heapBytes + statistics.delayedBytes + context.reserve.lentBytes + shared / this.#budget.shards,
      clients: connections,
      fleetBytes:
        this.#budget.fitsOneShard && others.stateBytes > 0
          ? this.stateBytes + others.stateBytes + retained.heapBytes
          : 0,
      broadcastBytes: sessions.size * (heapCost.queue + heapCost.outbox + heapCost.message),
    };
  }

  /** Returns true if there is room for a connection, or for the session and the ordinary requests of a connection. */
  admitsClient(): boolean {
    const { heapBytes, totalBytes } = this.#budget;
    const reserved = (Math.min(heapBytes, totalBytes) * connectionsPart) / heapCost.connection;
    return this.#shard.statistics.connections < reserved || this.ledger.admits(MemoryUse.client);
  }

  /** Returns true if there is room for a session with this Session Expiry Interval, in place of `old`. */
  admitsSession(expirySeconds: number, old: Session | null): boolean {
    if (expirySeconds === 0 || old?.outlivesConnection === true) return true;
    // A device should not get a session that has no room for its subscriptions.
    return this.ledger.admits(MemoryUse.state, this.#budget.heapBytes / 1000, this.#budget.totalBytes / 1000);
  }

  /** @param filterBytes the size of the session's filters, including the new filter */
  admitsSubscription({ outlivesConnection, subscriptions }: Session, filterBytes: number): boolean {
    const isOrdinary = subscriptions.size < ordinaryClient.subscriptions && filterBytes <= ordinaryClient.filterBytes;
    const isBackend = subscriptions.size < backend.subscriptions && filterBytes <= backend.filterBytes;
    if (outlivesConnection || !isBackend) return this.ledger.admits(MemoryUse.state);
    return isOrdinary ? this.admitsClient() : this.ledger.admits(MemoryUse.window);
  }

  /** Returns true if there is room for a will that replaces the will of `old`. */
  admitsWill(will: ArmedWill, old: Session | null): boolean {
    const bytes = willBytesOf(will);
    if (bytes <= willBytesOf(old?.will ?? null)) return true;
    if (bytes > ordinaryClient.willBytes) return this.ledger.admits(MemoryUse.window, heapCost.message, bytes);
    // A delayed will outlives its connection.
    return will.delaySeconds === 0 || this.ledger.admits(MemoryUse.client);
  }
}
