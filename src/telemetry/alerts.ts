import { isIntendedDrop } from "../base/mod.ts";
import type { MetricValues } from "./metric-values.ts";

/** The kinds of alerts, most severe first. */
export const alertKinds = [
  "storeFailing",
  "storeAlmostFull",
  "noLeader",
  "nodeDown",
  "messagesDropped",
  "flowQueueFull",
  "flowRetrying",
  "flowInvalid",
  "flowOrphaned",
  "hookErrors",
  "eventLoopLate",
  "certificateExpiring",
  "clientIdConflict",
  "connectionsRefused",
] as const;

/** One of {@link alertKinds}. */
export type AlertKind = (typeof alertKinds)[number];

/** A current problem that needs an operator. */
export interface Alert {
  readonly kind: AlertKind;
  /** The affected flow, node, certificate user, hook point or client, or the reason of drops. May be empty. */
  readonly subject: string;
  /** The tenant of the affected client. */
  readonly tenant?: string;
  /** When the problem was first detected, in milliseconds since the Unix epoch. */
  readonly since: number;
  /** For problems that are counted: the number of occurrences since then. */
  readonly count?: number;
}

type Finding = Pick<Alert, "kind" | "subject">;

/** A counted problem lasts until its counter has not grown for this long. */
const quietMilliseconds = 60_000;
const lateSeconds = 0.1;
/** Event loop delay is ignored during startup, when the broker is loading code. */
const startSeconds = 120;
/** The queue usage at which a flow counts as almost full. */
const flowFilled = 0.8;

/** Detects problems in successive samples of the metrics. */
export class AlertDetector {
  /** The last values of the counters. They are 0 when the broker starts. */
  readonly #counters = new Map<string, number>();
  #alerts = new Map<string, Alert & { readonly lastAt: number }>();

  /** The problems as of the last sample. */
  get alerts(): Alert[] {
    return Array.from(this.#alerts.values(), (entry) => {
      const { lastAt: _, ...alert } = entry;
      return alert;
    });
  }

  /** @param time milliseconds since the Unix epoch */
  record(time: number, values: MetricValues): void {
    const before = this.#alerts;
    const isRecent = (lastAt: number): boolean => Math.abs(time - lastAt) < quietMilliseconds;
    this.#alerts = new Map([...before].filter(([, { count, lastAt }]) => count !== undefined && isRecent(lastAt)));
    for (const finding of conditionsIn(values, time)) {
      const key = keyOf(finding);
      this.#alerts.set(key, { ...finding, since: before.get(key)?.since ?? time, lastAt: time });
    }
    for (const { value, ...finding } of countersIn(values)) {
      const key = keyOf(finding);
      const growth = value - (this.#counters.get(key) ?? 0);
      this.#counters.set(key, value);
      if (growth <= 0) continue;
      const { since = time, count = 0 } = this.#alerts.get(key) ?? {};
      this.#alerts.set(key, { ...finding, since, count: count + growth, lastAt: time });
    }
  }
}

function keyOf({ kind, subject }: Finding): string {
  return `${kind} ${subject}`;
}

/** The problems that one sample shows. */
function conditionsIn(values: MetricValues, time: number): Finding[] {
  const where = (kind: AlertKind, name: string, label: string, holds: (value: number) => boolean): Finding[] =>
    seriesOf(values, name, label).flatMap(({ subject, value }) => (holds(value) ? [{ kind, subject }] : []));
  const isClustered = seriesOf(values, "akasa_cluster_node_running", "node").length > 0;
  const isStarting = time / 1000 - (values["process_start_time_seconds"] ?? 0) < startSeconds;
  const retrying = Object.fromEntries(Object.entries(values).filter(([key]) => key.endsWith('state="retrying"}')));
  return [
    ...where("storeFailing", "akasa_store_refuses", "", (value) => value > 0),
    ...where("storeAlmostFull", "akasa_store_almost_full", "", (value) => value > 0),
    ...where("noLeader", "akasa_cluster_has_leader", "", (value) => isClustered && value === 0),
    ...where("nodeDown", "akasa_cluster_node_running", "node", (value) => value === 0),
    ...where("flowQueueFull", "akasa_flow_queue_ratio", "flow", (value) => value >= flowFilled),
    ...seriesOf(retrying, "akasa_flow_state", "flow")
      .filter(({ value }) => value > 0)
      .map(({ subject }): Finding => ({ kind: "flowRetrying", subject })),
    ...where("flowInvalid", "akasa_flow_file_invalid", "flow", (value) => value > 0),
    ...where("flowOrphaned", "akasa_flow_orphaned_messages", "flow", (value) => value > 0),
    ...where("eventLoopLate", "akasa_shard_loop_delay_max_seconds", "", (value) => !isStarting && value > lateSeconds),
    ...where("certificateExpiring", "akasa_certificate_expiring", "name", (value) => value > 0),
  ];
}

/** The counters whose growth is a problem. */
function countersIn(values: MetricValues): (Finding & { readonly value: number })[] {
  const drops = seriesOf(values, "akasa_messages_dropped_total", "reason");
  const refusals = seriesOf(values, "akasa_connections_refused_total", "");
  return [
    ...drops
      .filter(({ subject }) => !isIntendedDrop(subject))
      .map((one) => ({ kind: "messagesDropped" as const, ...one })),
    ...seriesOf(values, "akasa_hook_errors_total", "point").map((one) => ({ kind: "hookErrors" as const, ...one })),
    ...refusals.map((one) => ({ kind: "connectionsRefused" as const, ...one })),
  ];
}

/** Returns the series of a metric, each with the value of one label. */
function seriesOf(values: MetricValues, name: string, label: string): { subject: string; value: number }[] {
  const pattern = new RegExp(String.raw`[{,]${label}=("(?:[^"\\]|\\.)*")`);
  return Object.entries(values)
    .filter(([key]) => key === name || key.startsWith(`${name}{`))
    .map(([key, value]) => ({ subject: JSON.parse(pattern.exec(key)?.[1] ?? '""') as string, value }));
}
