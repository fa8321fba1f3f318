import type { Lease } from "../../../foundation/base/mod.ts";
import {
  type FromStore,
  isFailing,
  type JournalStatistics,
  type SharedStore,
  type StorePort,
  type ToStore,
  withoutQuorum,
} from "../../../storage/store/mod.ts";
import { OwnRecords, type OwnRecordsOptions } from "../log/own-records.ts";
import type { FromReplica, IncarnationRef, ToReplica } from "./replica-message.ts";
import { type ReaderContext, ReplicaReader, type Visit, working } from "./replica-reader.ts";

/** A running storage node. */
export interface Replica extends IncarnationRef {
  /** False while the node is unreachable or its disk is failing, in which case other replicas are preferred. */
  readonly isHealthy: boolean;
}

/** Options of a {@link StatelessStore}. */
export interface StatelessStoreOptions extends OwnRecordsOptions {
  /** This node's index in the node list. */
  readonly index: number;
  readonly lease: Lease;
  /** Upper bound (exclusive) of the slots that have ever had a shard. */
  readonly slots: () => number;
  readonly send: (to: IncarnationRef, message: ToReplica) => void;
  /** Called if the replica is lost in the middle of a restore, which cannot be resumed elsewhere. */
  readonly onInterrupted: () => void;
}

/** The events of one turn of a shard. */
interface Write {
  readonly reader: ReplicaReader;
  readonly events: Buffer;
}

/**
 * Limit on the bytes that this node may append beyond what its replica has applied. Without it, many stateless nodes
 * could write faster than a storage node can apply, and would delay the clients of the storage nodes.
 */
export const aheadBytesMax: number = 128 * 1024;

/** Lag at which the replica is asked for its progress. */
const askBytes = aheadBytesMax / 4;

/**
 * The store of a stateless node. It appends to the log directly, so it is fenced like any node, and the failure of
 * another node never leaves a write in doubt. It has no database and reads from a storage node. All storage nodes
 * return the same results, so pending reads can fail over to another one.
 */
export class StatelessStore implements SharedStore {
  readonly statistics: JournalStatistics = { commits: 0, committedBytes: 0, failures: 0, storeBytes: 0 };
  readonly lease: Lease;
  readonly #options: StatelessStoreOptions;
  readonly #records: OwnRecords;
  readonly #context: ReaderContext;
  /** The reader of each shard, by slot. */
  readonly #readers = new Map<number, ReplicaReader>();
  /** The writes in the record that is in flight. */
  #writing: readonly Write[] = [];
  /** The writes that arrived meanwhile, which form the next record. */
  #waiting: Write[] = [];
  /** Callers that wait for the next commit or change of state. */
  readonly #afterCommit: (() => void)[] = [];
  #replica: IncarnationRef | null = null;
  #visits = 0;
  #closed = false;

