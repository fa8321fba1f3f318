import { type Clock, type LogFeed, type LogLine, type Timer, randomToken } from "../../../foundation/base/mod.ts";
import type { Broker } from "../../../server/broker/mod.ts";
import type { WatchedEvent, WatchArgs } from "../../../server/operations/mod.ts";
import { shownPayload } from "../schemas/message-schema.ts";
import type { EventSource } from "./event-streams.ts";
import type { Reading } from "../../problems/mod.ts";
import { metricValues, tenantMetricValues } from "../../telemetry/mod.ts";

/** Dependencies of the event sources. */
export interface EventDependencies {
  readonly broker: Broker;
  readonly clock: Clock;
  readonly read: () => Promise<Reading>;
  /** Null if the log is not exposed. */
  readonly log: LogFeed | null;
}

const metricsMilliseconds = 1000;
const watchMilliseconds = 200;

/** Returns the source for each kind of event. */
export function eventSources(dependencies: EventDependencies): Readonly<Record<EventKind, EventSource>> {
  const { clock, log } = dependencies;
  const now = (): string => new Date(clock.wallTime()).toISOString();
  return {
    metrics: (emit) => everySecond(dependencies, (reading) => emit({ time: now(), values: metricValues(reading) })),
    clients: watched(dependencies, { kind: "clients" }),
    dropped: watched(dependencies, { kind: "dropped" }),
    denied: watched(dependencies, { kind: "denied" }),
    flows: (emit) => {
      const known = new Map<string, string>();
      return everySecond(dependencies, ({ flows }) => {
        for (const { name: flow, state, error, almostFull } of flows) {
          const text = JSON.stringify([state, error, almostFull]);
          if (known.get(flow) !== text) emit({ time: now(), flow, state, error, almostFull });
          known.set(flow, text);
        }
      });
    },
    log: (emit) => log?.listen((line) => emit(shownLine(line))) ?? { [Symbol.dispose]: () => {} },
  };
}

/** Returns the sources of the events of one tenant, or of the clients without a tenant. */
export function tenantEventSources(
  dependencies: EventDependencies,
  tenant: string | null,
): Readonly<Record<string, EventSource>> {
  const { broker, clock } = dependencies;
  const watches = (["clients", "dropped", "denied"] as const).map(
    (kind) => [kind, watched(dependencies, { kind, tenant })] as const,
  );
  const metrics: EventSource = (emit) =>
    repeatedly(clock, metricsMilliseconds, async () => {
      const [report] = await broker.call("tenants", { tenant });
      const time = new Date(clock.wallTime()).toISOString();
      return () => {
        if (report !== undefined) emit({ time, values: tenantMetricValues(report) });
      };
    });
  return { ...Object.fromEntries(watches), ...(tenant === null ? {} : { metrics }) };
}

/** The kinds of events. */
export const eventKinds = ["metrics", "clients", "dropped", "denied", "flows", "log"] as const;

/** One of {@link eventKinds}. */
export type EventKind = (typeof eventKinds)[number];

/** Returns a source that polls the shards for collected events several times per second. */
export function watched(
  { broker, clock }: EventDependencies,
  wanted: Omit<WatchArgs, "watch">,
  watch: string = randomToken(),
): EventSource {
  return (emit, missed) => {
    const args = { ...wanted, watch };
    return repeatedly(clock, watchMilliseconds, async () => {
      const report = await broker.call("watch", args);
      return () => {
        for (const event of report.events) emit(shown(event));
        if (report.missed > 0) missed(report.missed);
      };
    });
  };
}

/** Like {@link watched}, but resolves only once all shards are collecting, so that the reader misses no later event. */
export async function watchedFromNow(
  dependencies: EventDependencies,
  wanted: Omit<WatchArgs, "watch">,
): Promise<EventSource> {
  const watch = randomToken();
  await dependencies.broker.call("watch", { ...wanted, watch });
  return watched(dependencies, wanted, watch);
}

/** A log line in the API. */
export type ShownLine = Omit<LogLine, "time"> & { readonly time: string };

/** A log line as every role may read it. */
export function shownLine(line: LogLine): ShownLine {
  const { detail: _, ...others } = detailedLine(line);
  return others;
}

/** A log line with the text that viewers must not read in `detail`: an error message, or a line of the access file. */
export function detailedLine({ time: milliseconds, ...line }: LogLine): ShownLine {
  const time = new Date(milliseconds).toISOString();
  const { rule, ...fields } = line.fields;
  const quotesAccessFile = typeof rule === "string" && "line" in fields;
  return quotesAccessFile ? { time, ...line, fields, detail: rule } : { time, ...line };
}

/** Converts an event for the API, with its payload as text or base64. */
function shown({ time, payload, ...fields }: WatchedEvent): object {
  const event = { time: new Date(time).toISOString(), ...fields };
  if (!(payload instanceof Uint8Array)) return event;
  return { ...event, ...shownPayload(Buffer.from(payload), Number(fields["payloadBytes"])) };
}

/** One snapshot per second serves all readers. */
function everySecond({ clock, read }: EventDependencies, publish: (reading: Reading) => void): Disposable {
  return repeatedly(clock, metricsMilliseconds, async () => {
    const reading = await read();
    return () => publish(reading);
  });
}

/**
 * Polls until disposed. Each poll returns a function that emits its results. The interval starts when a poll completes,
 * so a busy broker is polled less often.
 */
function repeatedly(clock: Clock, milliseconds: number, poll: () => Promise<() => void>): Disposable {
  let timer: Timer | null = null;
  let isDisposed = false;
  const next = async (): Promise<void> => {
    // A stopping broker no longer responds. Readers are notified when their streams end.
    const publish = await poll().catch(() => null);
    if (isDisposed) return;
    publish?.();
    timer = clock.after(milliseconds, () => void next());
  };
  void next();
  return {
    [Symbol.dispose]: () => {
      isDisposed = true;
      timer?.cancel();
    },
  };
}
