import type { GroupReport, StreamReport, WorkQueueReport } from "../../../server/operations/mod.ts";
import type { Reading } from "../../problems/mod.ts";
import type { ReadMetric } from "./metric.ts";

type Numbers<Report> = { [Name in keyof Report]-?: Report[Name] extends number ? Name : never }[keyof Report];

function metricsOf<Report extends StreamReport | WorkQueueReport>(
  kind: "stream" | "queue",
  reportsOf: (reading: Reading) => readonly Report[] | undefined,
  rows: readonly (readonly [suffix: string, field: Numbers<Report>, unit: string, help: string])[],
): ReadMetric[] {
  return rows.map(([suffix, field, unit, help]) => ({
    type: suffix.endsWith("_total") ? "counter" : "gauge",
    name: `akasa_${kind}_${suffix}`,
    unit,
    help,
    labels: { [kind]: [] },
    read: (reading) =>
      (reportsOf(reading) ?? []).map((report) => ({
        // As in the configuration.
        labels: { [kind]: report.tenant === undefined ? report.name : `${report.tenant}/${report.name}` },
        value: report[field] as number,
      })),
  }));
}

function groupMetric(suffix: string, field: Numbers<GroupReport>, help: string): ReadMetric {
  return {
    type: suffix.endsWith("_total") ? "counter" : "gauge",
    name: `akasa_stream_group_${suffix}`,
    unit: field === "members" ? "members" : "messages",
    help,
    labels: { stream: [], group: [] },
    read: ({ destinations }) =>
      (destinations?.groups ?? []).map((report) => ({
        labels: {
          stream: report.tenant === undefined ? report.stream : `${report.tenant}/${report.stream}`,
          group: report.filter === null ? report.name : `${report.name}/${report.filter}`,
        },
        value: report[field],
      })),
  };
}

/** Metrics by stream and by queue. In a cluster, every node reports all messages, and its own readers and workers. */
export const streamMetrics: readonly ReadMetric[] = [
  ...metricsOf<StreamReport>("stream", ({ destinations }) => destinations?.streams, [
    ["messages", "messages", "messages", "Messages that the stream retains."],
    ["bytes", "bytes", "bytes", "Size of the messages that the stream retains."],
    ["appended_total", "nextOffset", "messages", "Messages appended since the stream was created."],
    ["readers", "readers", "readers", "Connected readers of the stream."],
    ["reader_lag_max", "lagMax", "messages", "The highest lag of a connected reader of the stream."],
    ["skipped_total", "skipped", "messages", "Messages that were deleted or corrupt when a reader reached them."],
    ["narrowed_gaps_total", "narrowedGaps", "gaps", "Times that a narrowed reader reached deleted messages."],
    ["purged_total", "purged", "messages", "Messages that purges have deleted from the stream."],
    ["corrupt_blocks", "corruptBlocks", "blocks", "Corrupt blocks of the stream that were found since startup."],
  ]),
  groupMetric("lag_messages", "lag", "Retained messages that the consumer group has not finished."),
  groupMetric("inflight_messages", "inflight", "Messages that members of the consumer group hold."),
  groupMetric("members", "members", "Connected members of the consumer group, on all nodes."),
  groupMetric("acknowledged_total", "acknowledged", "Messages that the consumer group has acknowledged."),
  groupMetric("redelivered_total", "redelivered", "Redeliveries in the consumer group."),
  groupMetric("skipped_total", "skipped", "Messages that were deleted before the consumer group finished them."),
  ...metricsOf<WorkQueueReport>("queue", ({ destinations }) => destinations?.queues, [
    ["waiting_messages", "waiting", "messages", "Messages that wait for a worker."],
    ["inflight_messages", "inflight", "messages", "Messages that workers hold."],
    ["dead_letters", "deadLetters", "messages", "Stored messages that have used up their attempts."],
    ["bytes", "bytes", "bytes", "Size of the queue's messages and dead letters."],
    ["workers", "workers", "workers", "Connected workers of the queue."],
    ["appended_total", "nextOffset", "messages", "Messages appended since the queue was created."],
    ["acknowledged_total", "acknowledged", "messages", "Messages acknowledged since the queue was created."],
    ["redelivered_total", "redelivered", "messages", "Redeliveries since the queue was created."],
    ["purged_total", "purged", "messages", "Messages and dead letters that purges have deleted from the queue."],
    ["expired_total", "expired", "messages", "Messages that expired in the queue since it was created."],
  ]),
];
