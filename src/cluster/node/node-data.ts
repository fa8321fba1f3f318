import { unpredictableRandom, type Lease } from "../../base/mod.ts";
import { type ClusterState, type Membership, replicasIn } from "./membership.ts";
import type { Protocol } from "../lifecycle/protocol.ts";
import type { NodeLog } from "../log/node-log.ts";
import { slotsMax } from "./slot-homes.ts";
import type { Relay } from "../peer/relay.ts";
import { ReplicaService } from "../stateless/replica-service.ts";
import { ReplicatedWriter } from "../log/replicated-writer.ts";
import { StatelessStore } from "../stateless/stateless-store.ts";
import type { Config } from "../../config/mod.ts";
import { damagedStore, DiskStore, loadStoreServer, type StoreServer, StoreWriter } from "../../store/mod.ts";
import { catchUp } from "../log/catch-up.ts";
import type { Joining } from "./unready-reason.ts";

/** Members common to both kinds of {@link NodeData}. */
interface CommonData {
  /** True while this node can take over the sessions of other nodes. */
  readonly canHostOthers: boolean;
  /** True while writes to the local disk fail. */
  readonly diskFails: boolean;
  /** Updates the set of running nodes. */
  meet(state: ClusterState): void;
  /** Call when a slot's shard has ended. Resolves when none of its events can reach the log any more. */
  forget(shardIndex: number): Promise<void>;
  /** Closes the store without waiting for pending writes. */
  cut(): Promise<void>;
}

/** The store of a storage node, which applies the log to a local database. */
export interface StorageData extends CommonData {
  readonly kind: "storing";
  readonly store: StoreServer;
  readonly writer: ReplicatedWriter;
}

/** The store of a stateless node. */
export interface StatelessData extends CommonData {
  readonly kind: "serving";
  readonly store: StatelessStore;
}

/** Gives the shards of one incarnation access to the cluster's data. */
export type NodeData = StorageData | StatelessData;

/** The parts of an incarnation that its store depends on. */
export interface IncarnationParts {
  readonly membership: Membership;
  readonly relay: Relay;
  readonly log: NodeLog;
  readonly lease: Lease;
  readonly protocol: Protocol;
  /** Upper bound (exclusive) of the slots that have ever had a shard. */
  readonly slots: () => number;
  /** Ends the incarnation. `sign` describes the cause. */
  readonly onGone: (sign: string) => void;
}

/** A stateless node switches to another storage node if the current one is silent for this long. */
const replicaMilliseconds = 1000;

const fenced = "log append was fenced";

/**
 * Opens the local database, and first copies a snapshot from a peer if the log is not enough to catch up.
 * @throws AkasaError `config_invalid`, `store_too_old`, `store_damaged` and others
 */
export async function storageData(
  joining: Joining & { readonly config: Config },
  parts: IncarnationParts & { readonly state: ClusterState; readonly meet: (state: ClusterState) => void },
): Promise<StorageData> {
  const { config, clock, logger } = joining;
  const { membership, relay, log, lease, slots, onGone, state, meet } = parts;
  const Server = await loadStoreServer();
  const folder = config.data_dir;
  let corruptRuns = 0;
  const database = await DiskStore.open(folder, { logger, onCorrupt: () => corruptRuns++ });
  await catchUp({ ...joining, folder, database, log, relay, membership, meet, random: unpredictableRandom() }).catch(
    async (error: unknown) => {
      await database.close();
      throw error;
    },
  );
  const replica = new StoreWriter(database, { storeBytesMax: config.max_store_bytes }, { pace: clock, logger });
  const common = { log, logId: state.log, replica, run: membership.run, frames: relay, clock, logger };
  const writer = await ReplicatedWriter.open(
    { ...common, protocol: parts.protocol, onFenced: () => onGone(fenced) },
    folder,
  );
  if (corruptRuns > 0) {
    // A standalone broker skips corrupt messages, but the other replicas still have them.
    await writer.close();
    throw damagedStore(folder, "it has corrupt messages");
  }
  const store = new Server(writer, slotsMax, lease, slots);
  writer.given = () => store.lastNumbers;
  const service = new ReplicaService({ server: store, writer, send: (to, message) => relay.fromReplica(to, message) });
  relay.onCopy = () => replica.copy();
  relay.onToReplica = (from, message) => service.take(from, message);
  return {
    kind: "storing",
    store,
    writer,
    get canHostOthers() {
      return !writer.failing;
    },
    get diskFails() {
      return writer.storeFails;
    },
    meet: ({ nodes }) => service.keep(Array.from(nodes, ([index, { run }]) => ({ index, run }))),
    forget: (shardIndex) => {
      store.forget(shardIndex);
      return writer.appended();
    },
    cut: () => {
      service.keep([]);
      return writer.close();
    },
  };
}

/** Creates the store of a stateless node, which has no database and reads from storage nodes. */
export function statelessData({ index, clock, logger }: Joining, parts: IncarnationParts): StatelessData {
  const { membership, relay, log, lease, slots, onGone } = parts;
  const store = new StatelessStore({
    index,
    run: membership.run,
    log,
    lease,
    slots,
    frames: relay,
    protocol: parts.protocol,
    clock,
    logger,
    send: (to, message) => relay.toReplica(to, message),
    onFenced: () => onGone(fenced),
    onInterrupted: () => onGone("the storage node failed while sessions were being restored from it"),
  });
  relay.onFromReplica = (message) => store.take(message);
  const meet = (state: ClusterState): void => {
    const [connected, silent] = [relay.connected, relay.silent(replicaMilliseconds)];
    store.choose(
      replicasIn(state).map(([node, { run, storeFails }]) => {
        return {
          index: node,
          run,
          isHealthy: storeFails !== true && connected.includes(node) && !silent.includes(node),
        };
      }),
    );
  };
  const cut = (): Promise<void> => Promise.resolve(store.cut());
  return {
    kind: "serving",
    store,
    canHostOthers: false,
    diskFails: false,
    meet,
    forget: (slot) => store.forget(slot),
    cut,
  };
}
