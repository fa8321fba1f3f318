import { silentLogger, systemClock, unpredictableRandom } from "../base/mod.ts";
import type { Config } from "../config/mod.ts";
import { LocalJournal, type StoreView } from "../store/mod.ts";
import { StreamsLoader } from "./open-streams.ts";
import { restoreShard } from "./restore-shard.ts";
import { settingsOf } from "./settings.ts";
import { Shard } from "./shard.ts";

/**
 * Delivers the messages in flight between shards to their queues, in a view of a data directory. Works like a startup
 * without listeners, hooks and flows.
 * @throws AkasaError `store_damaged`
 */
export async function settleStore(view: StoreView, config: Config): Promise<void> {
  const services = { clock: systemClock, logger: silentLogger };
  const journal = new LocalJournal(view.borrow(), { storeBytesMax: Infinity }, services);
  const shard = new Shard(settingsOf(config, 1), { ...services, random: unpredictableRandom(), journal });
  const streams = new StreamsLoader(shard, unpredictableRandom(), null);
  try {
    // The restore may publish wills, which streams and queues must not miss.
    await streams.open();
    await restoreShard(shard, journal, silentLogger);
  } finally {
    streams.stop();
    await shard.stop(0);
  }
}
