import type { JournalStatistics } from "../journal.ts";
import type { Lease } from "./lease.ts";
import type { FromStore, StorePort, ToStore } from "./store-message.ts";

/** What shards in threads have for a store: it is on the thread that supervises them, or that knows the way to it. */
export interface SharedStore {
  /** How long the shards may promise anything; null: for ever, there is no other machine. */
  readonly lease: Lease | null;
  readonly statistics: JournalStatistics;
  /** A shard comes. What its predecessor with the same index has sent is written first. */
  attach(shardIndex: number, port: StorePort<FromStore, ToStore>): void;
  /** The shard with this index has ended, or crashed: what it has sent still counts. */
  detach(shardIndex: number): void;
  /** Closes the store, behind all that was sent. */
  close(): Promise<void>;
}
