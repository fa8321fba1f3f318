// The time windows of one key, and the times for which it has had results. Times are in milliseconds since 1970.
// Earlier versions can replay these changes: they ignore the elements that they do not know.
import { idOfHead } from "./closed-window.ts";
import { hasDigest } from "./recent-ids.ts";
import { bytesOf, type WindowContent } from "./window-content.ts";

/** `outage`: the key fell silent in the window, or the window follows a gap, so a backlog may continue it. */
export type ClosingCause = "outage" | "progress";

/** A time window that still has its readings. A closed window opens again for a correction. */
export interface Period {
  readonly start: number;
  end: number;
  isOpen: boolean;
  /** What the result takes from its first new reading, in JSON. Null while the window is closed. */
  head: string | null;
  /** The result of `senderOf` for the first result, which its corrections repeat. Null if they need not. */
  sender: string | null;
  /** The readings in JSON. A chunk joins many short readings, because each string has an overhead. */
  chunks: readonly string[];
  /** The running totals of the readings that precede `chunks`, in JSON; null if the window has all its readings. */
  totals: string | null;
  /** The length of the start of the joined `chunks` that results have had. */
  written: number;
  /** The digests of the last readings, in their order, and in chunks too. */
  ids: readonly string[];
  /** The first and the last arrival. */
  firstAt: number;
  at: number;
  /** The latest time of a reading. */
  time: number;
  /** Why and when the window last gave a result. Null before the first result. */
  cause: ClosingCause | null;
  closedAt: number;
  /** The id of the first result, if it is known. */
  firstId: string | null;
  /** The sizes of `chunks` and `ids`. */
  characters: number;
  bytes: number;
  idBytes: number;
}

/** `suspend` closes a window. `close` removes its readings, which makes it final. `join` bounds the final ranges. */
export type PeriodChange =
  | readonly [action: "open", start: number, milliseconds: number, head: string | null, totals?: string]
  | readonly [
      action: "add",
      start: number,
      at: number,
      sinceStart: number,
      readings: string,
      ids?: string,
      sinceFirstAt?: number,
    ]
  | readonly [
      action: "suspend",
      start: number,
      at?: number,
      cause?: ClosingCause,
      firstId?: string | null,
      written?: number,
      sender?: string | null,
    ]
  | readonly [action: "close", start: number, milliseconds: number]
  | readonly [action: "join", rangesMax: number]
  | readonly [action: "forget", after: number];

type Range = readonly [start: number, end: number];

const chunkCharacters = 500;

/** Beyond `max`, a gap between two final ranges becomes final too. The ranges beyond `min` are spare memory. */
export const finalRanges = { min: 8, max: 256 } as const;

const overheadBytes = { open: 100, closed: 400, range: 32 } as const;

const none: readonly string[] = [];
const noPeriods: readonly Period[] = [];

/** The content of a key in a step with `seconds`. */
export class Periods implements WindowContent {
  /** The open and the closed windows. The window of the latest reading is last. */
  all: readonly Period[] = [];
  /** The open windows among them, least recently used first. */
  open: readonly Period[] = [];
  /** The ids of open windows. They are not limited by `max_bytes`, so that they never cause an eviction. */
  exemptBytes = 0;
  /** The head of the latest result, while there are closed windows. A move needs it to correct such a window. */
  lastHead: string | null = null;
  /**
   * The starts and ends of the final ranges, in ascending order. Unlike a watermark, they let neither a wrong time nor
   * a live reading exclude earlier periods. A window in `all` takes precedence.
   */
  #final: readonly number[] = [];
  /** No window ends after this time, so a reading of a new period needs no search. */
  #end = -Infinity;
  /** The result of {@link lastAtOutages}, until such a window changes. */
  #atOutages: readonly Period[] | null = null;
  #openBytes = 0;
  #closedBytes = 0;

  get bytes(): number {
    return this.#openBytes + this.spareBytes + Math.min(this.#final.length / 2, finalRanges.min) * overheadBytes.range;
  }

