import type { Span } from "../../server/operations/mod.ts";
import type { FamilyValues } from "./metrics.ts";

/** Identifies the broker that produced the telemetry. */
export interface OtlpResource {
  readonly nodeId: string;
  readonly version: string;
}

/** Timestamps of an export, in milliseconds since the Unix epoch. */
export interface OtlpTimes {
  /** When the counters were zero. */
  readonly startedAt: number;
  readonly now: number;
}

type Labels = Readonly<Record<string, string>>;

/** AGGREGATION_TEMPORALITY_CUMULATIVE: counters accumulate from process start. */
const cumulative = 2;

/** Builds an OTLP/JSON metrics export request. */
export function otlpMetrics(
  families: readonly FamilyValues[],
  { nodeId, version }: OtlpResource,
  { startedAt, now }: OtlpTimes,
): object {
  const time = { startTimeUnixNano: nanoseconds(startedAt), timeUnixNano: nanoseconds(now) };
  const metrics = families.map(({ name, help, unit, type, samples }) => {
    const descriptor = { name, description: help, unit: type === "histogram" ? "s" : `{${unit}}` };
    if (type === "histogram") {
      return {
        ...descriptor,
        histogram: { aggregationTemporality: cumulative, dataPoints: histogramPoints(samples, time) },
      };
    }
    const dataPoints = samples.map(({ labels, value }) => ({
      ...time,
      attributes: attributes(labels),
      asDouble: value,
    }));
    if (type === "gauge") return { ...descriptor, gauge: { dataPoints } };
    return { ...descriptor, sum: { aggregationTemporality: cumulative, isMonotonic: true, dataPoints } };
  });
  const scopeMetrics = [{ scope: { name: "akasa", version }, metrics }];
  return { resourceMetrics: [{ resource: resourceOf({ nodeId, version }), scopeMetrics }] };
}

function resourceOf({ nodeId, version }: OtlpResource): object {
  const resource = { "service.name": "akasa", "service.instance.id": nodeId, "service.version": version };
  return { attributes: attributes(resource) };
}

/** The OTLP SpanKind of each span: CONSUMER (5), INTERNAL (1) or PRODUCER (4). */
const spanKinds: Readonly<Record<Span["name"], number>> = { receive: 5, route: 1, deliver: 4, flow: 4 };

/** STATUS_CODE_ERROR */
const failed = 2;

/** Builds an OTLP/JSON trace export request. Attributes follow the semantic conventions for messaging. */
export function otlpSpans(list: readonly Span[], { nodeId, version }: OtlpResource): object {
  const spans = list.map((span) => {
    const { name, traceId, spanId, parentId: parentSpanId, start, end, topic, clientId, flow, outcome, problem } = span;
    const labels = {
      "messaging.system": "mqtt",
      "messaging.operation.name": name,
      "messaging.destination.name": topic,
      ...(clientId === "" ? {} : { "messaging.client.id": clientId }),
      ...(flow === undefined ? {} : { "akasa.flow": flow }),
      ...(outcome === undefined ? {} : { "akasa.outcome": outcome }),
    };
    const size = { key: "messaging.message.body.size", value: { intValue: String(span.payloadBytes) } };
    return {
      traceId,
      spanId,
      parentSpanId,
      name: `${name} ${flow ?? "message"}`,
      kind: spanKinds[name],
      startTimeUnixNano: nanoseconds(start),
      endTimeUnixNano: nanoseconds(end),
      attributes: [...attributes(labels), size],
      ...(problem === undefined ? {} : { status: { code: failed, message: problem } }),
    };
  });
  const scopeSpans = [{ scope: { name: "akasa", version }, spans }];
  return { resourceSpans: [{ resource: resourceOf({ nodeId, version }), scopeSpans }] };
}

/** Converts Prometheus buckets (cumulative, one series per upper bound) to OTLP data points (one per histogram). */
function histogramPoints(samples: FamilyValues["samples"], time: object): object[] {
  const points = new Map<string, { labels: Labels; bounds: number[]; counts: number[]; sum: number; count: number }>();
  for (const { labels: all, value, part } of samples) {
    const { le, ...labels } = all;
    const key = JSON.stringify(labels);
    const point = points.get(key) ?? { labels, bounds: [], counts: [], sum: 0, count: 0 };
    points.set(key, point);
    if (part === "sum") point.sum = value;
    else if (part === "count") point.count = value;
    else {
      if (le !== "+Inf") point.bounds.push(Number(le));
      point.counts.push(value);
    }
  }
  return [...points.values()].map(({ labels, bounds, counts, sum, count }) => ({
    ...time,
    attributes: attributes(labels),
    count: String(count),
    sum,
    bucketCounts: counts.map((upTo, index) => String(upTo - (counts[index - 1] ?? 0))),
    explicitBounds: bounds,
  }));
}

function attributes(labels: Labels): object[] {
  return Object.entries(labels).map(([key, stringValue]) => ({ key, value: { stringValue } }));
}

/** Returns a string, because a JSON number cannot represent nanosecond timestamps exactly. */
function nanoseconds(milliseconds: number): string {
  return `${Math.round(milliseconds * 1000)}000`;
}
