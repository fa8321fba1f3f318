import type { Lease } from "../../base/mod.ts";
import type { FromStore, JournalStatistics, SharedStore, StorePort, ToStore } from "../../store/mod.ts";
import { OwnRecords, type OwnRecordsOptions } from "../log/own-records.ts";
import type { FromReplica, IncarnationRef, Reading, ToReplica } from "./replica-message.ts";

/** A running storage node. */
export interface Replica extends IncarnationRef {
  /** False while the node is unreachable or its disk is failing, in which case other replicas are preferred. */
  readonly isHealthy: boolean;
}

/** Options of a {@link StatelessStore}. */
export interface StatelessStoreOptions extends OwnRecordsOptions {
  /** This node's index, which is also its slot. */
  readonly index: number;
  readonly lease: Lease;
  /** Upper bound (exclusive) of the slots that have ever had a shard. */
  readonly slots: () => number;
  readonly send: (to: IncarnationRef, message: ToReplica) => void;
  /** Called if the replica is lost in the middle of a restore, which cannot be resumed elsewhere. */
  readonly onInterrupted: () => void;
}

/** The node's only shard. */
interface Client {
  readonly port: StorePort<FromStore, ToStore>;
  /** Pending requests, which are resent after a switch to another replica; see {@link requestIdOf}. */
  readonly requests: Map<number, Reading>;
  /** True from the restore request until its last response. */
  isRestoring: boolean;
}

/** The current read session on a replica. */
interface Visit {
  readonly at: IncarnationRef;
  readonly number: number;
  /** True once the replica accepts requests. */
  isOpen: boolean;
  /** Bytes appended when the pending catch-up request was sent; null if none is pending. */
  askedAt: number | null;
  /** Bytes of this node's records that the replica is known to have applied. */
  applied: number;
  state: Extract<FromStore, { kind: "state" }>;
}

/**
 * Limit on the bytes that this node may append beyond what its replica has applied. Without it, many stateless nodes
 * could write faster than a storage node can apply, and would delay the clients of the storage nodes.
 */
export const aheadBytesMax: number = 128 * 1024;

/** Lag at which the replica is asked for its progress. */
const askBytes = aheadBytesMax / 4;

/** IDs for requests that carry none. */
const RequestId = { restore: 0, forwardedMessages: -1, retainedChanges: -2 } as const;

