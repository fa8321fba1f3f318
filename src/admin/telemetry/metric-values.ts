import { brokerMetrics } from "./metrics/broker-metrics.ts";
import { clusterMetrics } from "./metrics/cluster-metrics.ts";
import { flowMetrics } from "./metrics/flow-metrics.ts";
import type { ReadMetric } from "./metrics/metric.ts";
import { processMetrics } from "./metrics/process-metrics.ts";
import type { Reading } from "../problems/mod.ts";
import { problemMetrics } from "./metrics/problem-metrics.ts";
import { shardMetrics } from "./metrics/shard-metrics.ts";
import { storeMetrics } from "./metrics/store-metrics.ts";
import { streamMetrics } from "./metrics/stream-metrics.ts";
import { tenantMetrics } from "./metrics/tenant-metrics.ts";

/** Metric values by series name, including labels: `akasa_denied_total{action="publish"}`. */
export type MetricValues = Readonly<Record<string, number>>;

/** All metrics that are read from a broker and its process, for scrapes and event streams. */
export const readMetrics: readonly ReadMetric[] = [
  ...brokerMetrics,
  ...problemMetrics,
  ...shardMetrics,
  ...storeMetrics,
  ...clusterMetrics,
  ...flowMetrics,
  ...streamMetrics,
  ...tenantMetrics,
  ...processMetrics,
];

/** Returns the values of {@link readMetrics} in a snapshot. */
export function metricValues(reading: Reading): MetricValues {
  const values: Record<string, number> = {};
  for (const { name, read } of readMetrics) {
    const value = read(reading);
    if (typeof value === "number") values[name] = value;
    else for (const sample of value) values[`${name}{${labelText(sample.labels)}}`] = sample.value;
  }
  for (const { name, value } of reading.pluginMetrics ?? []) values[name] = value;
  return values;
}

/** Returns a metric's value, summed over its labels. */
export function sumOf(values: MetricValues, name: string): number {
  const value = values[name];
  if (value !== undefined) return value;
  let sum = 0;
  for (const [key, each] of Object.entries(values)) if (key.startsWith(`${name}{`)) sum += each;
  return sum;
}

function labelText(labels: Readonly<Record<string, string>>): string {
  return Object.entries(labels)
    .map(([name, value]) => `${name}=${JSON.stringify(value)}`)
    .join();
}
