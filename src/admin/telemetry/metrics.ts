import { Counter, Gauge, Histogram, Registry } from "prom-client";
import type { Clock } from "../../foundation/base/mod.ts";
import { brokerMetrics } from "./metrics/broker-metrics.ts";
import { clusterMetrics } from "./metrics/cluster-metrics.ts";
import { flowMetrics } from "./metrics/flow-metrics.ts";
import { storeMetrics } from "./metrics/store-metrics.ts";
import { streamMetrics } from "./metrics/stream-metrics.ts";
import { CollectionObserver } from "./gc-observer.ts";
import { LoopDelaySampler } from "./loop-delay-sampler.ts";
import type { Metric, ObservedMetric, ReadMetric } from "./metrics/metric.ts";
import { readMetrics } from "./metric-values.ts";
import { collectionDuration, eventLoopDelay, processMetrics } from "./metrics/process-metrics.ts";
import { problemMetrics } from "./metrics/problem-metrics.ts";
import { shardMetrics } from "./metrics/shard-metrics.ts";
import type { Reading } from "../problems/mod.ts";
import { tenantMetrics } from "./metrics/tenant-metrics.ts";

/** All metrics in output order. This table defines both /metrics and docs/reference/metrics.md. */
export const metricChapters: readonly { readonly title: string; readonly metrics: readonly Metric[] }[] = [
  { title: "Broker", metrics: brokerMetrics },
  { title: "Problems", metrics: problemMetrics },
  { title: "Shards", metrics: shardMetrics },
  { title: "Durable store", metrics: storeMetrics },
  { title: "Cluster", metrics: clusterMetrics },
  { title: "Flows", metrics: flowMetrics },
  { title: "Streams and queues", metrics: streamMetrics },
  { title: "Tenants", metrics: tenantMetrics },
  { title: "Process", metrics: [...processMetrics, eventLoopDelay, collectionDuration] },
];

/** One value of a metric. */
export interface ShownValue {
  readonly labels: Readonly<Record<string, string>>;
  readonly value: number;
  /** For histograms: a bucket (with its upper bound in the `le` label), the sum or the count. */
  readonly part: "bucket" | "sum" | "count" | null;
}

/** A metric with all of its values. */
export type FamilyValues = Pick<Metric, "name" | "help" | "unit" | "type"> & {
  readonly samples: readonly ShownValue[];
};

/** Dependencies of {@link Metrics}. */
export interface MetricsDependencies {
  readonly read: () => Promise<Reading>;
  readonly clock: Clock;
}

/** The metrics of one broker. Each has its own registry, so that several brokers in one process do not mix. */
export class Metrics {
  readonly #registry = new Registry();
  readonly #sources: MetricsDependencies;
  readonly #update: ((reading: Reading) => void)[];
  readonly #observers: readonly { stop(): void }[];
  #ofPlugins: readonly ReadMetric[] = [];
  #scraping: Promise<string> | null = null;

  constructor(sources: MetricsDependencies) {
    this.#sources = sources;
    this.#update = readMetrics.map((metric) => register(metric, this.#registry));
    const delay = histogram(eventLoopDelay, this.#registry);
    const collections = histogram(collectionDuration, this.#registry);
    this.#observers = [
      new LoopDelaySampler(sources.clock, (seconds) => delay.observe(seconds)),
      new CollectionObserver((kind, seconds) => collections.observe({ kind }, seconds)),
    ];
  }

  /** The media type of the text that {@link scrape} returns. */
  get contentType(): string {
    return this.#registry.contentType;
  }

  /** Returns the metrics in the Prometheus text format. Concurrent scrapes share one result. */
  async scrape(): Promise<string> {
    this.#scraping ??= this.#scrape().finally(() => {
      this.#scraping = null;
    });
    return this.#scraping;
  }

  /** Returns the metrics as structured values. */
  async values(): Promise<FamilyValues[]> {
    await this.#refresh();
    const all = new Map((await this.#registry.getMetricsAsJSON()).map(({ name, values }) => [name, values]));
    return [...metricChapters, { metrics: this.#ofPlugins }].flatMap(({ metrics }) =>
      metrics.map(({ name, help, unit, type }) => ({
        name,
        help,
        unit,
        type,
        samples: (all.get(name) ?? []).map(shownValue),
      })),
    );
  }

  /** Stops observing the process. */
  stop(): void {
    for (const observer of this.#observers) observer.stop();
  }

  async #refresh(): Promise<void> {
    const reading = await this.#sources.read();
    for (const update of this.#update) update(reading);
    // A reload can add and remove the metrics of plugins.
    for (const { name } of this.#ofPlugins) this.#registry.removeSingleMetric(name);
    this.#ofPlugins = (reading.pluginMetrics ?? []).map(({ name, type, help, value }) => ({
      name,
      type,
      help,
      unit: "",
      labels: {},
      read: () => value,
    }));
    for (const metric of this.#ofPlugins) register(metric, this.#registry)(reading);
  }

  async #scrape(): Promise<string> {
    await this.#refresh();
    return this.#registry.metrics();
  }
}

function shownValue(sample: { labels: object; value: number; metricName?: string }): ShownValue {
  const labels = Object.fromEntries(Object.entries(sample.labels).map(([name, value]) => [name, String(value)]));
  const part = /_(bucket|sum|count)$/.exec(sample.metricName ?? "")?.[1] ?? null;
  return { labels, value: sample.value, part: part as ShownValue["part"] };
}

/** Registers a metric and returns a function that updates it. */
function register(metric: ReadMetric, registry: Registry): (reading: Reading) => void {
  const { name, help } = metric;
  const labelNames = Object.keys(metric.labels);
  const options = { name, help, labelNames, registers: [registry] };
  if (metric.type === "gauge") {
    const instrument = new Gauge(options);
    return (reading) => {
      const value = metric.read(reading);
      if (typeof value === "number") instrument.set(value);
      else {
        // Drop series that no longer exist, such as those of a removed shard or certificate.
        instrument.reset();
        for (const sample of value) instrument.set(sample.labels, sample.value);
      }
    };
  }
  const instrument = new Counter(options);
  return (reading) => {
    const value = metric.read(reading);
    // A prom-client Counter can only be incremented, but these totals are counted elsewhere.
    instrument.reset();
    if (typeof value === "number") instrument.inc(value);
    else for (const sample of value) instrument.inc(sample.labels, sample.value);
  };
}

function histogram({ name, help, labels, buckets }: ObservedMetric, registry: Registry): Histogram {
  const labelNames = Object.keys(labels);
  const instrument = new Histogram({ name, help, labelNames, buckets: [...buckets], registers: [registry] });
  for (const label of labelNames) {
    // Initialize every label value, so that its series is zero instead of absent.
    for (const value of labels[label] ?? []) instrument.zero({ [label]: value });
  }
  return instrument;
}
