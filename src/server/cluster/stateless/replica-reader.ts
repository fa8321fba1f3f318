import type { FromStore, StorePort, ToStore } from "../../../storage/store/mod.ts";
import { decodeState, type StateReport } from "./state-flags.ts";
import type { FromReplica, IncarnationRef, Reading, ReplicaResponse } from "./replica-message.ts";
import type { StatelessStoreOptions } from "./stateless-store.ts";

/** The state of a replica that has not reported a problem. */
export const working: StateReport = { kind: "state", state: "open", storeBytes: 0 };

/** What the readers of one stateless node have in common. */
export interface ReaderContext extends Pick<StatelessStoreOptions, "frames" | "send" | "slots" | "onInterrupted"> {
  /** Returns a visit number that is unique within the incarnation. */
  readonly nextVisit: () => number;
  /** Returns the bytes that the node has committed so far. */
  readonly committedBytes: () => number;
  /** Called when the visit has been replaced, or the replica has reported its state. */
  readonly onState: (reader: ReplicaReader) => void;
  /** Called when the replica has reported its progress. */
  readonly onProgress: () => void;
}

/** A read session on a replica. */
export interface Visit {
  readonly at: IncarnationRef;
  readonly number: number;
  /** True once the replica accepts requests. */
  isOpen: boolean;
  /** Bytes committed when the pending catch-up request was sent; null if none is pending. */
  askedAt: number | null;
  /** Bytes of this node's records that the replica is known to have applied. */
  applied: number;
  report: StateReport;
}

/** IDs for requests that carry none. `retainedChanges` never completes: each new visit starts the feed again. */
const RequestId = { restore: 0, forwardedMessages: -1, retainedChanges: -2 } as const;

/** Serves the reads of one shard of a stateless node from a storage node. */
export class ReplicaReader {
  readonly slot: number;
  readonly port: StorePort<FromStore, ToStore>;
  /** True from the restore request until its last response. */
  isRestoring = false;
  /** Null while there is no replica. */
  visit: Visit | null = null;
  readonly #context: ReaderContext;
  /** Pending requests, which are resent after a switch to another replica; see {@link requestIdOf}. */
  readonly #requests = new Map<number, Reading>();

  constructor(slot: number, port: StorePort<FromStore, ToStore>, context: ReaderContext) {
    this.slot = slot;
    this.port = port;
    this.#context = context;
  }

  /** Sends a request of the shard, or keeps it until a replica is available. */
  read(message: Reading): void {
    // A lookup is not kept, because the shard repeats its lookups.
    if (message.kind === "owner" && this.visit?.isOpen !== true) {
      this.port.send({ kind: "owner", id: message.id, owner: "unknown" });
    } else if (message.kind !== "took" && message.kind !== "owner")
      this.#requests.set("id" in message ? message.id : RequestId[message.kind], message);
    this.#send(message);
  }

  /** Ends the current visit, and begins a visit on `replica` unless it is null. */
  moveTo(replica: IncarnationRef | null): void {
    const { send, nextVisit, committedBytes, onInterrupted, onState } = this.#context;
    this.end();
    if (this.isRestoring) return onInterrupted();
    if (replica !== null) {
      const bytes = committedBytes();
      this.visit = { at: replica, number: nextVisit(), isOpen: false, askedAt: bytes, applied: bytes, report: working };
      send(replica, { kind: "begin", visit: this.visit.number, slot: this.slot });
    }
    onState(this);
  }

  /** Ends the current visit. */
  end(): void {
    if (this.visit !== null) this.#context.send(this.visit.at, { kind: "end", visit: this.visit.number });
    this.visit = null;
  }

  /** Handles a message from the replica, unless it belongs to another visit. */
  take(message: FromReplica): void {
    const { visit } = this;
    if (visit?.number !== message.visit) return;
    if (message.kind === "current") return this.#caughtUp(visit);
    // Messages that a shard sent over the mesh must arrive before those that it forwarded through the store later.
    const late = message.heads.flatMap(([node, head]) => this.#context.frames.arrived(node, head) ?? []);
    if (late.length === 0) return this.#answer(visit, message.message);
    void Promise.all(late).then(() => {
      if (this.visit === visit) this.#answer(visit, message.message);
    });
  }

  #send(message: Reading): void {
    const { visit } = this;
    if (visit?.isOpen !== true) return;
    if (message.kind === "restore") this.isRestoring = true;
    this.#context.send(visit.at, { kind: "read", visit: visit.number, message });
  }

  #answer(visit: Visit, message: ReplicaResponse): void {
    if (message.kind === "state") {
      visit.report = decodeState(message);
      return this.#context.onState(this);
    }
    // A failure without a code is not a data error; usually the replica is stopping. Retry in a new visit.
    if (message.kind === "failed" && message.code === null) return this.moveTo(visit.at);
    const request = requestIdOf(message);
    if (request !== null) this.#requests.delete(request);
    if (request === RequestId.restore) this.isRestoring = false;
    if (message.kind !== "restored") return this.port.send(message);
    // The replica may not know this node's slots yet.
    this.port.send({ ...message, indexCount: Math.max(message.indexCount, this.#context.slots()) });
  }

  #caughtUp(visit: Visit): void {
    visit.applied = visit.askedAt ?? visit.applied;
    visit.askedAt = null;
    if (!visit.isOpen) {
      visit.isOpen = true;
      for (const request of this.#requests.values()) this.#send(request);
    }
    this.#context.onProgress();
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
    case "streams":
    case "freeBodies":
    case "failed":
      return message.id;
    default:
      return null;
  }
}
