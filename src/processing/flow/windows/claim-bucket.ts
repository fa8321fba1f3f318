// The claims of the rows whose digests begin alike. A flow has many more rows than keys if a result has several rows,
// so the claims are lines of two strings, which take a tenth of the memory of separate records.
//
// A group is one claim on several rows that spell their keys. It names no key, because the spelling implies the key.
import { digestOf, hasDigest, idCharacters, indexOfDigest } from "./recent-ids.ts";
import { isSpelledAlike, noSpelling } from "./row-spelling.ts";
import { bytesOf, type WindowContent } from "./window-content.ts";

/** A key's use of a row. Periods are given by their starts, in milliseconds since 1970. */
export interface Claim {
  /** The digest of the row, independently of its period. A group has the digests of all its rows. */
  readonly row: string;
  readonly key: string;
  /** A digest of the table and the columns of the row key. Rows with different layouts are different rows. */
  readonly layout: string;
  /** See `spellingOf`. */
  readonly spelledBy: string;
  readonly first: number;
  readonly last: number;
  /** True if a wrong clock has put `last` into the future. */
  readonly isAhead: boolean;
  /** A forgotten claim may have the row up to this period. */
  readonly unknownUntil: number;
  /** The columns that the key has written, except those that only describe the device. Null: all columns. */
  readonly readings: readonly string[] | null;
}

type Spelling = Pick<Claim, "layout" | "spelledBy">;

export type ClaimChange =
  | readonly [action: "set", lines: string, ahead: string]
  | readonly [action: "replace", line: string]
  | readonly [action: "group", line: string]
  | readonly [action: "forgetOldest"]
  | readonly [action: "reach", until: number]
  | readonly [action: "forgotten", layout: string, spelledBy: string, until: number];

/** Ends the line of a claim on the future. */
const aheadMark = ">";

/** Begins the `key` of a group, which is then not JSON. */
const groupMark = "*";

/** The memory of an entry in the map of forgotten periods. */
const forgottenBytes = 200;

/** Further spellings of a layout in a bucket count as no spelling. */
const spellingsMax = 8;

