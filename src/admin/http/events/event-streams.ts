import type { ServerResponse } from "node:http";
import type { Clock, Timer } from "../../../foundation/base/mod.ts";
import type { StreamLimit } from "./stream-limit.ts";

/** Maximum bytes buffered per reader. Further events are dropped and reported in a `gap` event. */
const waitingBytesMax = 1024 * 1024;
/**
 * Maximum events per kind and second; further events are only counted. A broker that drops 100,000 messages per second
 * cannot afford to report each.
 */
const eventsPerSecondMax = 1000;
/** A reader that stalls for this long is disconnected, which frees its stream. */
const idleTimeoutMilliseconds = 10_000;
/** Interval of the keep-alive comments. Must be shorter than the idle timeout. */
const keepAliveMilliseconds = 5000;

/**
 * Starts emitting events of one kind until the result is disposed. Called only while the kind has readers.
 * @param missed reports the number of dropped events
 */
export type EventSource = (emit: (event: object) => void, missed: (events: number) => void) => Disposable;

/** Events for a single reader, such as a trace. */
export interface OwnEvents {
  readonly kind: string;
  readonly source: EventSource;
}

/** The account that reads a stream. */
export interface StreamReader {
  /** Shared by all instances of {@link EventStreams}. */
  readonly limit: StreamLimit;
  /** The limit applies to each group separately. */
  readonly group: string;
  /** Polled every few seconds; the stream ends when it returns false. */
  readonly isAuthorized: () => boolean;
}

interface Stream {
  readonly response: ServerResponse;
  readonly kinds: ReadonlySet<string>;
  readonly reader: StreamReader;
  missed: number;
  /** Stops the reader's private events. */
  own: Disposable | null;
}

/** Server-sent event streams. A kind without readers costs nothing. */
export class EventStreams {
  readonly #clock: Clock;
  readonly #sources: Readonly<Record<string, EventSource>>;
  readonly #states: readonly string[];
  readonly #streams = new Set<Stream>();
  readonly #running = new Map<string, Disposable>();
  /** Events per kind in the current second. */
  readonly #counts = new Map<string, number>();
  #second = 0;
  #keepAlive: Timer | null = null;

  /** @param states kinds whose sources first emit the current state. They are restarted for every new reader. */
  constructor(clock: Clock, sources: Readonly<Record<string, EventSource>>, states: readonly string[] = []) {
    this.#clock = clock;
    this.#sources = sources;
    this.#states = states;
  }

  /**
   * Starts a stream on the response.
   * @param own the reader's private events, or null
   * @throws Problem if too many streams are open
   */
  open(response: ServerResponse, kinds: ReadonlySet<string>, reader: StreamReader, own: OwnEvents | null = null): void {
    // The reader disconnected while the request was handled, so no close event would free the stream.
    if (response.destroyed) return;
    response.once("close", reader.limit.acquire(reader.group));
    response.writeHead(200, {
      "content-type": "text/event-stream",
      "cache-control": "no-store",
      // Disable response buffering in proxies.
      "x-accel-buffering": "no",
    });
    response.req.socket.setTimeout(idleTimeoutMilliseconds);
    response.write("retry: 2000\n\n");
    const stream: Stream = { response, kinds, reader, missed: 0, own: null };
    this.#streams.add(stream);
    response.once("close", () => this.#remove(stream));
    for (const kind of kinds) {
      if (this.#states.includes(kind)) this.#stopSource(kind);
      this.#startSource(kind);
    }
    if (own !== null) {
      const emit = (event: object): void => send(stream, textOf(own.kind, event));
      stream.own = own.source(emit, (events) => (stream.missed += events));
    }
    this.#keepAlive ??= this.#scheduleKeepAlive();
  }

  /** True while no stream is open. */
  get isIdle(): boolean {
    return this.#streams.size === 0;
  }

  /** Ends all streams with a `stopping` event. */
  stop(): void {
    for (const stream of this.#streams) this.#end(stream, "event: stopping\ndata: {}\n\n");
  }

  /** Ends the streams whose credentials are no longer valid, without waiting for the next keep-alive. */
  endUnauthorized(): void {
    for (const stream of this.#streams) if (!stream.reader.isAuthorized()) this.#end(stream, ":\n\n");
  }

  /** Removes the stream first: a slow reader may take a while to finish, and a write after the end would throw. */
  #end(stream: Stream, text: string): void {
    this.#remove(stream);
    stream.response.end(takeGap(stream) + text);
  }

  #startSource(kind: string): void {
    const source = this.#sources[kind];
    if (source === undefined || this.#running.has(kind)) return;
    this.#running.set(
      kind,
      source(
        (event) => this.#emit(kind, event),
        (events) => this.#miss(kind, events),
      ),
    );
  }

  /** Stops the source of a kind, if it is running. */
  #stopSource(kind: string): void {
    const source = this.#running.get(kind);
    this.#running.delete(kind);
    source?.[Symbol.dispose]();
  }

  #emit(kind: string, event: object): void {
    if (this.#isTooMany(kind)) {
      this.#miss(kind, 1);
      return;
    }
    const text = textOf(kind, event);
    for (const stream of this.#streams) if (stream.kinds.has(kind)) send(stream, text);
  }

  #miss(kind: string, events: number): void {
    for (const stream of this.#streams) if (stream.kinds.has(kind)) stream.missed += events;
  }

  #isTooMany(kind: string): boolean {
    const second = Math.floor(this.#clock.now() / 1000);
    if (second !== this.#second) this.#counts.clear();
    this.#second = second;
    const count = (this.#counts.get(kind) ?? 0) + 1;
    this.#counts.set(kind, count);
    return count > eventsPerSecondMax;
  }

  #remove(stream: Stream): void {
    this.#streams.delete(stream);
    stream.own?.[Symbol.dispose]();
    stream.own = null;
    for (const kind of this.#running.keys()) {
      if (![...this.#streams].some(({ kinds }) => kinds.has(kind))) this.#stopSource(kind);
    }
    if (this.#streams.size > 0) return;
    this.#keepAlive?.cancel();
    this.#keepAlive = null;
  }

  #scheduleKeepAlive(): Timer {
    return this.#clock.after(keepAliveMilliseconds, () => {
      this.#keepAlive = this.#scheduleKeepAlive();
      for (const stream of this.#streams) {
        // Report a trailing gap, which no later event would flush.
        if (stream.reader.isAuthorized()) stream.response.write(`${takeGap(stream)}:\n\n`);
        else this.#end(stream, ":\n\n");
      }
    });
  }
}

/** JSON escapes line breaks, so client data cannot inject an event. */
function textOf(kind: string, event: object): string {
  return `event: ${kind}\ndata: ${JSON.stringify(event)}\n\n`;
}

function send(stream: Stream, text: string): void {
  const { response } = stream;
  if (response.writableLength > waitingBytesMax) {
    stream.missed++;
    return;
  }
  response.write(takeGap(stream) + text);
}

/** Returns a `gap` event with the number of dropped events, or "" if none were dropped. */
function takeGap(stream: Stream): string {
  const events = stream.missed;
  stream.missed = 0;
  return events === 0 ? "" : textOf("gap", { events });
}
