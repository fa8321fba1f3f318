import type { FlowStatus } from "../../server/broker/mod.ts";
import { type Finding, type ProblemDefinition, type ProblemRows, when } from "./definition.ts";

/** /health warns of a retrying flow once its oldest message is older than this. */
const retrySecondsMax = 60;
/** A running flow is slow beyond this age. Batching alone can delay a message by a minute. */
const delaySecondsMax = 120;
/** Every rename and every change of nodes moves a queue, so only a longer move is a problem. */
const moveSecondsMax = 60;

function flowsWhere(
  applies: (flow: FlowStatus) => boolean,
  warningOf: (flow: FlowStatus) => string | null,
  more: Pick<Finding, "graceSeconds"> = {},
): ProblemDefinition["find"] {
  return ({ flows }) =>
    flows.filter(applies).map((flow) => {
      const text = warningOf(flow);
      return { subject: flow.name, warning: text === null ? undefined : `flow ${flow.name}: ${text}`, ...more };
    });
}

const waits = (flow: FlowStatus): string => `its oldest message has waited for ${Math.round(flow.oldestSeconds)} s`;
const contents = (flow: FlowStatus): string =>
  `${flow.queuedMessages} queued messages, ${flow.deadLetters} dead letters` +
  ((flow.streamLag ?? 0) > 0 ? `, ${flow.streamLag} unread messages in streams` : "");

function timeWindows({ orphanedMessages = 0, queuedMessages, deadLetters, streamLag = 0 }: FlowStatus): string {
  const windows = orphanedMessages - queuedMessages - deadLetters - streamLag;
  return windows > 0 ? `, ${windows} time windows` : "";
}

type Name =
  | "flowQueueFull"
  | "flowDeadLettersFull"
  | "flowPaused"
  | "flowRetrying"
  | "flowFailing"
  | "flowDeadLetters"
  | "flowWindowsFull"
  | "flowReadingsLate"
  | "flowIdUnused"
  | "flowSlow"
  | "flowStreamUnreadable"
  | "flowInvalid"
  | "flowOrphaned"
  | "flowMoving";

