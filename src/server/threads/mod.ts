/** Runs shards in worker threads, restarts crashed shards, and presents all of them as one broker. */
export type { ShardThread } from "./shard-thread-handle.ts";
export type { ClusterPeers, ShardThreads, ThreadsOptions } from "./shard-threads.ts";
export { SpareThread } from "./spare-thread.ts";
export { sharedPorts, type ThreadListeners } from "./thread-listeners.ts";
export { ThreadedBroker } from "./threaded-broker.ts";
