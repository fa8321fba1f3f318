import { signal } from "@preact/signals";
import { account, call, findAccount, isLimitedToTenant } from "./client.ts";

/** A sample of all metrics, named as in /metrics. */
export interface Sample {
  /** Seconds since the Unix epoch. */
  readonly time: number;
  readonly values: Readonly<Record<string, number>>;
}

/** A client or message event. */
export interface Happening {
  readonly number: number;
  readonly kind: string;
  readonly time: string;
  readonly fields: Readonly<Record<string, string | number | boolean | null | undefined>>;
}

/** A line of the broker's log. */
export interface LogLine {
  readonly number: number;
  readonly time: string;
  readonly level: string;
  readonly message: string;
  readonly fields: Readonly<Record<string, unknown>>;
}

/** Samples of the last five minutes, the newest last. */
export const samples = signal<readonly Sample[]>([]);
/** Chart history from before the page was opened: a few metrics without labels, at 10 s resolution. */
export const past = signal<readonly Sample[]>([]);
/** The last day's history of the metrics in {@link rememberedNames}. */
export const remembered = signal<readonly Sample[]>([]);
/** The newest first. */
export const logLines = signal<readonly LogLine[]>([]);
/** The newest first. */
export const happenings = signal<readonly Happening[]>([]);
/** The state of the event stream. */
export const connection = signal<"connecting" | "open" | "stopping">("connecting");

const samplesMax = 300;
const happeningsMax = 500;
const kinds = ["clients", "dropped", "denied"] as const;
const retryMilliseconds = 2000;

let stream: EventSource | null = null;
let count = 0;

/** Follows the broker's events until {@link unfollow}. */
export function follow(): void {
  if (stream !== null) return;
  // The metric history and the log cover the whole broker.
  if (!isLimitedToTenant()) void readPast();
  stream = new EventSource("api/v1/events");
  stream.addEventListener("open", () => {
    connection.value = "open";
    if (!isLimitedToTenant()) void readLog();
  });
  stream.addEventListener("error", lost);
  stream.addEventListener("stopping", () => (connection.value = "stopping"));
  stream.addEventListener("metrics", ({ data }: MessageEvent<string>) => {
    const { time, values } = JSON.parse(data) as { time: string; values: Record<string, number> };
    const next = { time: Date.parse(time) / 1000, values };
    samples.value = [...samples.value.slice(1 - samplesMax), next];
  });
  stream.addEventListener("log", ({ data }: MessageEvent<string>) => {
    const line = { ...(JSON.parse(data) as Omit<LogLine, "number">), number: ++count };
    logLines.value = [line, ...logLines.value.slice(0, happeningsMax - 1)];
  });
  for (const kind of kinds) {
    stream.addEventListener(kind, ({ data }: MessageEvent<string>) => {
      const { time, ...fields } = JSON.parse(data) as { time: string };
      happenings.value = [{ number: ++count, kind, time, fields }, ...happenings.value.slice(0, happeningsMax - 1)];
    });
  }
}

/** Prepends the log lines from before the page was opened. */
async function readLog(): Promise<void> {
  const { items } = await call<{ readonly items: readonly Omit<LogLine, "number">[] }>("log").catch(() => ({
    items: [],
  }));
  const newest = items.at(-1)?.time ?? "";
  const since = logLines.value.filter(({ time }) => time > newest);
  logLines.value = [...since, ...items.toReversed().map((line) => ({ ...line, number: ++count }))];
}

const pastNames = ["akasa_clients", "akasa_messages_published_total", "akasa_messages_delivered_total"];
const pastMax = 30;
/** Metrics whose history shows when a problem started. */
const rememberedNames = [
  "akasa_messages_dropped_total",
  "akasa_connections_refused_total",
  "akasa_store_refuses",
] as const;
const rememberedSeconds = 86_400;

/** Seeds the charts from the broker's metric history. Without it, they start empty. */
async function readPast(): Promise<void> {
  const hour = await readSeries([...pastNames, ...rememberedNames], {});
  past.value = hour.slice(-pastMax);
  remembered.value = hour;
  const from = new Date(Date.now() - rememberedSeconds * 1000).toISOString();
  const day = await readSeries(rememberedNames, { from, step: "60" });
  const begin = hour[0]?.time ?? Infinity;
  remembered.value = [...day.filter(({ time }) => time < begin), ...hour];
}

/** Returns an empty list if the request fails. */
async function readSeries(names: readonly string[], parameters: Readonly<Record<string, string>>): Promise<Sample[]> {
  const query = new URLSearchParams({ ...parameters, names: names.join() });
  const series = await call<{
    readonly from: string;
    readonly stepSeconds: number;
    readonly values: Readonly<Record<string, readonly (number | null)[]>>;
  }>(`metrics?${query}`).catch(() => null);
  if (series === null) return [];
  const begin = Date.parse(series.from) / 1000;
  return (series.values[names[0] ?? ""] ?? []).flatMap((known, index): Sample[] => {
    if (known === null) return [];
    const values = Object.fromEntries(names.map((name) => [name, series.values[name]?.[index] ?? 0]));
    return [{ time: begin + index * series.stepSeconds, values }];
  });
}

/**
 * Replaces the browser's automatic reconnect. A broker restart ends all sessions, and the browser would log every 401.
 */
function lost(): void {
  connection.value = "connecting";
  stream?.close();
  stream = null;
  setTimeout(() => void followAgain(), retryMilliseconds);
}

async function followAgain(): Promise<void> {
  if (!account.value || stream !== null) return;
  const found = await findAccount().catch(() => undefined);
  if (found === undefined) lost();
  else if (found !== null) follow();
}

export function unfollow(): void {
  stream?.close();
  stream = null;
  samples.value = [];
  past.value = [];
  remembered.value = [];
  happenings.value = [];
  logLines.value = [];
}

/** Returns a metric's value. A name without labels returns the sum over all labels. */
export function valueOf(sample: Sample | undefined, name: string): number {
  if (sample === undefined) return 0;
  const exact = sample.values[name];
  if (exact !== undefined) return exact;
  let sum = 0;
  for (const [key, value] of Object.entries(sample.values)) if (key.startsWith(`${name}{`)) sum += value;
  return sum;
}

/** Returns a counter's per-second rate at each sample except the first. */
export function rates(list: readonly Sample[], name: string): number[] {
  return list.slice(1).map((sample, index) => rateBetween(list[index], sample, name));
}

/** Returns a counter's per-second rate between two samples. */
export function rateBetween(before: Sample | undefined, after: Sample | undefined, name: string): number {
  if (before === undefined || after === undefined || after.time <= before.time) return 0;
  // Counters reset when the broker restarts.
  return Math.max(0, valueOf(after, name) - valueOf(before, name)) / (after.time - before.time);
}
