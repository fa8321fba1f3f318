// The time windows of one key, and the times for which it has had windows. Times are in milliseconds since 1970.
import { bytesOf, type WindowContent } from "./window-content.ts";

/** A time window that still has its readings. */
export interface Period {
  readonly start: number;
  end: number;
  /** What the result takes from its first new reading, in JSON. Null while the window is suspended. */
  head: string | null;
  /** The readings in JSON. A chunk joins many short readings, because each string has an overhead. */
  readonly chunks: string[];
  /** The arrival and the time of the latest reading. */
  at: number;
  time: number;
}

/** A suspended window has had a result, but can open again. A closed window is final. */
export type PeriodChange =
  | readonly [action: "open", start: number, milliseconds: number, head: string | null]
  | readonly [action: "add", start: number, at: number, sinceStart: number, readings: string]
  | readonly [action: "suspend", start: number]
  | readonly [action: "close", start: number, milliseconds: number]
  | readonly [action: "forget", after: number];

const chunkCharacters = 500;

/** Older ranges are forgotten. To join them instead would make the readings between them late. */
const closedRangesMax = 8;

const overheadBytes = { period: 100, range: 32 } as const;

/** The content of a key in a step with `seconds`. */
export class Periods implements WindowContent {
  /** The open and the suspended windows. The window of the latest reading is last. */
  all: readonly Period[] = [];
  /** Most recent last. Unlike a watermark, they let neither a wrong time nor a live reading exclude earlier periods. */
  #closed: readonly (readonly [start: number, end: number])[] = [];
  #periodBytes = 0;

  get bytes(): number {
    return this.#periodBytes + this.#closed.length * overheadBytes.range;
  }

  get latest(): string | undefined {
    return this.all.at(-1)?.chunks.at(-1);
  }

  isClosed(time: number): boolean {
    return this.#closed.some(([start, end]) => time >= start && time < end);
  }

  hasClosedAfter(time: number): boolean {
    return this.#closed.some(([, end]) => end > time);
  }

  find(start: number): Period | undefined {
    return this.all.findLast((period) => period.start === start);
  }

  apply(change: PeriodChange): void {
    const start = change[1];
    if (change[0] === "forget") return this.#forgetAfter(start);
    if (change[0] === "close") return this.#close(start, start + change[2]);
    const period = this.find(start) ?? this.#create(start);
    if (change[0] === "add") return this.#add(period, change[2], start + change[3], change[4]);
    const head = change[0] === "open" ? change[3] : null;
    this.#periodBytes += bytesOf(head ?? "") - bytesOf(period.head ?? "");
    period.head = head;
    if (change[0] === "open") period.end = start + change[2];
  }

  snapshot(): readonly PeriodChange[] {
    const changes = this.#closed.map(([start, end]): PeriodChange => ["close", start, end - start]);
    for (const { start, end, at, time, chunks, head } of this.all)
      changes.push(["open", start, end - start, head], ["add", start, at, time - start, chunks.join(",")]);
    return changes;
  }

  #create(start: number): Period {
    const period = { start, end: start, head: null, chunks: [""], at: -Infinity, time: start };
    this.all = this.all.concat(period);
    this.#periodBytes += bytesOfPeriod(period);
    return period;
  }

  #add(period: Period, at: number, time: number, readings: string): void {
    if (period !== this.all.at(-1)) this.all = this.all.filter((other) => other !== period).concat(period);
    // A retried reading has an old arrival.
    period.at = Math.max(period.at, at);
    period.time = time;
    const { chunks } = period;
    const last = chunks.at(-1) ?? "";
    if (last.length >= chunkCharacters) chunks.push(readings);
    else {
      // Unlike `+`, `join` returns a flat string.
      chunks[chunks.length - 1] = last === "" ? readings : [last, readings].join(",");
      this.#periodBytes -= bytesOf(last);
    }
    this.#periodBytes += bytesOf(chunks.at(-1) ?? "");
  }

  #forgetAfter(time: number): void {
    this.#closed = this.#closed.filter(([start]) => start < time).map(([start, end]) => [start, Math.min(end, time)]);
  }

  #close(start: number, end: number): void {
    const period = this.find(start);
    if (period !== undefined) this.#periodBytes -= bytesOfPeriod(period);
    this.all = this.all.filter((other) => other !== period);
    let joined = [start, end] as const;
    const ranges = [];
    for (const range of this.#closed) {
      if (range[1] < start || range[0] > end) ranges.push(range);
      else joined = [Math.min(joined[0], range[0]), Math.max(joined[1], range[1])];
    }
    ranges.push(joined);
    this.#closed = ranges.slice(-closedRangesMax);
  }
}

function bytesOfPeriod({ head, chunks }: Period): number {
  return chunks.reduce((sum, chunk) => sum + bytesOf(chunk), overheadBytes.period + bytesOf(head ?? ""));
}
