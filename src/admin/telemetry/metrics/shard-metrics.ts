import type { ShardStats } from "../../../server/broker/mod.ts";
import { counter, gauge, type ReadMetric, type Sample } from "./metric.ts";

function byShard(value: (shard: ShardStats) => number): ReadMetric["read"] {
  return ({ shards }) => shards.map((shard): Sample => ({ labels: { shard: `${shard.shard}` }, value: value(shard) }));
}

const label = { shard: [] };
const operationLabel = { operation: [] };

/** Aggregate and per-shard metrics. */
export const shardMetrics: readonly ReadMetric[] = [
  gauge("akasa_shards", "shards", "Running shards.", (r) => r.shards.length),
  counter("akasa_shard_crashes_total", "shards", "Shards that crashed and were replaced.", (r) => r.shardCrashes),
  counter(
    "akasa_shard_news_dropped_total",
    "messages and events",
    "Messages and events that were not delivered to the embedding application because it was too slow.",
    (r) => r.eventsDropped,
  ),
  {
    type: "gauge",
    name: "akasa_shard_connections",
    unit: "connections",
    help: "Open connections of each shard.",
    labels: label,
    read: byShard(({ connections }) => connections),
  },
  {
    type: "gauge",
    name: "akasa_shard_sessions",
    unit: "sessions",
    help: "Sessions of each shard.",
    labels: label,
    read: byShard(({ sessions }) => sessions),
  },
  {
    type: "gauge",
    name: "akasa_shard_heap_bytes",
    unit: "bytes",
    help: "JavaScript heap used by each shard. nodejs_heap_* describe the main thread.",
    labels: label,
    read: byShard(({ heapBytes }) => heapBytes),
  },
  {
    type: "gauge",
    name: "akasa_shard_memory_budget_ratio",
    unit: "ratio",
    help: "Used part of each shard's memory budget. New persistent sessions are refused above 0.85.",
    labels: label,
    read: byShard(({ budgetUsage = 0 }) => budgetUsage),
  },
  {
    type: "counter",
    name: "akasa_shard_messages_delivered_total",
    unit: "messages",
    help: "Copies of messages that each shard sent to subscribers.",
    labels: label,
    read: byShard(({ messagesDelivered }) => messagesDelivered),
  },
  {
    type: "counter",
    name: "akasa_shard_active_seconds_total",
    unit: "seconds",
    help: "Time that each shard was busy. A rate of 1 means full load.",
    labels: label,
    read: byShard(({ loop }) => loop.active / 1000),
  },
  {
    type: "gauge",
    name: "akasa_shard_loop_delay_max_seconds",
    unit: "seconds",
    help: "Maximum delay of a timer on each shard in the last minute, measured every 100 ms unless it is idle.",
    labels: label,
    read: byShard(({ loopDelayMax }) => loopDelayMax / 1000),
  },
  {
    type: "gauge",
    name: "akasa_operation_step_max_seconds",
    unit: "seconds",
    help: "Longest time in the last minute that an API, dashboard or hook operation blocked a shard.",
    labels: operationLabel,
    read: ({ steps }) =>
      Object.entries(steps).map(([operation, { longest }]) => ({ labels: { operation }, value: longest / 1000 })),
  },
  {
    type: "counter",
    name: "akasa_operation_long_steps_total",
    unit: "steps",
    help: "Number of times that an operation blocked a shard for more than 5 ms.",
    labels: operationLabel,
    read: ({ steps }) => Object.entries(steps).map(([operation, { long }]) => ({ labels: { operation }, value: long })),
  },
];