const working = { kind: "state", failing: false, refuses: false, outOfRoom: false, storeBytes: 0 } as const;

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
  #client: Client | null = null;
  /** The first write is in flight. A second write comes from the successor of a crashed shard. */
  readonly #writes: { readonly client: Client; readonly events: Buffer }[] = [];
  /** Callers that wait until all writes are committed or the quorum is lost. */
  readonly #afterWrites: (() => void)[] = [];
  #replica: IncarnationRef | null = null;
  #visit: Visit | null = null;
  #visits = 0;
  #closed = false;

  constructor(options: StatelessStoreOptions) {
    this.#options = options;
    this.lease = options.lease;
    this.#records = new OwnRecords(options, { answered: () => this.#commit(), state: () => this.#reportState() });
  }

  /** The storage node that serves reads; null if none is available. */
  get replica(): IncarnationRef | null {
    return this.#replica;
  }

  /** Updates the available storage nodes, and switches to another one if necessary. */
  choose(replicas: readonly Replica[]): void {
    const own = replicas.find(({ run }) => run === this.#replica?.run);
    const well = replicas.filter(({ isHealthy }) => isHealthy);
    if (own !== undefined && (own.isHealthy || well.length === 0 || this.#client?.isRestoring === true)) return;
    const best = well.length > 0 ? well : replicas;
    // Choose by node index, to spread stateless nodes over the replicas.
    const next = best[this.#options.index % best.length] ?? null;
    if (next === null && this.#replica === null) return;
    this.#replica = next;
    this.#restartVisit();
  }

  attach(_shardIndex: number, port: StorePort<FromStore, ToStore>): void {
    const client: Client = { port, requests: new Map(), isRestoring: false };
    this.#client = client;
    port.onMessage = (message) => this.#receive(client, message);
    this.#restartVisit();
  }

  detach(): void {
    this.#client?.port.close();
    this.#client = null;
    this.#restartVisit();
  }

  /** Call when the shard has ended. Drops queued writes, and resolves when the write in flight has finished. */
  forget(): Promise<void> {
    this.#writes.splice(1);
    return this.#records.appended();
  }

  /** Handles a message from the replica. */
  take(message: FromReplica): void {
    const [visit, client] = [this.#visit, this.#client];
    if (visit?.number !== message.visit || client === null) return;
    if (message.kind === "current") return this.#caughtUp(visit, client);
    // Messages that a shard sent over the mesh must arrive before those that it forwarded through the store later.
    const late = message.heads.flatMap(([node, head]) => this.#options.frames.arrived(node, head) ?? []);
    if (late.length === 0) return this.#answer(visit, client, message.message);
    void Promise.all(late).then(() => {
      if (this.#visit === visit) this.#answer(visit, client, message.message);
    });
  }

  /** Waits for pending writes, then closes the log. */
  async close(): Promise<void> {
    await this.#written();
    this.cut();
  }

  /** Closes the log immediately. */
  cut(): void {
    this.#closed = true;
    this.#records.close();
    this.#reportState();
  }

  #receive(client: Client, message: ToStore): void {
    switch (message.kind) {
      case "write": {
        const { buffer, byteOffset, length } = message.events;
        this.#writes.push({ client, events: Buffer.from(buffer, byteOffset, length) });
        if (this.#writes.length === 1) this.#writeNext();
        return;
      }
      case "restore":
        return void this.#restore(client);
      case "took":
        return this.#ask(client, message);
      case "queue":
        client.requests.set(message.id, message);
        return this.#ask(client, message);
      case "owner":
        // Not resent after a switch to another replica: the shard repeats its lookups.
        return this.#lookUp(client, message);
      case "forwardedMessages":
        client.requests.set(RequestId.forwardedMessages, message);
        return this.#ask(client, message);
      case "retainedChanges":
        // This request never completes: each new visit has to start the feed again.
        client.requests.set(RequestId.retainedChanges, message);
        return this.#ask(client, message);
      case "close":
        client.port.send({ kind: "closed" });
        if (this.#client === client) this.detach();
    }
  }

  async #restore(client: Client): Promise<void> {
    // The restored state must include the predecessor's last writes.
    while (this.#writes.length > 0 && !this.#closed) await new Promise<void>((go) => void this.#afterWrites.push(go));
    client.requests.set(RequestId.restore, { kind: "restore" });
    this.#ask(client, { kind: "restore" });
  }

  #lookUp(client: Client, message: Extract<Reading, { kind: "owner" }>): void {
    if (this.#visit?.isOpen === true) this.#ask(client, message);
    else client.port.send({ kind: "owner", id: message.id, owner: "unknown" });
  }

  #ask(client: Client, message: Reading): void {
    const visit = this.#visit;
    if (visit?.isOpen !== true || this.#client !== client) return;
    if (message.kind === "restore") client.isRestoring = true;
    this.#options.send(visit.at, { kind: "read", visit: visit.number, message });
  }

  #answer(visit: Visit, client: Client, message: FromStore): void {
    if (message.kind === "state") {
      visit.state = message;
      this.statistics.storeBytes = message.storeBytes;
      this.#reportState();
      return this.#commit();
    }
    // A failure without a code is not a data error; usually the replica is stopping. Retry in a new visit.
    if (message.kind === "failed" && message.code === null) return this.#restartVisit();
    const request = requestIdOf(message);
    if (request !== null) client.requests.delete(request);
    if (request === RequestId.restore) client.isRestoring = false;
    if (message.kind !== "restored") return client.port.send(message);
    // The replica may not know this node's slot yet.
    client.port.send({ ...message, indexCount: Math.max(message.indexCount, this.#options.slots()) });
  }

  #restartVisit(): void {
    const { send, onInterrupted } = this.#options;
    if (this.#visit !== null) send(this.#visit.at, { kind: "end", visit: this.#visit.number });
    this.#visit = null;
    const at = this.#replica;
    if (this.#client?.isRestoring === true) return onInterrupted();
    if (at !== null && this.#client !== null) {
      const { committedBytes } = this.statistics;
      const number = ++this.#visits;
      this.#visit = { at, number, isOpen: false, askedAt: committedBytes, applied: committedBytes, state: working };
      send(at, { kind: "begin", visit: number });
    }
    this.#reportState();
    this.#commit();
  }

  #caughtUp(visit: Visit, client: Client): void {
    visit.applied = visit.askedAt ?? visit.applied;
    visit.askedAt = null;
    if (!visit.isOpen) {
      visit.isOpen = true;
      for (const request of client.requests.values()) this.#ask(client, request);
    }
    this.#requestProgress(visit);
    this.#commit();
  }

  #requestProgress(visit: Visit): void {
    const { committedBytes } = this.statistics;
    if (visit.askedAt !== null || committedBytes - visit.applied < askBytes) return;
    visit.askedAt = committedBytes;
    this.#options.send(visit.at, { kind: "catchUp", visit: visit.number });
  }

  #writeNext(): void {
    const [next] = this.#writes;
    if (next !== undefined) return this.#records.append([{ shardIndex: this.#options.index, events: next.events }]);
    for (const go of this.#afterWrites.splice(0)) go();
  }

  #commit(): void {
    const [visit, write] = [this.#visit, this.#writes[0]];
    if (!this.#records.isLogged || write === undefined) return;
    // Do not wait for a failing replica: handoffs between other nodes depend on this node's records.
    const isAhead = visit?.state.failing === false && this.statistics.committedBytes - visit.applied > aheadBytesMax;
    if (isAhead) return;
    this.#writes.shift();
    this.#records.committed();
    this.statistics.commits++;
    this.statistics.committedBytes += write.events.length;
    write.client.port.send({ kind: "written" });
    if (visit !== null) this.#requestProgress(visit);
    this.#writeNext();
  }

  async #written(): Promise<void> {
    while (this.#writes.length > 0 && !this.#closed && !this.#records.isQuorumLost) {
      await new Promise<void>((go) => void this.#afterWrites.push(go));
    }
  }

  #reportState(): void {
    const state = this.#visit?.state ?? working;
    const isQuorumLost = this.#closed || this.#records.isQuorumLost || this.#replica === null;
    this.#client?.port.send({
      ...state,
      failing: isQuorumLost || state.failing,
      refuses: isQuorumLost || state.refuses,
    });
    for (const go of this.#afterWrites.splice(0)) go();
  }
}

/** Returns the ID of the request that a message completes, or null. */
function requestIdOf(message: FromStore): number | null {
  switch (message.kind) {
    case "restored":
      return RequestId.restore;
    case "forwardedMessages":
      return RequestId.forwardedMessages;
    case "queue":
    case "failed":
      return message.id;
    default:
      return null;
  }
}
