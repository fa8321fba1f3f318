// Lets a node help to free a full etcd before it can register there.
import { pause } from "../../../foundation/base/mod.ts";
import { isDamage, loadStoreServer, openReplica, StoreWriter } from "../../../storage/store/mod.ts";
import { hasPartialSnapshot } from "../log/catch-up.ts";
import { type LogRetention, spaceMessages } from "../log/log-retention.ts";
import { NodeLog } from "../log/node-log.ts";
import { ReplicatedWriter } from "../log/replicated-writer.ts";
import { slotsMax } from "./slot-homes.ts";
import { unlessStopped } from "./retry.ts";
import type { StorageOptions } from "./node-data.ts";
import { pollMilliseconds } from "../poll-intervals.ts";

type Options = StorageOptions & { readonly servesOnly: boolean };

type Retention = Pick<LogRetention, "hasChecked" | "usage" | "problem" | "replica">;

/**
 * Resolves when etcd has no NOSPACE alarm. Meanwhile a storage node applies the log, because the log can only be
 * compacted as far as the replicas have flushed it.
 * @throws Error if the node is stopping; AkasaError `config_invalid`, `store_damaged` and others
 */
export async function waitForSpace(options: Options, retention: Retention, logId: bigint): Promise<void> {
  const waitWhile = async (condition: () => boolean): Promise<void> => {
    while (condition()) await unlessStopped(options, pause(options.clock, pollMilliseconds.eager));
  };
  const hasAlarm = (): boolean => retention.usage?.hasAlarm === true;
  await waitWhile(() => !retention.hasChecked);
  if (!hasAlarm()) return;
  using _ = options.onWait?.({
    cause: "noSpace",
    get message() {
      return spaceMessages[retention.problem ?? "alarm"];
    },
  });
  const isIntact = (): boolean => options.health.state === "intact";
  if (!options.servesOnly && isIntact()) {
    await applyLog(options, { retention, logId }, () => waitWhile(() => hasAlarm() && isIntact())).catch(
      (error: unknown) => {
        // The node repairs its store once it has registered.
        if (!isDamage(error)) throw error;
      },
    );
  }
  await waitWhile(hasAlarm);
}

/** Applies the log until `wait` resolves. Does nothing if the node has only a part of a snapshot. */
async function applyLog(
  options: Options,
  { retention, logId }: { readonly retention: Retention; readonly logId: bigint },
  wait: () => Promise<void>,
): Promise<void> {
  const Server = await loadStoreServer();
  const writer = await openReadingReplica(options, logId);
  if (writer === null) return;
  try {
    const store = new Server(writer, slotsMax);
    writer.given = () => store.lastNumbers;
    await store.follow();
    retention.replica = writer;
    writer
      .follow(() => (retention.replica = null))
      .catch(() => {
        // The replica is older than the log. It copies a snapshot once it has registered.
      });
    await wait();
  } finally {
    retention.replica = null;
    await writer.close();
  }
}

/** Returns null if the node has only a part of a snapshot. */
async function openReadingReplica(options: Options, logId: bigint): Promise<ReplicatedWriter | null> {
  const { config, client, index, clock, logger, health } = options;
  const database = await openReplica(config.data_dir, { logger, onDamage: (error) => health.found(error) });
  // An unreadable position fails again below, where the database is closed.
  if (await hasPartialSnapshot(database).catch(() => false)) {
    await database.close();
    return null;
  }
  const replica = new StoreWriter(database, { storeBytesMax: config.max_store_bytes }, { pace: clock, logger });
  const log = new NodeLog({ client, node: index, clock });
  return ReplicatedWriter.openPassive({ log, logId, replica, clock, logger }, config.data_dir);
}
