import { faultsOf, type Finding, type ProblemRows, when } from "./definition.ts";

interface Destination {
  readonly name: string;
  readonly tenant?: string;
}

function inDestination({ name, tenant }: Destination, warningOf?: (name: string) => string): Finding {
  return { subject: name, tenant: tenant || undefined, warning: warningOf?.(tenant ? "of a tenant" : name) };
}

type Name =
  | "storeFailing"
  | "storeAlmostFull"
  | "storeLostData"
  | "storeCorrupt"
  | "storeRepaired"
  | "queueFull"
  | "queueFailing"
  | "groupFailing"
  | "queueDeadLetters"
  | "streamReaderSkips"
  | "streamDrift";

/** Problems of the store, and of its streams and queues. */
export const storeProblems: ProblemRows<Name> = {
  storeFailing: {
    severity: "critical",
    summary: "The store is full or failing, so durable writes are rejected.",
    remedy: "Delete messages, free up space in `data_dir` or raise `max_store_bytes`. The log shows disk errors.",
    find: ({ gauges, cluster }) =>
      when(gauges.storeRefuses && cluster?.isCutOff !== true, {
        warning: "store: full or failing; durable writes are rejected",
      }),
  },
  storeAlmostFull: {
    severity: "warning",
    summary: "The store is almost full.",
    remedy: "Delete messages, free up space in `data_dir` or raise `max_store_bytes`.",
    message: () => "the store is near max_store_bytes, or its disk is almost full",
    find: ({ gauges }) => when(!gauges.storeRefuses && gauges.storeAlmostFull, { warning: "store: almost full" }),
  },
  storeLostData: {
    severity: "critical",
    summary: "Acknowledged data was missing at startup.",
    remedy: "Check the disk, and restore a backup if you need the data. A restart clears this report.",
    find: ({ journal: { lostBytes = 0 } }) =>
      when(lostBytes > 0, { warning: "store: acknowledged data was missing at startup" }),
  },
  storeCorrupt: {
    severity: "critical",
    summary: "The store has corrupt data that it could not repair.",
    remedy: "The log has the reason. Free up space, or stop the broker and run `akasa repair` or restore a backup.",
    find: ({ journal: { corrupt = 0 } }) => when(corrupt > 0, { warning: "store: corrupt data; run akasa repair" }),
  },
  storeRepaired: {
    severity: "critical",
    summary: "The store was corrupt, and has been repaired.",
    remedy: "Check the disk. List the losses with `akasa repair DATA_DIR --report`, then use `--acknowledge`.",
    find: faultsOf("storeRepaired", () => "store: corrupt data was repaired; see akasa repair --report"),
  },
  queueFull: {
    severity: "critical",
    summary: "A queue is full and rejects publishes.",
    remedy: "Add workers, or raise the queue's limits with `akasa queues update`.",
    find: ({ destinations }) =>
      (destinations?.queues ?? [])
        .filter((queue) => queue.full && queue.source !== "removed" && queue.settings.when_full === "refuse")
        .map((queue) => inDestination(queue, (name) => `queue ${name}: full; publishes are rejected`)),
  },
  queueFailing: {
    severity: "warning",
    summary: "A queue is retrying failed messages.",
    remedy: "List them with `akasa queues failures`. Repair the workers, or use `akasa queues skip`.",
    alert: { forMinutes: 5 },
    find: ({ destinations }) =>
      (destinations?.queues ?? [])
        .filter(({ failing = 0 }) => failing > 0)
        .map((queue) => inDestination(queue, (name) => `queue ${name}: messages are failing`)),
  },
  groupFailing: {
    severity: "warning",
    summary: "Failed messages hold back their keys in a consumer group.",
    remedy: "List them with `akasa streams failures`. Repair the members, or use `akasa streams skip`.",
    alert: { forMinutes: 5 },
    find: ({ destinations }) =>
      (destinations?.groups ?? [])
        .filter(({ failing = 0 }) => failing > 0)
        .map(({ stream, name: group, filter, tenant = "" }) => ({
          ...inDestination(
            { name: `${stream}/${group}`, tenant },
            (name) => `consumer group ${name}: messages are failing`,
          ),
          subject: `${stream}/${group}${filter === null ? "" : `/${filter}`}`,
        })),
  },
  queueDeadLetters: {
    severity: "warning",
    summary: "A queue has dead letters.",
    remedy: "Inspect them with `akasa queues dead-letters`, then retry or delete them.",
    alert: { expression: "max by (queue) (akasa_queue_dead_letters) > 0" },
    find: ({ destinations }) =>
      (destinations?.queues ?? [])
        .filter(({ deadLetters }) => deadLetters > 0)
        .map((queue) => inDestination(queue, (name) => `queue ${name}: has dead letters`)),
  },
  streamReaderSkips: {
    severity: "warning",
    summary: "Messages of a stream were deleted or corrupt before a reader got them.",
    remedy: "Find the slow reader with `akasa streams readers`, or raise the stream's limits.",
    alert: { expression: "increase(akasa_stream_skipped_total[10m]) > 0" },
    find: ({ destinations }) =>
      Array.from(destinations?.streams ?? [], (stream) => ({ ...inDestination(stream), total: stream.skipped })),
  },
  streamDrift: {
    severity: "warning",
    summary: "The nodes configure different limits for a stream.",
    remedy: "Give the stream the same settings on every node, then run `akasa reload`.",
    alert: { forMinutes: 15 },
    find: ({ destinations }) =>
      (destinations?.streams ?? [])
        .filter(({ driftingNodes }) => driftingNodes.length > 0)
        .map((stream) =>
          inDestination(
            stream,
            (name) => `stream ${name}: configuration drift; the lower limits of some nodes do not apply`,
          ),
        ),
  },
};