/** Problems of flows. */
export const flowProblems: ProblemRows<Name> = {
  flowQueueFull: {
    severity: "critical",
    summary: "A flow's queue is almost full.",
    remedy: "Restore or speed up the sink, or raise the flow's queue limits.",
    message: (flow) => `the queue of the flow ${flow} is almost full`,
    find: flowsWhere(
      (flow) => flow.almostFull,
      (flow) => `its queue is ${Math.floor(flow.queueFilled * 100)} % full`,
    ),
  },
  flowDeadLettersFull: {
    severity: "critical",
    summary: "A flow's dead-letter queue is full, so rejected messages are dropped.",
    remedy: "Inspect the dead letters with `akasa flows dead-letters`, then retry or delete them.",
    find: flowsWhere(
      (flow) => flow.deadLettersFull,
      () => "its dead-letter queue is full; rejected messages are dropped",
    ),
  },
  flowPaused: {
    severity: "warning",
    summary: "A flow was paused by an error.",
    remedy: "Correct the error that `akasa flows` shows, then run `akasa flows resume`.",
    find: flowsWhere(
      ({ state, error }) => state === "paused" && error !== "",
      () => "paused by an error",
    ),
  },
  flowRetrying: {
    severity: "warning",
    summary: "A flow cannot write to its sink.",
    remedy: "Correct the error that `akasa flows` shows. The messages stay queued.",
    message: (flow) => `the flow ${flow} cannot write to its sink`,
    alert: { forMinutes: 5 },
    find: flowsWhere(
      ({ state }) => state === "retrying",
      (flow) => (flow.oldestSeconds > retrySecondsMax ? `cannot write; ${waits(flow)}` : null),
    ),
  },
  flowFailing: {
    severity: "warning",
    summary: "Failed messages hold back their topics in a flow.",
    remedy: "List them with `akasa flows failures`. Repair the sink, or use `akasa flows skip`.",
    alert: { forMinutes: 5 },
    find: flowsWhere(
      ({ failing = 0 }) => failing > 0,
      () => "messages are failing",
    ),
  },
  flowDeadLetters: {
    severity: "warning",
    summary: "A flow has dead letters.",
    remedy: "List them with `akasa flows failures`. Correct the flow and run `akasa flows retry`, or delete them.",
    find: flowsWhere(
      ({ state, deadLetters, deadLettersFull }) => state === "running" && deadLetters > 0 && !deadLettersFull,
      () => "has dead letters",
    ),
  },
  flowWindowsFull: {
    severity: "critical",
    summary: "A flow evicts windows or watched keys, so results or alarms are missing or incomplete.",
    remedy: "Raise `max_bytes` of the `window` or `silence` step, or keep less in its `value`. See the dead letters.",
    find: ({ flows }) =>
      flows.flatMap(({ name, neededWindowBytes: bytes }) =>
        when(bytes !== undefined, {
          key: name,
          subject: `${name} needs max_bytes: ${bytes}`,
          warning: `flow ${name}: its windows need max_bytes: ${bytes}`,
        }),
      ),
  },
  flowReadingsLate: {
    severity: "warning",
    summary: "A flow gets readings that are too late for their windows.",
    remedy: "They are dead letters. Check the clocks of their devices, or raise the window's `max_lateness_seconds`.",
    find: ({ flows }) => flows.flatMap(({ name, late = 0 }) => when(late > 0, { subject: name, total: late })),
  },
  flowIdUnused: {
    severity: "warning",
    summary: "The `id` of a flow's window has no effect, so resent readings count twice.",
    remedy: "Add a `time` step with the device's time, set `max_resent_readings`, or remove `id`.",
    find: flowsWhere(
      ({ hasUnusedId }) => hasUnusedId === true,
      () => null,
    ),
  },
  flowSlow: {
    severity: "warning",
    summary: "A flow is more than two minutes behind.",
    remedy: "Speed up the sink, or write larger batches.",
    alert: { forMinutes: 5 },
    find: flowsWhere(
      ({ state, oldestSeconds }) => state === "running" && oldestSeconds > delaySecondsMax,
      (flow) => `too slow; ${waits(flow)}`,
    ),
  },
  flowStreamUnreadable: {
    severity: "warning",
    summary: "A flow cannot read from a stream.",
    remedy: "Create the stream, or correct the error that `akasa flows` shows.",
    alert: { forMinutes: 5 },
    find: flowsWhere(
      ({ state, error, streamLag }) => state === "running" && error !== "" && streamLag !== undefined,
      () => "cannot read from a stream",
    ),
  },
  flowInvalid: {
    severity: "warning",
    summary: "A flow's file or its connection file has an error.",
    remedy: "Correct the error that `akasa flows` shows.",
    message: (flow) => `the flow ${flow} has an error in its file`,
    alert: { name: "AkasaFlowFileInvalid", expression: "akasa_flow_file_invalid > 0", forMinutes: 5 },
    find: flowsWhere(
      ({ state, fileError }) => state === "invalid" || fileError !== undefined,
      (flow) =>
        flow.state === "invalid"
          ? `not running because of an invalid file; ${contents(flow)}`
          : "invalid file; the previous version is in use",
    ),
  },
  flowOrphaned: {
    severity: "warning",
    summary: "A flow has an orphaned queue.",
    remedy: "Restore the flow's file, or use `akasa flows move` or `akasa flows delete`.",
    message: (flow) => `the flow ${flow} has an orphaned queue`,
    alert: { name: "AkasaFlowQueueOrphaned", expression: "akasa_flow_orphaned_messages > 0", forMinutes: 15 },
    find: flowsWhere(
      ({ orphanedMessages = 0 }) => orphanedMessages > 0,
      (flow) => `orphaned queue; ${contents(flow)}${timeWindows(flow)}`,
    ),
  },
  flowMoving: {
    severity: "warning",
    summary: "A flow is not writing while its queue moves.",
    remedy: "Wait for the move. If the move does not end, look for errors in the log.",
    alert: { forMinutes: 15 },
    find: flowsWhere(
      ({ state }) => state === "moving",
      (flow) => `not writing during a queue move; ${contents(flow)}`,
      { graceSeconds: moveSecondsMax },
    ),
  },
};