/** The content of one window of the step with the claims. */
export class ClaimBucket implements WindowContent {
  readonly spareBytes = 0;
  readonly latest: undefined;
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
    return [...claimsIn(this.#lines, ";"), ...claimsIn(this.#ahead, ";")];
  }

  /** The earliest `last` among the claims on the future. */
  get earliestAhead(): number {
    return claimsIn(this.#ahead, ";").reduce((earliest, { last }) => Math.min(earliest, last), Infinity);
  }

  claimsOf(row: string): Claim[] {
    return [...claimsIn(this.#lines, row), ...claimsIn(this.#ahead, row)].filter((each) => hasDigest(each.row, row));
  }

  /** Returns the group on the future that has the row of a claim. */
  groupOf(claim: Claim): Claim | undefined {
    return claimsIn(this.#ahead, claim.row).find((each) => hasDigest(each.row, claim.row) && takes(each, claim));
  }

  unknownUntil({ layout, spelledBy }: Spelling): number {
    let latest = -Infinity;
    for (const [, otherLayout, otherSpelledBy, until] of this.#forgotten.values())
      if (otherLayout === layout && !isSpelledAlike(spelledBy, otherSpelledBy)) latest = Math.max(latest, until);
    return latest;
  }

  apply(change: ClaimChange): void {
    this.#oldest = null;
    if (change[0] === "set") [, this.#lines, this.#ahead] = change;
    else if (change[0] === "forgetOldest") this.#forgetOldest();
    else if (change[0] === "reach") this.#reach(change[1]);
    else if (change[0] === "replace") this.#replace(change[1]);
    else if (change[0] === "group") this.#group(claimAt(change[1], 0));
    else if (change[3] > (this.#forgotten.get(`${change[1]} ${change[2]}`)?.[3] ?? -Infinity))
      this.#forgotten.set(`${change[1]} ${change[2]}`, change);
  }

  snapshot(): readonly ClaimChange[] {
    return [...this.#forgotten.values(), ["set", this.#lines, this.#ahead]];
  }

  #replace(line: string): void {
    const isAhead = line.endsWith(aheadMark);
    this.#lines = replaced(this.#lines, line, isAhead ? "" : line);
    this.#ahead = replaced(this.#ahead, line, isAhead ? line : "");
  }

  /** Moves a row to the group of its last period, so that the rows that get no further results leave in time. */
  #group(claim: Claim): void {
    const earlier = this.groupOf(claim);
    if (earlier !== undefined) {
      const at = indexOfDigest(earlier.row, claim.row);
      const row = earlier.row.slice(0, at) + earlier.row.slice(at + idCharacters);
      this.#ahead = replaced(this.#ahead, lineOf(earlier), row === "" ? "" : lineOf({ ...earlier, row }));
    }
    const last = Math.max(claim.last, earlier?.last ?? claim.last);
    const key = groupMark + digestOf(JSON.stringify([last, claim.layout, claim.readings]));
    const [next] = claimsIn(this.#ahead, `,${key},${claim.spelledBy}|`);
    const first = Math.min(claim.first, earlier?.first ?? last, next?.first ?? last);
    const line = lineOf({ ...claim, row: (next?.row ?? "") + claim.row, key, first, last, unknownUntil: -Infinity });
    this.#ahead = replaced(this.#ahead, next === undefined ? line : lineOf(next), line);
  }

  #forgetOldest(): void {
    const claim = claimAt(this.#lines, 0);
    const { row, layout, spelledBy, last } = claim;
    const known = [...this.#forgotten.values()].filter(([, other]) => other === layout);
    const fits = known.length < spellingsMax || this.#forgotten.has(`${layout} ${spelledBy}`);
    this.#lines = this.#lines.slice(endOf(this.#lines, 0));
    this.apply(["forgotten", layout, fits ? spelledBy : noSpelling, last]);
    for (let at = 0; at < row.length; at += idCharacters)
      for (const other of this.claimsOf(row.slice(at, at + idCharacters)))
        if (!isGroup(other) && hasOtherKey(claim, other) && other.unknownUntil < last)
          this.#replace(lineOf({ ...other, unknownUntil: last }));
  }

  /** The claims whose time has come take their places among the others, so that they displace no later claim. */
  #reach(until: number): void {
    if (this.earliestAhead > until) return;
    const claims = this.claims.map((claim) => (claim.last > until ? claim : { ...claim, isAhead: false }));
    [this.#lines, this.#ahead] = linesOf(claims.toSorted((one, other) => one.last - other.last));
  }
}

/** False if a claim on a row belongs to the key of `own`, which has that row too. */
export function hasOtherKey(claim: Claim, own: Pick<Claim, "key" | "spelledBy">): boolean {
  return isGroup(claim) ? !isSpelledAlike(claim.spelledBy, own.spelledBy) : claim.key !== own.key;
}

function isGroup({ key }: Claim): boolean {
  return key.startsWith(groupMark);
}

/** True if `group` is a group for claims like this one. */
function takes(group: Claim, { spelledBy, readings }: Claim): boolean {
  return isGroup(group) && group.spelledBy === spelledBy && JSON.stringify(group.readings) === JSON.stringify(readings);
}

/** Removes the claim that `line` identifies, and appends `added`. */
function replaced(lines: string, line: string, added: string): string {
  const at = lines.indexOf(line.slice(0, line.indexOf("|") + 1));
  if (added === "" && at <= 0) return at < 0 ? lines : lines.slice(endOf(lines, 0));
  // Unlike `+`, `join` returns a flat string.
  return (at < 0 ? [lines, added] : [lines.slice(0, at), lines.slice(endOf(lines, at)), added]).join("");
}

/** Returns the claims whose lines contain a text. */
function claimsIn(lines: string, text: string): Claim[] {
  const claims: Claim[] = [];
  for (let at = lines.indexOf(text); at >= 0; at = lines.indexOf(text, endOf(lines, at)))
    claims.push(claimAt(lines, lines.lastIndexOf(";", at)));
  return claims;
}

function endOf(lines: string, start: number): number {
  const next = lines.indexOf(";", start + 1);
  return next < 0 ? lines.length : next;
}

export function linesOf(claims: readonly Claim[]): [lines: string, ahead: string] {
  const join = (isAhead: boolean): string =>
    claims.map((each) => (each.isAhead === isAhead ? lineOf(each) : "")).join("");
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
  const rowEnd = lines.indexOf(",", start);
  const line = lines.slice(rowEnd + 1, isAhead ? end - aheadMark.length : end);
  const [key = "", spelledBy = "", layout = "", ...rest] = line.split(/[,|]/);
  const [first = 0, span = 0] = rest.slice(0, 2).map((text) => Number.parseInt(text, 36));
  const [unknown = "", marker, ...columns] = rest.slice(2);
  return {
    row: lines.slice(start + 1, rowEnd),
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
