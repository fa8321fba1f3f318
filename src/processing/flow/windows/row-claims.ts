// Which keys have written which rows. A flow has many more rows than keys if a result has several rows, so the claims
// are lines of a few strings, which take a tenth of the memory of separate records.
//
// When the claims reach their limit, the least recent claims are forgotten, and only the latest of their periods is
// kept. Up to that period, a new claim cannot know whether its row is free.
import { isSpelledAlike, noSpelling } from "./row-spelling.ts";
import { bytesOf, type WindowContent } from "./window-content.ts";
import type { StepWindows, Window, WindowKind, WindowTable } from "./window-table.ts";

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
  /** Like `last`, without the periods that a wrong clock has put into the future. */
  readonly lastPast: number;
  /** A forgotten claim may have the row up to this period. */
  readonly unknownUntil: number;
  /** The columns that the key has written, except those that only describe the device. Null: all columns. */
  readonly readings: readonly string[] | null;
}

type ClaimChange =
  | readonly [action: "set", lines: string]
  | readonly [action: "replace", line: string]
  | readonly [action: "forgetOldest", until: number]
  | readonly [action: "forgotten", layout: string, spelledBy: string, until: number];

/** Stored data depends on this number. */
const bucketCount = 512;

/** The memory of an entry in the map of forgotten periods. */
const forgottenBytes = 200;

/** Further spellings of a layout in a bucket count as no spelling. */
const spellingsMax = 8;

/** The claims get this share of the step's `max_bytes` in addition. */
const share = { divisor: 4, bytesMin: 1_000_000 } as const;

/** The claims of the rows of a step with `seconds`. */
export class RowClaims implements WindowKind<Bucket> {
  readonly #step: StepWindows<Bucket>;
  readonly #table: WindowTable;
  readonly #bytesMax: number;

  /** @param bytesMax the `max_bytes` of the step */
  constructor(table: WindowTable, bytesMax: number) {
    this.#table = table;
    this.#bytesMax = Math.max(share.bytesMin, bytesMax / share.divisor);
    this.#step = table.addStep("claims", { bytesMax: Infinity, idsMax: 0, idleMillisecondsMax: Infinity }, this);
  }

  create(): Bucket {
    return new Bucket();
  }

  merge(moved: Window<Bucket>, own: Window<Bucket>): void {
    // Either flow may have forgotten another key of the other flow's rows.
    const linesOf = ({ claims }: Bucket, other: Bucket): string[] =>
      claims.map((each) => lineOf({ ...each, unknownUntil: Math.max(each.unknownUntil, other.unknownUntil(each)) }));
    const lines = [...linesOf(moved.content, own.content), ...linesOf(own.content, moved.content)].join("");
    this.#table.change(own, [...moved.content.snapshot(), ["set", lines]]);
  }

  of(row: string): readonly Claim[] {
    return this.#step.windows.get(bucketOf(row))?.content.claimsOf(row) ?? [];
  }

  /** Returns the `unknownUntil` of a new claim. */
  unknownUntil(claim: Pick<Claim, "row" | "layout" | "spelledBy">): number {
    return this.#step.windows.get(bucketOf(claim.row))?.content.unknownUntil(claim) ?? -Infinity;
  }

  /** Adds a claim, or replaces the claim with the same row, key and spelling. @param at milliseconds since 1970 */
  put(claim: Claim, at: number): void {
    this.#table.put(this.#step, { key: bucketOf(claim.row), at }, [["replace", lineOf(claim)]]);
    // Frees more than necessary, so that the next claims need not search again.
    if (this.#step.bytes > this.#bytesMax) this.#forgetDownTo(0.99 * this.#bytesMax, at);
  }

  /**
   * Forgets the earliest periods first, in whichever bucket. A future period cannot be closed for other keys, whose
   * real readings are still to come. Claims on the future therefore stay, up to a tenth of the limit.
   */
  #forgetDownTo(bytesMax: number, now: number): void {
    const step = this.#step;
    const buckets = [...step.windows.values()];
    let keptBytesLeft = bytesMax / 10;
    while (step.bytes > bytesMax) {
      const earliest = Math.min(...buckets.map(({ content }) => content.oldest?.lastPast ?? Infinity));
      for (const bucket of buckets) {
        const claim = bucket.content.oldest;
        if (claim?.lastPast !== earliest || step.bytes <= bytesMax) continue;
        const isAhead = claim.last > Math.max(now, claim.lastPast);
        const kept = isAhead && keptBytesLeft > 0 ? lineOf({ ...claim, lastPast: Math.max(now, earliest) }) : "";
        keptBytesLeft -= kept.length;
        this.#table.change(bucket, [
          kept === "" ? ["forgetOldest", isAhead ? earliest : claim.last] : ["replace", kept],
        ]);
      }
    }
  }
}

