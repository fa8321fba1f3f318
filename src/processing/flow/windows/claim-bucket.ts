// The claims of the rows whose digests begin alike. A flow has many more rows than keys if a result has several rows,
// so the claims are lines of two strings, which take a tenth of the memory of separate records.
import { isSpelledAlike, noSpelling } from "./row-spelling.ts";
import { bytesOf, type WindowContent } from "./window-content.ts";

/** A key's use of a row. Periods are given by their starts, in milliseconds since 1970. */
export interface Claim {
  /** The digest of the row, independently of its period. */
  readonly row: string;
  readonly key: string;
  /** A digest of the table and the columns of the row key. Rows with different layouts are different rows. */
  readonly layout: string;
  /** See `spellingOf`. */
  readonly spelledBy: string;
  readonly first: number;
  readonly last: number;
  /** True if a wrong clock has put the periods into the future. The key has another claim for its other periods. */
  readonly isAhead: boolean;
  /** A forgotten claim may have the row up to this period. */
  readonly unknownUntil: number;
  /** The columns that the key has written, except those that only describe the device. Null: all columns. */
  readonly readings: readonly string[] | null;
}

export type ClaimChange =
  | readonly [action: "set", lines: string, ahead: string]
  | readonly [action: "replace", line: string]
  | readonly [action: "forgetOldest"]
  | readonly [action: "reach", until: number]
  | readonly [action: "forgotten", layout: string, spelledBy: string, until: number];

/** Ends the line of a claim on the future. */
const aheadMark = ">";

/** The memory of an entry in the map of forgotten periods. */
const forgottenBytes = 200;

/** Further spellings of a layout in a bucket count as no spelling. */
const spellingsMax = 8;

/** The content of one window of the step with the claims. */
export class ClaimBucket implements WindowContent {
  readonly spareBytes = 0;
  readonly latest: undefined;
  /** No claim on the future has an earlier `last`. */
  earliestAhead: number = Infinity;
  /** Least recent first. Each line begins with a semicolon. */
  #lines = "";
  /** The lines of the claims on the future. */
  #ahead = "";
  #oldest: Claim | null = null;
  /** The latest forgotten period of each layout and spelling. */
  readonly #forgotten = new Map<string, ClaimChange & { 0: "forgotten" }>();

  get bytes(): number {
    return bytesOf("") + this.#lines.length + this.aheadBytes;
  }

  get aheadBytes(): number {
    return this.#ahead.length;
  }

  /** The lines count twice, because a log without room for changes would be rewritten after every few claims. */
  get exemptBytes(): number {
    return this.#lines.length + this.aheadBytes + forgottenBytes * this.#forgotten.size;
  }

