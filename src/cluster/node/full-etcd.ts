// Lets a node help to free a full etcd before it can register there.
import { pause } from "../../base/mod.ts";
import type { Config } from "../../config/mod.ts";
import { DiskStore, loadStoreServer, StoreWriter } from "../../store/mod.ts";
import { type LogRetention, spaceMessages } from "../log/log-retention.ts";
import { NodeLog } from "../log/node-log.ts";
import { ReplicatedWriter } from "../log/replicated-writer.ts";
import { slotsMax } from "./slot-homes.ts";
import { unlessStopped } from "./retry.ts";
import type { Joining } from "./unready-reason.ts";

type Options = Joining & { readonly config: Config; readonly servesOnly: boolean };

const pollMilliseconds = 20;

/**
 * Resolves when etcd has no NOSPACE alarm. Meanwhile a storage node applies the log, because the log can only be
 * compacted as far as the replicas have flushed it.
 * @throws Error if the node is stopping; AkasaError `config_invalid`, `store_damaged` and others
 */
export async function waitForSpace(options: Options, retention: LogRetention, logId: bigint): Promise<void> {
  const waitWhile = async (condition: () => boolean): Promise<void> => {
    while (condition()) await unlessStopped(options, pause(options.clock, pollMilliseconds));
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
  if (options.servesOnly) return await waitWhile(hasAlarm);
  const Server = await loadStoreServer();
  const writer = await openReadingReplica(options, logId);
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
    await waitWhile(hasAlarm);
  } finally {
    retention.replica = null;
    await writer.close();
  }
}

/** Opens a replica that never appends, and therefore needs neither a lease nor peers. */
async function openReadingReplica(options: Options, logId: bigint): Promise<ReplicatedWriter> {
  const { config, client, index, clock, logger } = options;
  const database = await DiskStore.open(config.data_dir, { logger });
  const replica = new StoreWriter(database, { storeBytesMax: config.max_store_bytes }, { pace: clock, logger });
  const log = new NodeLog({ client, node: index, clock });
  const frames = { sent: () => [], arrived: () => null };
  return ReplicatedWriter.open(
    { log, logId, replica, run: "", frames, clock, logger, onFenced: () => {} },
    config.data_dir,
  );
}