  get spareBytes(): number {
    const rangeBytes = Math.max(0, this.#final.length / 2 - finalRanges.min) * overheadBytes.range;
    return this.#closedBytes + bytesOfOptional(this.lastHead) + rangeBytes;
  }

  get latest(): string | undefined {
    return this.all.at(-1)?.chunks.at(-1);
  }

  /** No window and no final range ends after this time. */
  get end(): number {
    return Math.max(this.#end, this.#final.at(-1) ?? -Infinity);
  }

  /** The window that contains a time. */
  find(time: number): Period | undefined {
    return time >= this.#end ? undefined : this.all.findLast(({ start, end }) => time >= start && time < end);
  }

  /** The last closed windows whose cause is an outage, oldest first. @param count the same in each call */
  lastAtOutages(count: number): readonly Period[] {
    if (this.#atOutages !== null) return this.#atOutages;
    let found = noPeriods;
    for (let index = this.all.length - 1; index >= 0 && found.length < count; index--) {
      const period = this.all[index];
      if (period?.isOpen === false && period.cause === "outage") found = [period].concat(found);
    }
    return (this.#atOutages = found);
  }

  isFinal(time: number): boolean {
    return this.#final.findLastIndex((bound) => bound <= time) % 2 === 0;
  }

  /** True if any part of a period has a window or is final. */
  overlaps([start, end]: Range): boolean {
    // The window of the latest reading is the usual match, and is last.
    if (start < this.#end && this.all.findLast((period) => period.end > start && period.start < end)) return true;
    return this.isFinal(start) || this.#final.some((bound) => bound > start && bound < end);
  }

  /** Shortens a period around a time that has no window, so that it overlaps no window from before an edit. */
  fit([start, end]: Range, time: number): Range {
    let [from, to] = [start, end];
    const exclude = (bound: number): void => {
      if (bound <= time) from = Math.max(from, bound);
      else to = Math.min(to, bound);
    };
    this.#final.forEach(exclude);
    for (const period of start < this.#end ? this.all : noPeriods)
      if (period.end > start && period.start < end) exclude(period.end <= time ? period.end : period.start);
    return [from, to];
  }

  /** True if a window has a reading with this digest. */
  static has({ ids }: Period, digest: string): boolean {
    return ids.some((chunk) => hasDigest(chunk, digest));
  }

  apply(change: PeriodChange): void {
    const start = change[1];
    if (change[0] === "join") return this.#setFinal(this.#ranges(), change[1]);
    if (change[0] === "forget")
      return this.#setFinal(this.#ranges().map(([from, to]) => [from, Math.min(to, change[1])]));
    if (change[0] === "close") return this.#finalize(start, start + change[2]);
    const known = start >= this.#end ? undefined : this.all.findLast((period) => period.start === start);
    if (known !== undefined) this.#count(known, -1);
    const period = known ?? emptyPeriod(start);
    if (known === undefined) this.all = this.all.toSpliced(this.all.length, 0, period);
    else if (change[0] === "add" && period !== this.all.at(-1))
      this.all = this.all.toSpliced(this.all.lastIndexOf(period), 1).concat(period);
    if (change[0] === "suspend") this.lastHead = period.head ?? this.lastHead;
    if (change[0] === "add") add(period, change);
    else if (change[0] === "suspend") suspend(period, change);
    else {
      [period.end, period.head, period.isOpen] = [start + change[2], change[3], change[3] !== null];
      if (!period.isOpen) period.cause = "outage";
      period.totals = change[4] ?? period.totals;
    }
    this.#count(period, 1);
    // Version 0.7.0 adds the first reading before it opens the window.
    this.#end = Math.max(this.#end, period.end, start + 1);
    if (!period.isOpen || period !== this.open.at(-1)) this.open = movedToEnd(this.open, period);
    if (this.#closedBytes === 0) this.lastHead = null;
  }

  snapshot(): readonly PeriodChange[] {
    const last = this.all.findLast(({ isOpen }) => !isOpen);
    const periods = this.all.map((period) => (period === last ? { ...period, head: this.lastHead } : period));
    return [...this.finalChanges(), ...periods.flatMap(changesOf)];
  }

  /** The part of the snapshot that has the final ranges. */
  finalChanges(): readonly (PeriodChange & readonly ["close", number, number])[] {
    return this.#ranges().map(([start, end]) => ["close", start, end - start] as const);
  }

  /** The window that becomes final is usually the oldest, and extends the last final range. */
  #finalize(start: number, end: number): void {
    const index = this.all.findIndex((period) => period.start === start);
    const period = this.all[index];
    if (period !== undefined) {
      this.#count(period, -1);
      this.all = this.all.toSpliced(index, 1);
      if (period.isOpen) this.open = this.open.toSpliced(this.open.indexOf(period), 1);
    }
    if (this.#closedBytes === 0) this.lastHead = null;
    if (this.#final.at(-1) === start) this.#final = this.#final.toSpliced(-1, 1, Math.max(start, end));
    else this.#setFinal([...this.#ranges(), [start, end]]);
  }

  #count({ isOpen, cause, head, sender, totals, bytes, idBytes }: Period, sign: 1 | -1): void {
    if (!isOpen && cause === "outage") this.#atOutages = null;
    const own = bytes + bytesOfOptional(head) + bytesOfOptional(sender) + bytesOfOptional(totals);
    if (isOpen) {
      this.#openBytes += sign * (overheadBytes.open + own);
      this.exemptBytes += sign * idBytes;
    } else this.#closedBytes += sign * (overheadBytes.closed + own + idBytes);
  }

  #ranges(): Range[] {
    const bounds = this.#final;
    return Array.from({ length: bounds.length / 2 }, (_, at) => [bounds[2 * at] ?? 0, bounds[2 * at + 1] ?? 0]);
  }

  #setFinal(ranges: readonly Range[], rangesMax: number = finalRanges.max): void {
    const bounds: number[] = [];
    for (const [start, end] of ranges.toSorted(([one], [other]) => one - other)) {
      const last = bounds.at(-1) ?? -Infinity;
      if (start >= end) continue;
      if (start > last) bounds.push(start, end);
      else bounds[bounds.length - 1] = Math.max(last, end);
    }
    // To forget a range instead would let one resent reading replace a row. A long or recent gap may be an outage.
    const gapAt = (index: number): number => (bounds[index + 1] ?? 0) - (bounds[index] ?? 0);
    while (bounds.length > 2 * rangesMax) {
      let shortest = 1;
      for (let index = 3; index < bounds.length / 2; index += 2) if (gapAt(index) < gapAt(shortest)) shortest = index;
      bounds.splice(shortest, 2);
    }
    // A copy has no spare capacity.
    this.#final = bounds.slice();
  }
}

/** The changes that create a window. */
export function changesOf(period: Period): PeriodChange[] {
  const { start, end, isOpen, head, chunks, ids, firstAt, at, time, cause, closedAt, firstId } = period;
  const bare = ["open", start, end - start, head] as const;
  const open = period.totals === null ? bare : ([...bare, period.totals] as const);
  const added = ["add", start, at, time - start, chunks.join(","), ids.join(""), at - firstAt] as const;
  if (cause === null) return [open, added];
  const suspended = ["suspend", start, closedAt, cause, firstId, period.written, period.sender] as const;
  return [open, added, suspended, ...(isOpen ? [bare] : [])];
}

/** The changes that replace a window by another version of it. */
export function rewriting(period: Period): PeriodChange[] {
  return [["close", period.start, 0], ...changesOf(period)];
}

/** The readings that no result has had, in JSON and separated by commas. */
export function unwrittenOf({ chunks, written }: Period): string {
  return chunks.join(",").slice(written + Math.sign(written));
}

/** The open windows after a change of one window. Unlike `filter`, `toSpliced` leaves no spare capacity. */
function movedToEnd(open: readonly Period[], period: Period): readonly Period[] {
  const index = open.indexOf(period);
  const others = index < 0 ? open : open.toSpliced(index, 1);
  return period.isOpen ? others.toSpliced(others.length, 0, period) : others;
}

function bytesOfOptional(json: string | null): number {
  return json === null ? 0 : bytesOf(json);
}

function emptyPeriod(start: number): Period {
  return {
    start,
    end: start,
    isOpen: false,
    head: null,
    sender: null,
    chunks: none,
    totals: null,
    written: 0,
    ids: none,
    firstAt: Infinity,
    at: -Infinity,
    time: start,
    cause: null,
    closedAt: 0,
    firstId: null,
    characters: 0,
    bytes: 0,
    idBytes: 0,
  };
}

function add(period: Period, change: Extract<PeriodChange, { 0: "add" }>): void {
  const [, start, at, sinceStart, readings, ids = "", sinceFirstAt = 0] = change;
  // A retried reading has an old arrival.
  period.firstAt = Math.min(period.firstAt, at - sinceFirstAt);
  period.at = Math.max(period.at, at);
  period.time = Math.max(period.time, start + sinceStart);
  const { chunks } = period;
  const last = chunks.at(-1) ?? "";
  period.characters += readings.length + Math.sign(chunks.length);
  period.chunks = appended(chunks, readings, ",");
  period.bytes += bytesOf(period.chunks.at(-1) ?? "") - (period.chunks === chunks ? bytesOf(last) : 0);
  if (ids === "") return;
  period.ids = appended(period.ids, ids, "");
  period.idBytes += ids.length;
}

function suspend(period: Period, change: Extract<PeriodChange, { 0: "suspend" }>): void {
  const [, , at = period.at, cause = "outage", firstId, written, sender = period.sender] = change;
  // A snapshot of version 0.8.0 does not tell which readings of a reopened window are new, so all of them count as new.
  period.written = written ?? (firstId !== undefined && period.at > at ? 0 : period.characters);
  if (firstId !== undefined) period.firstId = firstId;
  else if (period.head !== null) period.firstId ??= idOfHead(period.head);
  [period.isOpen, period.cause, period.closedAt] = [false, cause, at];
  [period.head, period.sender] = [null, sender];
}

/** Extends the last chunk in place, or returns a list with a new chunk. */
function appended(chunks: readonly string[], text: string, separator: string): readonly string[] {
  const last = chunks.at(-1);
  if (last === undefined || last.length >= chunkCharacters) return chunks.concat(text);
  // Unlike `+`, `join` returns a flat string.
  (chunks as string[])[chunks.length - 1] = [last, text].join(separator);
  return chunks;
}
