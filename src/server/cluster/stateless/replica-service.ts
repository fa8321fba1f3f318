import type { FromStore, StorePort, StoreServer, ToStore } from "../../../storage/store/mod.ts";
import type { FromReplica, IncarnationRef, ToReplica } from "./replica-message.ts";
import type { ReplicatedWriter } from "../log/replicated-writer.ts";
import { encodeState } from "./state-flags.ts";

/** Options of a {@link ReplicaService}. */
export interface ReplicaServiceOptions {
  readonly server: Pick<StoreServer, "attachReader">;
  readonly writer: Pick<ReplicatedWriter, "current" | "heads">;
  /** Sends a message to a node, unless that incarnation has ended. */
  readonly send: (to: IncarnationRef, message: FromReplica) => void;
}

/** The read session of one shard of a stateless node. */
interface Visit {
  readonly from: IncarnationRef;
  readonly number: number;
  readonly port: StorePort<FromStore, ToStore>;
  /** Detaches the node's shard from the store. */
  detach: () => void;
}

/** Serves reads from the local database to stateless nodes, as if their shards were local. */
export class ReplicaService {
  readonly #options: ReplicaServiceOptions;
  /** By {@link keyOf}. */
  readonly #visits = new Map<string, Visit>();

  constructor(options: ReplicaServiceOptions) {
    this.#options = options;
  }

  /** Handles a message from a stateless node. */
  take(from: IncarnationRef, message: ToReplica): void {
    if (message.kind === "begin") return void this.#begin(from, message.visit, message.slot);
    const visit = this.#visits.get(keyOf(from, message.visit));
    if (visit === undefined) return;
    switch (message.kind) {
      case "catchUp":
        return void this.#catchUp(visit).then((isOn) => isOn && this.#sendCurrent(visit));
      case "read":
        return visit.port.onMessage(message.message);
      case "end":
        return this.#end(visit);
    }
  }

  /**
   * Ends the visits of nodes that are no longer running. An abandoned read would keep old database files from being
   * deleted.
   */
  keep(running: readonly IncarnationRef[]): void {
    for (const visit of this.#visits.values()) {
      if (!running.some(({ run }) => run === visit.from.run)) this.#end(visit);
    }
  }

  async #begin(from: IncarnationRef, number: number, slot: number): Promise<void> {
    const { server, writer, send } = this.#options;
    const port: Visit["port"] = {
      send: (message) => {
        const heads = message.kind === "forwardedMessages" ? [...writer.heads] : [];
        const response = message.kind === "state" ? encodeState(message) : message;
        send(from, { kind: "answer", visit: number, message: response, heads });
      },
      onMessage: () => {},
      close: () => {},
    };
    const visit: Visit = { from, number, port, detach: () => {} };
    this.#visits.set(keyOf(from, number), visit);
    // Catch up first. A lagging replica would redeliver messages that the reader already consumed through another node.
    if (!(await this.#catchUp(visit))) return;
    visit.detach = server.attachReader(slot, port, from.run);
    this.#sendCurrent(visit);
  }

  /** Returns false if the visit has ended in the meantime. */
  async #catchUp(visit: Visit): Promise<boolean> {
    try {
      await this.#options.writer.current();
    } catch {
      // This node is stopping. The reader will notice and switch to another node.
      return false;
    }
    return this.#visits.has(keyOf(visit.from, visit.number));
  }

  #sendCurrent({ from, number }: Visit): void {
    this.#options.send(from, { kind: "current", visit: number });
  }

  #end({ from, number, detach }: Visit): void {
    detach();
    this.#visits.delete(keyOf(from, number));
  }
}

function keyOf({ run }: IncarnationRef, visit: number): string {
  return `${run} ${visit}`;
}
