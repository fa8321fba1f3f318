import { counter, gauge, type ObservedMetric, type ReadMetric } from "./metric.ts";

const transportNames = ["io_uring", "epoll", "node"] as const;

/** Event loop delay. 0.05 has its own bucket, because no stall should exceed 50 ms. */
export const eventLoopDelay: ObservedMetric = {
  type: "histogram",
  name: "akasa_event_loop_delay_seconds",
  unit: "seconds",
  help: "Delay of a timer in the event loop, measured every 20 ms, or every 250 ms while the thread is idle.",
  labels: {},
  buckets: [0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5],
};

/** The kinds of garbage collection in V8. */
export const collectionKinds = ["minor", "major", "incremental", "weakcb"] as const;

/** Garbage collection pauses. */
export const collectionDuration: ObservedMetric = {
  type: "histogram",
  name: "nodejs_gc_duration_seconds",
  unit: "seconds",
  help: "Duration of garbage collections.",
  labels: { kind: collectionKinds },
  buckets: [0.001, 0.005, 0.01, 0.05, 0.1, 0.5, 1],
};

/**
 * Process metrics. Names without the `akasa_` prefix have their standard meaning, so that existing Node.js dashboards
 * work.
 */
export const processMetrics: readonly ReadMetric[] = [
  {
    type: "gauge",
    name: "akasa_build_info",
    unit: "",
    help: "Always 1. The labels describe the running version.",
    labels: { version: [], node_version: [], transport: transportNames, node_id: [] },
    read: ({ build, transport }) => [
      {
        labels: {
          version: build.version,
          node_version: process.version,
          transport: transport.name,
          node_id: build.nodeId,
        },
        value: 1,
      },
    ],
  },
  {
    type: "gauge",
    name: "akasa_transport_info",
    unit: "",
    help: "Always 1. The labels give the transport of mqtt listeners, the configured one, and the reason.",
    labels: { transport: transportNames, wanted: ["auto", ...transportNames], reason: [] },
    read: ({ transport: { name, wanted, reason } }) => [{ labels: { transport: name, wanted, reason }, value: 1 }],
  },
  {
    type: "counter",
    name: "akasa_event_loop_seconds_total",
    unit: "seconds",
    help: "Time that the event loops of all shards were busy (active) and idle.",
    labels: { state: ["active", "idle"] },
    read: ({ shards }) => {
      const sum = (of: "active" | "idle"): number => shards.reduce((seconds, { loop }) => seconds + loop[of] / 1000, 0);
      return [
        { labels: { state: "active" }, value: sum("active") },
        { labels: { state: "idle" }, value: sum("idle") },
      ];
    },
  },
  counter(
    "process_cpu_seconds_total",
    "seconds",
    "CPU time of the process, including all threads.",
    (r) => (r.cpu.user + r.cpu.system) / 1e6,
  ),
  gauge("process_start_time_seconds", "seconds since 1970", "Start time of the process.", (r) => r.processStart),
  gauge("process_resident_memory_bytes", "bytes", "Resident memory of the process.", (r) => r.memory.rss),
  gauge("nodejs_heap_size_used_bytes", "bytes", "Used JavaScript heap.", (r) => r.memory.heapUsed),
  gauge("nodejs_heap_size_total_bytes", "bytes", "Reserved JavaScript heap.", (r) => r.memory.heapTotal),
  gauge(
    "nodejs_external_memory_bytes",
    "bytes",
    "Memory outside the heap that belongs to JavaScript objects, including buffers.",
    (r) => r.memory.external,
  ),
];
