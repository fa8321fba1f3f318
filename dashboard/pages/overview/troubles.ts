import { effect, signal } from "@preact/signals";
import { rateBetween, remembered, type Sample, samples, valueOf } from "../../api/live.ts";
import { dropText } from "../../api/explanations.ts";
import type { Texts } from "./texts.ts";

/** A health problem and how to fix it. */
export interface Trouble {
  readonly id: string;
  readonly text: string;
  readonly help: string;
  /** Seconds since the Unix epoch. */
  readonly since: number;
  /** True if the problem started before the first available sample. */
  readonly isOlder: boolean;
}

/** The available metric samples. */
interface KnownSamples {
  /** All metrics for the last five minutes. */
  readonly live: readonly Sample[];
  /** The live samples, preceded by the history of a few metrics if available. */
  readonly all: readonly Sample[];
}

type Span = Pick<Trouble, "since" | "isOlder">;

/** A problem counts as ongoing if its counter grew within this many seconds. */
const windowSeconds = 60;
/** The largest gap between the history and the live samples that still counts as continuous. */
const rememberedGapSeconds = 20;
const lateSeconds = 0.1;
/** Event loop delay is ignored during startup, when the broker is loading code. */
const startSeconds = 120;
const certificateDays = 14;
/** The queue usage at which a flow counts as almost full. */
const flowFilled = 0.8;
const inactiveFlowMetrics = ["akasa_flow_file_invalid", "akasa_flow_orphaned_messages"];

/** For each problem, returns when it started, or null if it is absent. */
const signs = {
  store: ({ all }) => heldIn(all, (sample) => valueOf(sample, "akasa_store_refuses") > 0),
  drops: ({ all }) => growthIn(all, "akasa_messages_dropped_total"),
  loop: ({ live }) => heldIn(live, isLate),
  certificate: ({ live }) =>
    heldIn(live, (sample) =>
      valuesOf(sample, "akasa_certificate_days_left").some((daysLeft) => daysLeft < certificateDays),
    ),
  flowQueue: ({ live }) =>
    heldIn(live, (sample) => valuesOf(sample, "akasa_flow_queue_ratio").some((value) => value >= flowFilled)),
  flow: ({ live }) =>
    heldIn(live, ({ values }) => Object.entries(values).some(([name, value]) => value > 0 && isRetrying(name))),
  flowInactive: ({ live }) =>
    heldIn(live, (sample) => inactiveFlowMetrics.some((name) => valuesOf(sample, name).some((value) => value > 0))),
  refused: ({ all }) => growthIn(all, "akasa_connections_refused_total"),
  nodes: ({ live }) => heldIn(live, (sample) => valuesOf(sample, "akasa_cluster_node_running").includes(0)),
  led: ({ live }) => heldIn(live, hasNoLeader),
} satisfies Readonly<Record<string, (samples: KnownSamples) => Span | null>>;

type TroubleId = keyof typeof signs;
const ids = Object.keys(signs) as TroubleId[];

/** The current problems. Their start times are kept after the samples have expired. */
const lasting = signal<ReadonlyMap<TroubleId, Span>>(new Map());

/** Evaluates every sample, on any page, until the returned function is called. */
export function watchTroubles(): () => void {
  return effect(() => {
    lasting.value = troublesAfter(lasting.peek(), samples.value, remembered.value);
  });
}

function troublesAfter(
  before: ReadonlyMap<TroubleId, Span>,
  live: readonly Sample[],
  past: readonly Sample[],
): ReadonlyMap<TroubleId, Span> {
  const found = new Map<TroubleId, Span>();
  const [first] = live;
  if (first === undefined) return found;
  // After a gap, there is no telling when within it a counter grew.
  const isJoined = first.time - (past.at(-1)?.time ?? 0) <= rememberedGapSeconds;
  const all = isJoined ? [...past.filter(({ time }) => time < first.time), ...live] : live;
  for (const id of ids) {
    const span = signs[id]({ live, all });
    if (span === null) continue;
    const known = before.get(id);
    // Keep the earliest start: loading the history can improve the estimate, and expiring samples would worsen it.
    const isBetter = known === undefined || span.since < known.since || (span.since === known.since && !span.isOlder);
    found.set(id, isBetter ? span : known);
  }
  return found;
}

