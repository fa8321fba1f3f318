// Reads the numeric history of one topic from a stream. It needs no browser, so that tests can run it directly.
import type { ApiSchemas } from "../../../src/admin/http/api-types.ts";
import { DownsampledSeries, type SeriesPoint } from "./downsampled-series.ts";
import { booleanOf, jsonLinesOf, numberOf, textOf, wholePayload } from "./payload.ts";

/** The response of `GET /streams/NAME/messages`. */
export interface StreamPage {
  readonly items: readonly Pick<ApiSchemas["StreamMessage"], "time" | "payload" | "encoding" | "payloadBytes">[];
  readonly next: string | null;
  readonly nextOffset: number;
  readonly skipped: number;
}

/** What has been read so far. */
export interface HistorySnapshot {
  /** "partial": the budget is used up. "current": the reader has reached the end of the stream. */
  readonly phase: "loading" | "partial" | "current";
  /** The path of the plotted field. Empty until a message has a number. */
  readonly field: string;
  /** True if all values of the field are booleans, which are 0 or 1. */
  readonly isBoolean: boolean;
  /** The paths of the numbers and booleans that were found. */
  readonly fields: readonly string[];
  readonly points: readonly SeriesPoint[];
  readonly messages: number;
  /** Messages of any topic that were deleted or corrupt. */
  readonly skipped: number;
}

/** Options of {@link StreamHistory}. */
export interface HistoryOptions {
  /** The length of the time range, which ends now. */
  readonly seconds: number;
  /** Empty for the first number, or else the first boolean. */
  readonly field: string;
  /** Requests the topic's messages with these further query parameters. */
  readonly request: (query: Readonly<Record<string, string>>) => Promise<StreamPage>;
}

/** The work after which the user must ask for more. Each request scans a limited part of the stream. */
export const budget = { requests: 100, payloadBytes: 32_000_000 } as const;

const fieldsMax = 100;

/** Reads a time range page by page, and then follows new messages. */
export class StreamHistory {
  readonly #options: HistoryOptions;
  readonly #series = new DownsampledSeries();
  readonly #fields = new Set<string>();
  #position: Readonly<Record<string, string>>;
  #spent = { requests: 0, payloadBytes: 0 };
  #snapshot: HistorySnapshot;
  #reading: Promise<HistorySnapshot> | null = null;

  constructor(options: HistoryOptions) {
    this.#options = options;
    this.#position = { from: `since:${options.seconds}s` };
    this.#snapshot = {
      phase: "loading",
      field: options.field,
      isBoolean: true,
      fields: [],
      points: [],
      messages: 0,
      skipped: 0,
    };
  }

  /** Reads the next page, unless the budget is used up. Overlapping calls share one request. */
  read(): Promise<HistorySnapshot> {
    if (this.#snapshot.phase === "partial") return Promise.resolve(this.#snapshot);
    return (this.#reading ??= this.#readPage().finally(() => (this.#reading = null)));
  }

  /** Grants a new budget. */
  resume(): void {
    this.#spent = { requests: 0, payloadBytes: 0 };
    this.#snapshot = { ...this.#snapshot, phase: "loading" };
  }

  async #readPage(): Promise<HistorySnapshot> {
    const { items, next, nextOffset, skipped } = await this.#options.request({ ...this.#position, limit: "1000" });
    const before = this.#snapshot;
    let { field, isBoolean } = before;
    for (const message of items) {
      const { numbers, booleans } = valuesOf(textOf(message) ?? "");
      for (const [path, state] of booleans) numbers.set(path, state);
      for (const path of numbers.keys()) if (this.#fields.size < fieldsMax) this.#fields.add(path);
      field ||= numbers.keys().next().value ?? "";
      const value = numbers.get(field);
      if (value !== undefined) isBoolean &&= booleans.has(field);
      if (value !== undefined) this.#series.add(Date.parse(message.time) / 1000, value);
      this.#spent.payloadBytes += message.payloadBytes;
    }
    this.#series.dropBefore((this.#series.points.at(-1)?.time ?? 0) - this.#options.seconds);
    this.#position = next === null ? { from: `offset:${nextOffset}` } : { after: next };
    this.#spent.requests++;
    // Following is free as long as one request per poll keeps up.
    if (next === null && before.phase === "current") this.#spent = { requests: 0, payloadBytes: 0 };
    const isSpent = this.#spent.requests >= budget.requests || this.#spent.payloadBytes >= budget.payloadBytes;
    return (this.#snapshot = {
      phase: next === null ? "current" : isSpent ? "partial" : "loading",
      field,
      isBoolean,
      fields: [...this.#fields],
      points: [...this.#series.points],
      messages: before.messages + items.length,
      skipped: before.skipped + skipped,
    });
  }
}

/** The numbers and the booleans of a JSON payload or a plain value, by their paths. */
function valuesOf(text: string): Record<"numbers" | "booleans", Map<string, number>> {
  const [numbers, booleans] = [new Map<string, number>(), new Map<string, number>()];
  for (const { path, token } of jsonLinesOf(text) ?? [{ path: wholePayload, token: text }]) {
    const [number, state] = [numberOf(token), booleanOf(token)];
    if (path !== null && number !== null) numbers.set(path, number);
    else if (path !== null && state !== null) booleans.set(path, state);
  }
  return { numbers, booleans };
}
