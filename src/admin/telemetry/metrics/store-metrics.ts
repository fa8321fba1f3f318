import { counter, gauge, type ReadMetric } from "./metric.ts";

/** Metrics of the durable store. All are zero with `durability: memory`. */
export const storeMetrics: readonly ReadMetric[] = [
  gauge("akasa_store_bytes", "bytes", "Size of the durable store on disk.", (r) => r.gauges.storeBytes),
  gauge(
    "akasa_store_refuses",
    "boolean",
    "1 while the durable store is full or failing and durable writes are rejected, otherwise 0.",
    (r) => (r.gauges.storeRefuses ? 1 : 0),
  ),
  gauge(
    "akasa_store_almost_full",
    "boolean",
    "1 while the durable store accepts writes but is near max_store_bytes or the end of its disk, otherwise 0.",
    (r) => (r.gauges.storeAlmostFull === true ? 1 : 0),
  ),
  gauge(
    "akasa_store_lost_bytes",
    "bytes",
    "Acknowledged data that was missing from the end of a standalone broker's commit log at startup.",
    (r) => r.journal.lostBytes ?? 0,
  ),
  counter(
    "akasa_store_commits_total",
    "commits",
    "Batches written to the durable store, each with at most one fsync.",
    (r) => r.journal.commits,
  ),
  counter(
    "akasa_store_committed_bytes_total",
    "bytes",
    "Bytes written to the durable store.",
    (r) => r.journal.committedBytes,
  ),
  counter(
    "akasa_store_failures_total",
    "attempts",
    "Failed attempts to write to the durable store.",
    (r) => r.journal.failures,
  ),
];