/** Returns the current problems. Empty if the broker is healthy. */
export function troubles(labels: Texts): Trouble[] {
  const messages: Readonly<Record<TroubleId, readonly [text: string, help: string]>> = {
    store: [labels.storeRefuses, labels.storeRefusesHelp],
    drops: [[labels.drops, ...growingDrops(samples.value)].join(": "), labels.dropsHelp],
    loop: [labels.loopLate, labels.loopLateHelp],
    certificate: [labels.certificateEnds, labels.certificateEndsHelp],
    flowQueue: [labels.flowFull, labels.flowFullHelp],
    flow: [labels.flowFails, labels.flowFailsHelp],
    flowInactive: [labels.flowInactive, labels.flowInactiveHelp],
    refused: [labels.limitReached, labels.limitReachedHelp],
    nodes: [labels.nodesGone, labels.seeNodes],
    led: [labels.leaderMissing, labels.seeNodes],
  };
  return Array.from(lasting.value, ([id, span]) => ({ id, text: messages[id][0], help: messages[id][1], ...span }));
}

/** Returns since when a condition has held, or null if it does not hold. */
function heldIn(list: readonly Sample[], holds: (sample: Sample) => boolean): Span | null {
  let at = list.length;
  while (at > 0 && holds(list[at - 1] as Sample)) at--;
  const begin = list[at];
  return begin === undefined ? null : spanFrom(list, begin.time);
}

/** Returns since when a counter has been growing without a long pause, or null if it is not growing. */
function growthIn(list: readonly Sample[], name: string): Span | null {
  let later = list.at(-1);
  let begin: number | null = null;
  for (const sample of list.toReversed()) {
    const pauseBegan = begin ?? list.at(-1)?.time ?? 0;
    if (valueOf(later, name) > valueOf(sample, name)) begin = sample.time;
    else if (pauseBegan - sample.time > windowSeconds) break;
    later = sample;
  }
  return begin === null ? null : spanFrom(list, begin);
}

function spanFrom(list: readonly Sample[], since: number): Span {
  const started = valueOf(list.at(-1), "process_start_time_seconds");
  return { since, isOlder: since === list[0]?.time && since - started > windowSeconds };
}

function isLate(sample: Sample): boolean {
  const isStarting = sample.time - valueOf(sample, "process_start_time_seconds") < startSeconds;
  return !isStarting && valuesOf(sample, "akasa_shard_loop_delay_max_seconds").some((value) => value > lateSeconds);
}

/** A standalone broker has no leader, which is not a problem. */
function hasNoLeader(sample: Sample): boolean {
  return valuesOf(sample, "akasa_cluster_node_running").length > 0 && valueOf(sample, "akasa_cluster_has_leader") === 0;
}

/** Returns the reasons for messages dropped since the page was opened. */
function growingDrops(live: readonly Sample[]): string[] {
  const last = live.at(-1);
  if (last === undefined) return [];
  const before = live.find(({ time }) => time >= last.time - windowSeconds);
  const names = Object.keys(last.values).filter((name) => rateBetween(before, last, name) > 0);
  const reasons = names.map((name) => /^akasa_messages_dropped_total\{reason="(\w+)"\}$/.exec(name)?.[1]);
  const texts = reasons.flatMap((reason) => (reason === undefined ? [] : [dropText(reason)]));
  return texts.length === 0 ? [] : [texts.join("; ")];
}

function isRetrying(name: string): boolean {
  return name.startsWith("akasa_flow_state{") && name.includes('state="retrying"');
}

function valuesOf(sample: Sample, name: string): number[] {
  return Object.entries(sample.values).flatMap(([key, value]) => (key.startsWith(name) ? [value] : []));
}