  constructor(options: StatelessStoreOptions) {
    this.#options = options;
    this.lease = options.lease;
    this.#records = new OwnRecords(options, { answered: () => this.#commit(), state: () => this.#reportState() });
    this.#context = {
      ...options,
      nextVisit: () => ++this.#visits,
      committedBytes: () => this.statistics.committedBytes,
      onState: (reader) => {
        this.#reportState([reader]);
        this.#commit();
      },
      onProgress: () => {
        this.#requestProgress();
        this.#commit();
      },
    };
  }

  /** The storage node that serves reads; null if none is available. */
  get replica(): IncarnationRef | null {
    return this.#replica;
  }

  /** Updates the available storage nodes, and switches to another one if necessary. */
  choose(replicas: readonly Replica[]): void {
    const own = replicas.find(({ run }) => run === this.#replica?.run);
    const well = replicas.filter(({ isHealthy }) => isHealthy);
    const isRestoring = [...this.#readers.values()].some((reader) => reader.isRestoring);
    if (own !== undefined && (own.isHealthy || well.length === 0 || isRestoring)) return;
    const best = well.length > 0 ? well : replicas;
    // Choose by node index, to spread stateless nodes over the replicas.
    const next = best[this.#options.index % best.length] ?? null;
    if (next === null && this.#replica === null) return;
    this.#replica = next;
    for (const reader of this.#readers.values()) reader.moveTo(next);
  }

  attach(slot: number, port: StorePort<FromStore, ToStore>): void {
    this.#readers.get(slot)?.end();
    const reader = new ReplicaReader(slot, port, this.#context);
    this.#readers.set(slot, reader);
    port.onMessage = (message) => this.#receive(reader, message);
    reader.moveTo(this.#replica);
  }

  detach(slot: number): void {
    const reader = this.#readers.get(slot);
    this.#readers.delete(slot);
    reader?.port.close();
    reader?.end();
    this.#context.onProgress();
  }

  /** Call when a slot's shard has ended. Drops its queued writes, and resolves when the record in flight is settled. */
  forget(slot: number): Promise<void> {
    this.#waiting = this.#waiting.filter(({ reader }) => reader.slot !== slot);
    return this.#records.appended();
  }

  /** Handles a message from the replica. */
  take(message: FromReplica): void {
    for (const reader of this.#readers.values()) reader.take(message);
  }

  /** Waits for pending writes, then closes the log. */
  async close(): Promise<void> {
    while (this.#writing.length > 0 && !this.#closed && !this.#records.isQuorumLost) await this.#nextCommit();
    this.cut();
  }

  /** Closes the log immediately. */
  cut(): void {
    this.#closed = true;
    this.#records.close();
    this.#reportState();
  }

  #receive(reader: ReplicaReader, message: ToStore): void {
    if (message.kind === "write") {
      const { buffer, byteOffset, length } = message.events;
      this.#waiting.push({ reader, events: Buffer.from(buffer, byteOffset, length) });
      this.#writeNext();
    } else if (message.kind === "restore") {
      void this.#restore(reader);
    } else if (message.kind === "close") {
      reader.port.send({ kind: "closed" });
      if (this.#readers.get(reader.slot) === reader) this.detach(reader.slot);
    } else if (message.kind === "acceptLive" || message.kind === "live" || message.kind === "confirm") {
      throw new Error("a cluster has no live forwarding");
    } else {
      reader.read(message);
    }
  }

  async #restore(reader: ReplicaReader): Promise<void> {
    // The restored state must include the last writes of the slot's previous shard.
    const isPending = (): boolean =>
      [...this.#writing, ...this.#waiting].some((write) => write.reader.slot === reader.slot);
    while (isPending() && !this.#closed) await this.#nextCommit();
    reader.read({ kind: "restore" });
  }

  /** The visit through which the replica reports its progress. All visits are on the same replica. */
  get #mainVisit(): Visit | null {
    for (const { visit } of this.#readers.values()) if (visit !== null) return visit;
    return null;
  }

  #requestProgress(): void {
    const { committedBytes } = this.statistics;
    const visit = this.#mainVisit;
    if (visit === null || visit.askedAt !== null || committedBytes - visit.applied < askBytes) return;
    visit.askedAt = committedBytes;
    this.#options.send(visit.at, { kind: "catchUp", visit: visit.number });
  }

  #writeNext(): void {
    if (this.#writing.length > 0 || this.#waiting.length === 0) return;
    this.#writing = this.#waiting;
    this.#waiting = [];
    this.#records.append(this.#writing.map(({ reader, events }) => ({ shardIndex: reader.slot, events })));
  }

  #commit(): void {
    if (!this.#records.isLogged) return;
    const visit = this.#mainVisit;
    // Do not wait for a failing replica: handoffs between other nodes depend on this node's records.
    const isAhead =
      visit !== null &&
      !isFailing(visit.report.state) &&
      this.statistics.committedBytes - visit.applied > aheadBytesMax;
    if (isAhead) return;
    const written = this.#writing;
    this.#writing = [];
    this.#records.committed();
    this.statistics.commits++;
    for (const { reader, events } of written) {
      this.statistics.committedBytes += events.length;
      reader.port.send({ kind: "written" });
    }
    this.#requestProgress();
    this.#writeNext();
    this.#wakeWaiters();
  }

  #nextCommit(): Promise<void> {
    return new Promise((resolve) => void this.#afterCommit.push(resolve));
  }

  #wakeWaiters(): void {
    for (const resolve of this.#afterCommit.splice(0)) resolve();
  }

  #reportState(readers: Iterable<ReplicaReader> = this.#readers.values()): void {
    const isQuorumLost = this.#closed || this.#records.isQuorumLost || this.#replica === null;
    for (const { port, visit } of readers) {
      const report = visit?.report ?? working;
      if (report !== working) this.statistics.storeBytes = report.storeBytes;
      port.send(isQuorumLost ? { ...report, state: withoutQuorum(report.state) } : report);
    }
    this.#wakeWaiters();
  }
}
