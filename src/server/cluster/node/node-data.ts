import { unpredictableRandom, type Lease } from "../../../foundation/base/mod.ts";
import type { OwnRecordsOptions } from "../log/own-records.ts";
import { type ClusterState, type Membership, replicasIn } from "./membership.ts";
import type { Protocol } from "../lifecycle/protocol.ts";
import type { NodeLog } from "../log/node-log.ts";
import { slotsMax } from "./slot-homes.ts";
import type { Relay } from "../peer/relay.ts";
import { ReplicaService } from "../stateless/replica-service.ts";
import { ReplicatedWriter } from "../log/replicated-writer.ts";
import { StatelessStore } from "../stateless/stateless-store.ts";
import type { Config } from "../../../foundation/config/mod.ts";
import {
  CorruptSnapshot,
  holdsStore,
  isDamage,
  isFailing,
  loadStoreServer,
  openReplica,
  type StoreEntries,
  type StoreServer,
  StoreWriter,
  verifiedEntries,
} from "../../../storage/store/mod.ts";
import { catchUp } from "../log/catch-up.ts";
import { repairReplica } from "../log/repair-replica.ts";
import type { ReplicaHealth } from "./replica-health.ts";
import type { Joining } from "./unready-reason.ts";
import { timeouts } from "../../../mqtt/mesh/mod.ts";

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

/** A joining storage node. */
export type StorageOptions = Joining & { readonly config: Config; readonly health: ReplicaHealth };

type Opening = StorageOptions & StorageParts & { readonly folder: string; readonly onDamage: (error: Error) => void };

type StorageParts = IncarnationParts & { readonly state: ClusterState; readonly meet: (state: ClusterState) => void };

/**
 * Opens the local database. First copies a snapshot from a peer if the database is corrupt, or if the log is not enough
 * to catch up. Corruption that is found later ends the incarnation.
 * @throws AkasaError `config_invalid`, `store_too_old`, `store_damaged` and others
 */
export async function storageData(joining: StorageOptions, parts: StorageParts): Promise<StorageData> {
  const { config, health } = joining;
  const Server = await loadStoreServer();
  const folder = config.data_dir;
  let isOpen = false;
  const onDamage = (error: Error): void => {
    health.found(error);
    if (isOpen) parts.onGone("the store is corrupt");
  };
  const copying = { ...joining, ...parts, folder, onDamage, random: unpredictableRandom() };
  for (;;) {
    if (health.state !== "intact") await repairReplica(copying);
    try {
      const writer = await openWriter(copying);
      isOpen = health.state === "intact";
      if (isOpen) return serve(new Server(writer, slotsMax, parts.lease, parts.slots), writer, copying);
      await writer.close();
    } catch (error) {
      if (!isDamage(error) || !holdsStore(folder)) throw error;
      health.found(error);
    }
  }
}

function recordOptions({ clock, logger }: Joining, parts: IncarnationParts): OwnRecordsOptions {
  const { log, membership, relay, protocol, onGone } = parts;
  const onFenced = (): void => onGone("log append was fenced");
  return { log, run: membership.run, frames: relay, protocol, clock, logger, onFenced };
}

async function openWriter(options: Opening): Promise<ReplicatedWriter> {
  const { config, folder, clock, logger, log, state, onDamage } = options;
  const database = await openReplica(folder, { logger, onDamage, shutdownSeconds: config.shutdown_timeout_seconds });
  await catchUp({ ...options, database }).catch(async (error: unknown) => {
    await database.close();
    throw error;
  });
  const replica = new StoreWriter(database, { storeBytesMax: config.max_store_bytes }, { pace: clock, logger });
  const common = recordOptions(options, options);
  const isExternal = (config.cluster?.etcd.length ?? 0) > 0;
  return ReplicatedWriter.open({ ...common, log, logId: state.log, replica, isExternal }, folder);
}

/** Yields a snapshot, and fails instead of yielding a corrupt value, so that this node repairs its store. */
async function* verifiedSnapshot(
  writer: ReplicatedWriter,
  onDamage: (error: Error) => void,
): AsyncGenerator<StoreEntries> {
  try {
    for await (const page of writer.local.copy()) yield verifiedEntries(page, "reject");
  } catch (error) {
    if (error instanceof CorruptSnapshot) onDamage(error);
    throw error;
  }
}

function serve(store: StoreServer, writer: ReplicatedWriter, { relay, health, onDamage }: Opening): StorageData {
  writer.given = () => store.lastNumbers;
  const service = new ReplicaService({
    server: store,
    writer,
    // A stateless node repeats an unanswered read on another node, but would take a failed read for a loss.
    send: (to, message) => (health.state === "intact" ? relay.fromReplica(to, message) : undefined),
  });
  relay.onCopy = () => verifiedSnapshot(writer, onDamage);
  relay.onToReplica = (from, message) => service.take(from, message);
  return {
    kind: "storing",
    store,
    writer,
    get canHostOthers() {
      return !isFailing(writer.state) && health.state === "intact";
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
export function statelessData(joining: Joining, parts: IncarnationParts): StatelessData {
  const { relay, lease, slots, onGone } = parts;
  const store = new StatelessStore({
    ...recordOptions(joining, parts),
    index: joining.index,
    lease,
    slots,
    send: (to, message) => relay.toReplica(to, message),
    onInterrupted: () => onGone("the storage node failed while sessions were being restored from it"),
  });
  relay.onFromReplica = (message) => store.take(message);
  const meet = (state: ClusterState): void => {
    const [connected, silent] = [relay.connected, relay.silent(timeouts.response)];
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
