// The open and the closed time windows of one key. A period's `index` counts the periods since 1970.
import { bytesOf, type WindowContent } from "./window-content.ts";

/** An open time window. Its times are in milliseconds since 1970. */
export interface Period {
  readonly index: number;
  /** What the result takes from the first reading, in JSON. */
  readonly head: string;
  /** The readings in JSON. A chunk joins many short readings, because each string has an overhead. */
  readonly chunks: string[];
  /** The arrival and the time of the latest reading. */
  at: number;
  time: number;
}

/** `head` is present for the first readings of a period. */
export type PeriodChange =
  | readonly [action: "add", index: number, at: number, skew: number, readings: string, head?: string]
  | readonly [action: "close", first: number, last: number]
  | readonly [action: "reopen", after: number];

const chunkCharacters = 500;

/** Beyond this, the shortest gap between closed periods counts as closed too. */
const closedRangesMax = 8;

const overheadBytes = { period: 100, range: 32 } as const;

/** The content of a key in a step with `seconds`. */
export class Periods implements WindowContent {
  /** The period of the latest reading is last. */
  open: readonly Period[] = [];
  /** Ascending. Unlike a single watermark, they let neither a wrong time nor a live reading exclude earlier periods. */
  #closed: [first: number, last: number][] = [];
  #openBytes = 0;

  get bytes(): number {
    return this.#openBytes + this.#closed.length * overheadBytes.range;
  }

  isClosed(index: number): boolean {
    return this.#closed.some(([first, last]) => index >= first && index <= last);
  }

  hasClosedAfter(index: number): boolean {
    return (this.#closed.at(-1)?.[1] ?? index) > index;
  }

  find(index: number): Period | undefined {
    return this.open.findLast((period) => period.index === index);
  }

  apply(change: PeriodChange): void {
    if (change[0] === "close") return this.#close(change[1], change[2]);
    if (change[0] === "reopen") return this.#reopenAfter(change[1]);
    const [, index, at, skew, readings, head = ""] = change;
    const period = this.find(index) ?? { index, head, chunks: [""], at, time: at };
    if (period !== this.open.at(-1)) this.open = this.open.filter((other) => other !== period).concat(period);
    period.at = at;
    period.time = at + skew;
    const { chunks } = period;
    const last = chunks.at(-1) ?? "";
    if (last === "") this.#openBytes += bytesOfPeriod(period);
    if (last.length >= chunkCharacters) chunks.push(readings);
    else {
      // Unlike `+`, `join` returns a flat string.
      chunks[chunks.length - 1] = last === "" ? readings : [last, readings].join(",");
      this.#openBytes -= bytesOf(last);
    }
    this.#openBytes += bytesOf(chunks.at(-1) ?? "");
  }

  snapshot(): readonly PeriodChange[] {
    return [
      ...this.#closed.map(([first, last]) => ["close", first, last] as const),
      ...this.open.map(
        ({ index, at, time, chunks, head }) => ["add", index, at, time - at, chunks.join(","), head] as const,
      ),
    ];
  }

  #reopenAfter(index: number): void {
    this.#closed = this.#closed.filter(([first]) => first <= index);
    for (const range of this.#closed) range[1] = Math.min(range[1], index);
  }

  #close(first: number, last: number): void {
    const period = this.find(first);
    if (period !== undefined) this.#openBytes -= bytesOfPeriod(period);
    this.open = this.open.filter((other) => other !== period);
    if (this.isClosed(first)) return;
    let ranges = this.#closed.concat([[first, last]]).toSorted(([one], [other]) => one - other);
    for (;;) {
      const gaps = gapsOf(ranges);
      const shortest = Math.min(...gaps);
      if (shortest > 0 && ranges.length <= closedRangesMax) break;
      const at = gaps.indexOf(shortest);
      ranges = ranges.toSpliced(at, 2, [ranges[at]?.[0] ?? first, ranges[at + 1]?.[1] ?? last]);
    }
    this.#closed = ranges;
  }
}

/** The number of periods between each range and the next range. */
function gapsOf(ranges: readonly (readonly [number, number])[]): number[] {
  return ranges.map(([, last], at) => (ranges[at + 1]?.[0] ?? Infinity) - last - 1);
}

function bytesOfPeriod({ head, chunks }: Period): number {
  return chunks.reduce((sum, chunk) => sum + bytesOf(chunk), overheadBytes.period + bytesOf(head));
}
