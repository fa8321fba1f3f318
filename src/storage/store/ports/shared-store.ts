import type { Lease } from "../../../foundation/base/mod.ts";
import type { JournalStatistics } from "../journal.ts";
import type { FromStore, StorePort, ToStore } from "./store-message.ts";

/** The store of multi-threaded shards, or a proxy for it, on their supervisor thread. */
export interface SharedStore {
  /** Limits how long the shards may acknowledge writes; null on a single node. */
  readonly lease: Lease | null;
  readonly statistics: JournalStatistics;
  /** Attaches a shard. Events from a previous shard with the same index are written first. */
  attach(shardIndex: number, port: StorePort<FromStore, ToStore>): void;
  /** Detaches a shard that has exited or crashed. Events that it has sent are still written. */
  detach(shardIndex: number): void;
  /** Closes the store after writing all received events. */
  close(): Promise<void>;
}
