import { localName, tenantField } from "../../foundation/protocol/mod.ts";
import type { Hitter } from "./heavy-hitters.ts";
import type { OperationShard } from "./operation.ts";
import type { TenantArgs } from "./tenants.ts";

/** The kinds of watches: connects and disconnects, dropped messages, denials, or a trace of one client or topic. */
export const watchKinds = ["clients", "dropped", "denied", "trace"] as const;

/** One of {@link watchKinds}. */
export type WatchKind = (typeof watchKinds)[number];

/** Identifies a watch. The watch stays active as long as it is polled at least every ten seconds. */
export interface WatchArgs extends TenantArgs {
  /** A random ID for the watch. */
  readonly watch: string;
  readonly kind: WatchKind;
  /** Only events of this client. */
  readonly clientId?: string;
  /** Only events on topics that match this filter. */
  readonly topic?: string;
  /** False omits the `sent` events of a trace. */
  readonly deliveries?: boolean;
}

/** An event collected by a watch. */
export interface WatchedEvent {
  /** Milliseconds since the Unix epoch. */
  readonly time: number;
  readonly [name: string]: unknown;
}

/** The events since the previous poll. */
export interface WatchReport {
  readonly events: readonly WatchedEvent[];
  /** The number of events dropped because the buffer was full. */
  readonly missed: number;
}

export const noEvents: WatchReport = Object.freeze({ events: [], missed: 0 });

/** Merges the shards' events in chronological order. */
export function joinReports(parts: readonly WatchReport[]): WatchReport {
  const events = parts.flatMap((part) => part.events).toSorted((a, b) => a.time - b.time);
  return { events, missed: parts.reduce((sum, { missed }) => sum + missed, 0) };
}

/** One processing step of a traced message. */
export interface Span {
  /** A `flow` span lasts from the message's arrival until the flow has finished with it. */
  readonly name: "receive" | "route" | "deliver" | "flow";
  /** Hexadecimal, as in `traceparent`. */
  readonly traceId: string;
  readonly parentId: string;
  readonly spanId: string;
  /** Fractional milliseconds since the Unix epoch. */
  readonly start: number;
  readonly end: number;
  readonly topic: string;
  /** The publisher, or the subscriber for a `deliver` span. */
  readonly clientId: string;
  /** The message's tenant, if it has one. */
  readonly tenant?: string;
  readonly payloadBytes: number;
  /** Whether the message had subscribers, or why it was refused. */
  readonly outcome?: string;
  readonly flow?: string;
  /** Why the flow gave up on the message. */
  readonly problem?: string;
}

/** The spans since the previous poll. */
export interface SpansReport {
  readonly spans: readonly Span[];
  /** The number of spans dropped because the buffer was full. */
  readonly missed: number;
}

export const noSpans: SpansReport = Object.freeze({ spans: [], missed: 0 });

/** The spans of all shards. */
export function joinSpans(parts: readonly SpansReport[]): SpansReport {
  return {
    spans: parts.flatMap(({ spans }) => spans),
    missed: parts.reduce((sum, { missed }) => sum + missed, 0),
  };
}

/** The measures that `top` can rank by. */
export const talkerSums = ["messagesIn", "bytesIn", "messagesOut", "bytesOut", "dropped"] as const;

/** One of {@link talkerSums}. */
export type TalkerSum = (typeof talkerSums)[number];

/** Arguments of the `top` operation. */
export interface TopArgs extends TenantArgs {
  /** A random ID. Counting starts with the first call and stops when the ID is no longer polled. */
  readonly watch: string;
  readonly by: TalkerSum;
  /** The maximum number of clients and of topics in the result. */
  readonly limit: number;
  /** Stops counting after this call, instead of a minute later. */
  readonly isLast?: boolean;
}

/** A busy client or topic. Shards report qualified names, which {@link joinTalkers} splits. */
export type Talker = Hitter & { readonly tenant?: string };

/** The busiest clients and topics since the first call. */
export interface TalkersReport {
  readonly clients: readonly Talker[];
  readonly topics: readonly Talker[];
  /** The maximum undercount of each entry. */
  readonly error: number;
}

export const noTalkers: TalkersReport = Object.freeze({ clients: [], topics: [], error: 0 });

/** Merges the shards' counts. */
export function joinTalkers(parts: readonly TalkersReport[], _missing: number, { limit }: TopArgs): TalkersReport {
  return {
    clients: joined(parts.map(({ clients }) => clients)).slice(0, limit),
    topics: joined(parts.map(({ topics }) => topics)).slice(0, limit),
    error: parts.reduce((sum, { error }) => sum + error, 0),
  };
}

function joined(lists: readonly (readonly Hitter[])[]): Talker[] {
  const sums = new Map<string, number>();
  for (const { name, count } of lists.flat()) sums.set(name, (sums.get(name) ?? 0) + count);
  return Array.from(sums, ([name, count]) => ({ name: localName(name), ...tenantField(name), count })).toSorted(
    (a, b) => b.count - a.count,
  );
}

// The collectors (watches.ts) are loaded on first use.

/** Returns the events since the previous call with the same `watch` ID. */
export async function readWatch({ watches }: OperationShard, args: WatchArgs): Promise<WatchReport> {
  return (await watches()).read(args);
}

/** Tracing starts with the first call and stops after ten seconds without a call. Supports only one reader. */
export async function readSpans({ watches }: OperationShard): Promise<SpansReport> {
  return (await watches()).readSpans();
}

/**
 * Returns all of this shard's counts, not only the highest: small counts on several shards can add up to a top entry.
 */
export async function readTalkers({ watches }: OperationShard, args: TopArgs): Promise<TalkersReport> {
  return (await watches()).readTalkers(args);
}
