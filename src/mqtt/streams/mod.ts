/**
 * Streams and queues on a shard: appending, and delivery to readers and workers. The store keeps the data and assigns
 * the offsets. Loaded on demand.
 */
export { parsePosition, splitMarker } from "./address.ts";
export { driftingNodes } from "./agreed-limits.ts";
export { groupProblem } from "./consumer-groups.ts";
export type { KnownDestination, KnownGroup } from "./destinations.ts";
export { LastPerTopic } from "./last-per-topic.ts";
export { type QueueDelivery, QueueWorker } from "./queue-worker.ts";
export { isNarrowed } from "./readers.ts";
export { StreamAccess } from "./stream-access.ts";
export { type StreamMessage, SharedPage } from "./stream-pages.ts";
export { type Offer, type ReaderOptions, StreamReader } from "./stream-reader.ts";
export { Streams } from "./streams.ts";
