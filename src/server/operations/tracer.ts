import { ownText, type Random } from "../../foundation/base/mod.ts";
import type { FlowTap } from "../../processing/flow/mod.ts";
import { Limit, type MessageTap, PublishOutcome, type Statistics } from "../../mqtt/session/mod.ts";
import type { Publication } from "../../storage/store/mod.ts";
import { localName, tenantField } from "../../foundation/protocol/mod.ts";
import type { Span, SpansReport } from "./watch-args.ts";

/** Dependencies of a {@link Tracer}. */
export interface TracerOptions {
  /** Returns high-resolution monotonic milliseconds. */
  readonly now: () => number;
  readonly wallTime: () => number;
  readonly random: Random;
  readonly statistics: Statistics;
}

/** The publisher's trace context (W3C Trace Context, section 3.2). */
interface TraceContext {
  readonly traceId: string;
  readonly parentId: string;
}

/** Maximum number of buffered spans. Further spans are dropped and counted. */
const spansMax = 2048;

/** Topics and client IDs are truncated to this length, because one message can have thousands of spans. */
const nameCharactersMax = 256;

/** The encoded prefix of a `traceparent` User Property with a 55-byte value (MQTT 5.0 section 2.2.2.2). */
const property = Buffer.from("\x26\x00\x0btraceparent\x00\x37", "latin1");
const valueBytes = 0x37;

/** Version, trace ID, parent ID and flags. Version ff and all-zero IDs are invalid. */
const traceParent = /^(?!ff)[\da-f]{2}-(?!0{32})([\da-f]{32})-(?!0{16})([\da-f]{16})-([\da-f]{2})$/;

const outcomeNames = new Map<number | null, string>(
  Object.entries(PublishOutcome).map(([name, value]) => [value, name]),
);

/** A message that is being routed. */
interface Routing extends TraceContext {
  readonly publication: Publication;
  readonly start: number;
}

/**
 * Records spans for messages whose `traceparent` has the sampled flag. The spans are children of the publisher's span,
 * as are the subscribers' spans, because User Properties are forwarded unchanged [MQTT-3.3.2-17].
 */
export class Tracer implements MessageTap, FlowTap {
  readonly #options: TracerOptions;
  /** The origin of the monotonic clock, in milliseconds since the Unix epoch. */
  #epoch = 0;
  /** A stack, because routing can nest: a delivery may close a connection, which publishes its will. */
  readonly #routing: Routing[] = [];
  #spans: Span[] = [];
  #missed = 0;
  /** Caches the last message's context, which a fan-out requests once per subscriber. */
  #last: Publication | null = null;
  #lastSerial = -1;
  #lastContext: TraceContext | null = null;

  constructor(options: TracerOptions) {
    this.#options = options;
    this.#setEpoch();
  }

  published(publication: Publication): void {
    const context = this.#contextOf(publication);
    if (context !== null) this.#routing.push({ ...context, publication, start: this.#options.now() });
  }

  routed(publication: Publication, outcome: PublishOutcome | null): void {
    const routing = this.#routing.at(-1);
    if (routing === undefined || routing.publication !== publication) return;
    this.#routing.pop();
    const { start } = routing;
    const received = this.#add("receive", routing, { publication, start: publication.receivedAt });
    const within = { traceId: routing.traceId, parentId: received };
    this.#add("route", within, { publication, start, outcome: outcomeNames.get(outcome) ?? "failed" });
  }

  sent(clientId: string, publication: Publication): void {
    const context = this.#contextOf(publication);
    if (context !== null) this.#add("deliver", context, { publication, start: publication.receivedAt, clientId });
  }

  done(flow: string, publication: Publication, problem: string | null): void {
    const context = this.#contextOf(publication);
    if (context === null) return;
    const details = { publication, start: publication.receivedAt, flow };
    this.#add("flow", context, problem === null ? details : { ...details, problem });
  }

  /** Returns and clears the buffered spans. */
  take(): SpansReport {
    const report = { spans: this.#spans, missed: this.#missed };
    this.#spans = [];
    this.#missed = 0;
    // Do not keep a possibly large message alive.
    this.#last = null;
    this.#setEpoch();
    return report;
  }

  /**
   * The wall clock is truncated to milliseconds, so the largest offset is the most accurate, unless the clock was set.
   */
  #setEpoch(): void {
    const { wallTime, now } = this.#options;
    const epoch = wallTime() - now();
    this.#epoch = Math.abs(epoch - this.#epoch) > 2 ? epoch : Math.max(epoch, this.#epoch);
  }

  /** Returns null for untraced messages. */
  #contextOf(publication: Publication): TraceContext | null {
    const { propertiesStart: start, propertiesEnd: end } = publication;
    if (end - start < property.length + valueBytes) return null;
    if (publication !== this.#last || publication.serial !== this.#lastSerial) {
      this.#last = publication;
      this.#lastSerial = publication.serial;
      this.#lastContext = contextIn(publication.bytes.subarray(start, end));
    }
    return this.#lastContext;
  }

  /** Records a span and returns its ID. */
  #add(
    name: Span["name"],
    { traceId, parentId }: TraceContext,
    details: Pick<Span, "start"> & Partial<Span> & { readonly publication: Publication },
  ): string {
    const { random, statistics, now } = this.#options;
    const spanId = [0, 0]
      .map(() =>
        random
          .below(2 ** 32)
          .toString(16)
          .padStart(8, "0"),
      )
      .join("");
    if (this.#spans.length >= spansMax) {
      this.#missed++;
      statistics.reached(Limit.traceSpans);
      return spanId;
    }
    const { publication, start, clientId = publication.publisherId, ...others } = details;
    const { topic, payloadStart, payloadEnd } = publication;
    const message = {
      topic: shortened(localName(topic.name)),
      ...tenantField(topic.name),
      clientId: shortened(localName(clientId)),
      payloadBytes: payloadEnd - payloadStart,
    };
    const time = { start: this.#epoch + start, end: this.#epoch + now() };
    this.#spans.push({ name, traceId, parentId, spanId, ...time, ...message, ...others });
    return spanId;
  }
}

/**
 * Truncates a name into a copy that does not retain the original. A split surrogate pair would invalidate the export.
 */
function shortened(name: string): string {
  return name.length <= nameCharactersMax ? name : ownText(name.slice(0, nameCharactersMax).toWellFormed(), name);
}

function contextIn(properties: Buffer): TraceContext | null {
  const found = properties.indexOf(property);
  if (found < 0) return null;
  const start = found + property.length;
  const [, traceId, parentId, flags = ""] =
    traceParent.exec(properties.toString("latin1", start, start + valueBytes)) ?? [];
  // Respect the publisher's sampling decision.
  const isSampled = (Number.parseInt(flags, 16) & 1) === 1;
  return traceId === undefined || parentId === undefined || !isSampled ? null : { traceId, parentId };
}
