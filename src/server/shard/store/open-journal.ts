import type { MessagePort } from "node:worker_threads";
import { type Clock, errorDetail, type Logger, systemClock, Lease } from "../../../foundation/base/mod.ts";
import { type Config, durabilityLevels } from "../../../foundation/config/mod.ts";
import {
  type FlushPolicy,
  type FromStore,
  type Journal,
  damagedStore,
  DiskStore,
  localFlushPolicy,
  LocalJournal,
  MemoryJournal,
  loadSharedJournal,
  loadStoreServer,
  skipFlowNumbersIfCopied,
  type StoreServer,
  StoreWriter,
  ThreadPort,
  type ToStore,
} from "../../../storage/store/mod.ts";
import { SelfRepair } from "./self-repair.ts";
import { storeWaitingBytesMax } from "../settings/settings.ts";

/** Returns the flush policy of the configured durability level, or null if this broker has no store of its own. */
function flushPolicyOf(config: Config): FlushPolicy | null {
  const levels = durabilityLevels(config);
  if (levels.includes("local")) return localFlushPolicy;
  if (!levels.includes("interval")) return null;
  return {
    fsyncsAcknowledged: false,
    intervalMilliseconds: config.flush_interval_seconds * 1000,
    // Write early rather than pause the publishers, or let them exceed the size limit unnoticed.
    bufferedBytesMax: Math.min(storeWaitingBytesMax() / 2, config.max_store_bytes / 8),
  };
}

/** Returns true if {@link openJournal} keeps acknowledged events in memory. */
export function buffersEvents(config: Config): boolean {
  return (flushPolicyOf(config)?.bufferedBytesMax ?? 0) > 0;
}

async function openStore({ data_dir, shutdown_timeout_seconds }: Config, logger: Logger): Promise<DiskStore> {
  const policy = new SelfRepair(data_dir, logger);
  const store = await DiskStore.open(data_dir, {
    logger,
    policy,
    acceptHole: (hole, checkpoint) => policy.acceptHole(hole, checkpoint),
    shutdownSeconds: shutdown_timeout_seconds,
    // A torn write is not corruption: it was never acknowledged.
    onInterrupted: (write) => {
      if (write.lostBytes === undefined) logger.warn("store ignored an incomplete last write", { ...write });
      else logger.error("store lost acknowledged data: its commit log is truncated or corrupt", { ...write });
    },
  });
  await skipFlowNumbersIfCopied(store).catch(() => {
    // The restore reports corruption, and the first commit a failing disk. The next start checks again.
  });
  try {
    for (const { name } of await store.repairCatalog())
      logger.error("store repair lost the name and settings of a stream or queue", { newName: name });
  } catch (error) {
    await store.close();
    throw damagedStore(data_dir, errorDetail(error), error);
  }
  return store;
}

/**
 * Opens the configured journal.
 * @throws AkasaError the data directory is locked, damaged, too new or not writable
 */
export async function openJournal(
  config: Config,
  services: { readonly clock: Clock; readonly logger: Logger },
): Promise<Journal> {
  const flushPolicy = flushPolicyOf(config);
  if (flushPolicy === null) return new MemoryJournal();
  const store = await openStore(config, services.logger);
  // Disk waits use the system clock, which keeps running when a test has stopped the broker's clock.
  return new LocalJournal(
    store,
    { storeBytesMax: config.max_store_bytes },
    { ...services, pace: systemClock, flushPolicy },
  );
}

/**
 * Opens the store that several shards share. Returns null if no topic is durable.
 * @throws AkasaError as {@link openJournal}
 */
export async function openSharedStore(config: Config, shardCount: number, logger: Logger): Promise<StoreServer | null> {
  if (flushPolicyOf(config) === null) return null;
  const Server = await loadStoreServer();
  const store = await openStore(config, logger);
  const writer = new StoreWriter(store, { storeBytesMax: config.max_store_bytes }, { pace: systemClock, logger });
  return new Server(writer, shardCount);
}

/** The connection from a shard's thread to the store's thread. */
export interface StoreConnection {
  readonly port: MessagePort;
  /** The shard's index among the shards that share the store. */
  readonly shardIndex: number;
  /** The shared memory of the node's {@link Lease}; null if there is no lease. */
  readonly lease: SharedArrayBuffer | null;
}

/** The journal of a shard that shares a store. */
export async function sharedJournal(
  { port, shardIndex, lease: memory }: StoreConnection,
  config: Config,
  clock: Clock,
): Promise<Journal> {
  const lease = memory === null ? null : new Lease(systemClock, memory);
  const channel = new ThreadPort<ToStore, FromStore>(port);
  const policy = flushPolicyOf(config);
  // Shards exchange messages and sessions through the store, so they cannot keep events in memory.
  const flushPolicy = policy === null ? null : { ...policy, bufferedBytesMax: 0 };
  const SharedJournal = await loadSharedJournal();
  return new SharedJournal({ port: channel, shardIndex, lease, flushPolicy, clock, pace: systemClock });
}