/** The claims of the rows whose digests begin alike. */
class Bucket implements WindowContent {
  readonly spareBytes = 0;
  readonly latest: undefined;
  /** Least recent first. Each line begins with a semicolon. */
  #lines = "";
  #oldest: Claim | null = null;
  /** The latest forgotten period of each layout and spelling. */
  readonly #forgotten = new Map<string, ClaimChange & { 0: "forgotten" }>();

  get bytes(): number {
    return bytesOf("") + this.#lines.length;
  }

  /** The lines count twice, because a log without room for changes would be rewritten after every few claims. */
  get exemptBytes(): number {
    return this.#lines.length + forgottenBytes * this.#forgotten.size;
  }

  /** The least recent claim. */
  get oldest(): Claim | null {
    return (this.#oldest ??= this.#lines === "" ? null : this.#claimAt(0));
  }

  get claims(): Claim[] {
    return this.claimsOf("");
  }

  claimsOf(row: string): Claim[] {
    const claims: Claim[] = [];
    for (let at = this.#lines.indexOf(`;${row}`); at >= 0; at = this.#lines.indexOf(`;${row}`, at + 1))
      claims.push(this.#claimAt(at));
    return claims;
  }

  unknownUntil({ layout, spelledBy }: Pick<Claim, "layout" | "spelledBy">): number {
    let latest = -Infinity;
    for (const [, otherLayout, otherSpelledBy, until] of this.#forgotten.values())
      if (otherLayout === layout && !isSpelledAlike(spelledBy, otherSpelledBy)) latest = Math.max(latest, until);
    return latest;
  }

  apply(change: ClaimChange): void {
    this.#oldest = null;
    if (change[0] === "set") this.#lines = change[1];
    else if (change[0] === "replace") this.#replace(change[1]);
    else if (change[0] === "forgetOldest") this.#forgetOldest(change[1]);
    else if (change[3] > (this.#forgotten.get(`${change[1]} ${change[2]}`)?.[3] ?? -Infinity))
      this.#forgotten.set(`${change[1]} ${change[2]}`, change);
  }

  snapshot(): readonly ClaimChange[] {
    return [...this.#forgotten.values(), ["set", this.#lines]];
  }

  #replace(line: string): void {
    const lines = this.#lines;
    const at = lines.indexOf(line.slice(0, line.indexOf("|") + 1));
    // Unlike `+`, `join` returns a flat string.
    this.#lines = (at < 0 ? [lines, line] : [lines.slice(0, at), lines.slice(this.#endOf(at)), line]).join("");
  }

  #forgetOldest(until: number): void {
    const { row, key, layout, spelledBy } = this.#claimAt(0);
    const known = [...this.#forgotten.values()].filter(([, other]) => other === layout);
    const fits = known.length < spellingsMax || this.#forgotten.has(`${layout} ${spelledBy}`);
    this.#lines = this.#lines.slice(this.#endOf(0));
    this.apply(["forgotten", layout, fits ? spelledBy : noSpelling, until]);
    for (const other of this.claimsOf(row))
      if (other.key !== key && other.unknownUntil < until) this.#replace(lineOf({ ...other, unknownUntil: until }));
  }

  #claimAt(start: number): Claim {
    return claimIn(this.#lines.slice(start, this.#endOf(start)));
  }

  #endOf(start: number): number {
    const next = this.#lines.indexOf(";", start + 1);
    return next < 0 ? this.#lines.length : next;
  }
}

function bucketOf(row: string): string {
  return `${Buffer.from(row, "base64url").readUInt16BE() % bucketCount}`;
}

/** A line is ASCII and needs no escapes in JSON. The part before `|` identifies the claim. */
function lineOf({ row, key, layout, spelledBy, first, last, lastPast, unknownUntil, readings }: Claim): string {
  const periods = [first, last - first, last - lastPast].map((time) => time.toString(36));
  const unknown = unknownUntil === -Infinity ? "" : unknownUntil.toString(36);
  const columns = readings === null ? [] : ["", ...readings.map((name) => encodeURIComponent(name))];
  return `;${row},${encodeURIComponent(key)},${spelledBy}|${[layout, ...periods, unknown, ...columns].join(",")}`;
}

function claimIn(line: string): Claim {
  const [row = "", key = "", spelledBy = "", layout = "", ...rest] = line.slice(1).split(/[,|]/);
  const [first = 0, span = 0, future = 0] = rest.slice(0, 3).map((text) => Number.parseInt(text, 36));
  const [unknown = "", marker, ...columns] = rest.slice(3);
  return {
    row,
    key: decodeURIComponent(key),
    layout,
    spelledBy,
    first,
    last: first + span,
    lastPast: first + span - future,
    unknownUntil: unknown === "" ? -Infinity : Number.parseInt(unknown, 36),
    readings: marker === undefined ? null : columns.map((name) => decodeURIComponent(name)),
  };
}