  /** The least recent claim that is not on the future. */
  get oldest(): Claim | null {
    return (this.#oldest ??= this.#lines === "" ? null : claimAt(this.#lines, 0));
  }

  get claims(): Claim[] {
    return this.claimsOf("");
  }

  claimsOf(row: string): Claim[] {
    return [...claimsIn(this.#lines, row), ...claimsIn(this.#ahead, row)];
  }

  unknownUntil({ layout, spelledBy }: Pick<Claim, "layout" | "spelledBy">): number {
    let latest = -Infinity;
    for (const [, otherLayout, otherSpelledBy, until] of this.#forgotten.values())
      if (otherLayout === layout && !isSpelledAlike(spelledBy, otherSpelledBy)) latest = Math.max(latest, until);
    return latest;
  }

  apply(change: ClaimChange): void {
    this.#oldest = null;
    if (change[0] === "set") [this.#lines, this.#ahead, this.earliestAhead] = [change[1], change[2], -Infinity];
    else if (change[0] === "forgetOldest") this.#forgetOldest();
    else if (change[0] === "reach") this.#reach(change[1]);
    else if (change[0] === "replace") this.#replace(change[1]);
    else if (change[3] > (this.#forgotten.get(`${change[1]} ${change[2]}`)?.[3] ?? -Infinity))
      this.#forgotten.set(`${change[1]} ${change[2]}`, change);
  }

  snapshot(): readonly ClaimChange[] {
    return [...this.#forgotten.values(), ["set", this.#lines, this.#ahead]];
  }

  #replace(line: string): void {
    if (line.endsWith(aheadMark)) {
      this.#ahead = replaced(this.#ahead, line);
      this.earliestAhead = Math.min(this.earliestAhead, claimAt(line, 0).last);
    } else this.#lines = replaced(this.#lines, line);
  }

  #forgetOldest(): void {
    const { row, key, layout, spelledBy, last } = claimAt(this.#lines, 0);
    const known = [...this.#forgotten.values()].filter(([, other]) => other === layout);
    const fits = known.length < spellingsMax || this.#forgotten.has(`${layout} ${spelledBy}`);
    this.#lines = this.#lines.slice(endOf(this.#lines, 0));
    this.apply(["forgotten", layout, fits ? spelledBy : noSpelling, last]);
    for (const other of this.claimsOf(row))
      if (other.key !== key && other.unknownUntil < last) this.#replace(lineOf({ ...other, unknownUntil: last }));
  }

  /** The claims whose time has come take their places among the others, so that they displace no later claim. */
  #reach(until: number): void {
    const claims = this.claims.map((claim) => (claim.last > until ? claim : { ...claim, isAhead: false }));
    [this.#lines, this.#ahead] = linesOf(claims);
    this.earliestAhead = claims.reduce((min, { isAhead, last }) => (isAhead ? Math.min(min, last) : min), Infinity);
  }
}

/** Returns one claim for two claims of a key on a row. */
export function joined(one: Claim, other: Claim): Claim {
  return {
    ...one,
    first: Math.min(one.first, other.first),
    last: Math.max(one.last, other.last),
    unknownUntil: Math.max(one.unknownUntil, other.unknownUntil),
    readings: one.readings && other.readings && [...new Set([...one.readings, ...other.readings])],
  };
}

/** Removes the claim that `line` identifies, and appends `line`. */
function replaced(lines: string, line: string): string {
  const at = lines.indexOf(line.slice(0, line.indexOf("|") + 1));
  // Unlike `+`, `join` returns a flat string.
  return (at < 0 ? [lines, line] : [lines.slice(0, at), lines.slice(endOf(lines, at)), line]).join("");
}

function claimsIn(lines: string, row: string): Claim[] {
  const claims: Claim[] = [];
  for (let at = lines.indexOf(`;${row}`); at >= 0; at = lines.indexOf(`;${row}`, at + 1))
    claims.push(claimAt(lines, at));
  return claims;
}

function endOf(lines: string, start: number): number {
  const next = lines.indexOf(";", start + 1);
  return next < 0 ? lines.length : next;
}

/** Joins the claims that would have the same line, and sorts them by their last periods. */
export function linesOf(claims: readonly Claim[]): [lines: string, ahead: string] {
  const same = Map.groupBy(claims, ({ row, key, spelledBy, isAhead }) => `${row} ${spelledBy} ${isAhead} ${key}`);
  const sorted = Array.from(same.values(), (each) => each.reduce(joined)).toSorted((a, b) => a.last - b.last);
  const join = (isAhead: boolean): string =>
    sorted.map((each) => (each.isAhead === isAhead ? lineOf(each) : "")).join("");
  return [join(false), join(true)];
}

/** A line is ASCII and needs no escapes in JSON. The part before `|` identifies the claim. */
export function lineOf({ row, key, layout, spelledBy, first, last, isAhead, unknownUntil, readings }: Claim): string {
  const periods = [first, last - first].map((time) => time.toString(36));
  const unknown = unknownUntil === -Infinity ? "" : unknownUntil.toString(36);
  const columns = readings === null ? [] : ["", ...readings.map((name) => encodeURIComponent(name))];
  const facts = [layout, ...periods, unknown, ...columns].join(",");
  return `;${row},${encodeURIComponent(key)},${spelledBy}|${facts}${isAhead ? aheadMark : ""}`;
}

function claimAt(lines: string, start: number): Claim {
  const end = endOf(lines, start);
  const isAhead = lines.endsWith(aheadMark, end);
  const line = lines.slice(start + 1, isAhead ? end - aheadMark.length : end);
  const [row = "", key = "", spelledBy = "", layout = "", ...rest] = line.split(/[,|]/);
  const [first = 0, span = 0] = rest.slice(0, 2).map((text) => Number.parseInt(text, 36));
  const [unknown = "", marker, ...columns] = rest.slice(2);
  return {
    row,
    key: decodeURIComponent(key),
    layout,
    spelledBy,
    first,
    last: first + span,
    isAhead,
    unknownUntil: unknown === "" ? -Infinity : Number.parseInt(unknown, 36),
    readings: marker === undefined ? null : columns.map((name) => decodeURIComponent(name)),
  };
}
