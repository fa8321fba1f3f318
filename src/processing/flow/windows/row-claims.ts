// Which keys have written which rows.
//
// When the claims reach their limit, the least recent claims are forgotten, and only the latest of their periods is
// kept. Up to that period, a new claim cannot know whether its row is free.
//
// To forget a future period would close it for other keys, whose real readings are still to come. Claims on the future
// therefore have their own room, and stay until their time. When that room is full, the rows that spell their keys
// continue in groups, which take much less memory. The other rows of wrong clocks are refused.
import { type Claim, ClaimBucket, type ClaimChange, lineOf, linesOf } from "./claim-bucket.ts";
import { noSpelling } from "./row-spelling.ts";
import type { StepWindows, Window, WindowKind, WindowTable } from "./window-table.ts";

/** The claims get this share of the step's `max_bytes` in addition. So do the claims on the future, and their groups. */
const share = { divisor: 4, bytesMin: 1_000_000 } as const;

/** The claims of the rows of a step with `seconds`. */
export class RowClaims implements WindowKind<ClaimBucket> {
  readonly #step: StepWindows<ClaimBucket>;
  readonly #table: WindowTable;
  readonly #bytesMax: number;
  readonly #busyMilliseconds: number;
  /** The memory of the claims on the future. Null until the first claim, which follows the replay of the log. */
  #aheadBytes: number | null = null;
  /** No claim on the future has an earlier `last`. */
  #earliestAhead = -Infinity;

  /** @param bytesMax the `max_bytes` of the step @param busyMilliseconds see `TimeWindows.busyMilliseconds` */
  constructor(table: WindowTable, bytesMax: number, busyMilliseconds: number) {
    this.#busyMilliseconds = busyMilliseconds;
    this.#table = table;
    this.#bytesMax = Math.max(share.bytesMin, bytesMax / share.divisor);
    this.#step = table.addStep("rows", { bytesMax: Infinity, idsMax: 0, idleMillisecondsMax: Infinity }, this);
  }

  create(): ClaimBucket {
    return new ClaimBucket();
  }

  merge(moved: Window<ClaimBucket>, own: Window<ClaimBucket>): void {
    // Either flow may have forgotten another key of the other flow's rows.
    const claimsOf = ({ claims }: ClaimBucket, other: ClaimBucket): Claim[] =>
      claims.map((each) => ({ ...each, unknownUntil: Math.max(each.unknownUntil, other.unknownUntil(each)) }));
    const claims = [...claimsOf(moved.content, own.content), ...claimsOf(own.content, moved.content)];
    this.#table.change(own, [...moved.content.snapshot(), ["set", ...linesOf(claims)]]);
  }

  of(row: string): readonly Claim[] {
    return this.#step.windows.get(bucketOf(row))?.content.claimsOf(row) ?? [];
  }

  /** Returns the `unknownUntil` of a new claim. */
  unknownUntil(claim: Pick<Claim, "row" | "layout" | "spelledBy">): number {
    return this.#step.windows.get(bucketOf(claim.row))?.content.unknownUntil(claim) ?? -Infinity;
  }

  /**
   * Adds a claim, or replaces the claim with the same row, key and spelling.
   * @param at milliseconds since 1970
   * @returns false if the claim is on the future, and has no room
   */
  put(claim: Claim, at: number): boolean {
    const change = claim.isAhead ? this.#changeAhead(claim, at) : (["replace", lineOf(claim)] as const);
    if (change === null) return false;
    if (claim.isAhead) this.#earliestAhead = Math.min(this.#earliestAhead, claim.last);
    this.#change(this.#table.touch(this.#step, { key: bucketOf(claim.row), at }), change);
    // Frees more than necessary, so that the next claims need not search again.
    if (this.#pastBytes > this.#bytesMax) this.#forgetDownTo(0.99 * this.#bytesMax);
    return true;
  }

  get #pastBytes(): number {
    return this.#step.bytes - this.#countAheadBytes();
  }

  #change(bucket: Window<ClaimBucket>, change: ClaimChange): void {
    const others = this.#countAheadBytes() - bucket.content.aheadBytes;
    this.#table.change(bucket, [change]);
    this.#aheadBytes = others + bucket.content.aheadBytes;
  }

  /** Returns null if a claim on the future must be refused. */
  #changeAhead(claim: Claim, at: number): ClaimChange | null {
    if (this.#countAheadBytes() < this.#bytesMax) return ["replace", lineOf(claim)];
    const { row, key, spelledBy, readings } = claim;
    const own = this.of(row).find((each) => each.isAhead && each.key === key && each.spelledBy === spelledBy);
    // A claim on all columns takes no further room.
    if (own !== undefined)
      return ["replace", lineOf(own.readings?.length === readings?.length ? claim : { ...claim, readings: null })];
    const settledAt = at - this.#busyMilliseconds;
    if (this.#earliestAhead <= settledAt) {
      const buckets = [...this.#step.windows.values()];
      for (const bucket of buckets) this.#change(bucket, ["reach", settledAt]);
      this.#earliestAhead = Math.min(...buckets.map(({ content }) => content.earliestAhead));
      return this.#changeAhead(claim, at);
    }
    const isGrouped = this.#step.windows.get(bucketOf(row))?.content.groupOf(claim) !== undefined;
    const hasRoom = isGrouped || this.#countAheadBytes() < 2 * this.#bytesMax;
    return spelledBy !== noSpelling && hasRoom ? ["group", lineOf(claim)] : null;
  }

  #countAheadBytes(): number {
    const { windows } = this.#step;
    return (this.#aheadBytes ??= [...windows.values()].reduce((sum, { content }) => sum + content.aheadBytes, 0));
  }

  /** Forgets the earliest periods first, in whichever bucket. */
  #forgetDownTo(bytesMax: number): void {
    const buckets = [...this.#step.windows.values()];
    while (this.#pastBytes > bytesMax) {
      const earliest = Math.min(...buckets.map(({ content }) => content.oldest?.last ?? Infinity));
      for (const bucket of buckets)
        if (bucket.content.oldest?.last === earliest && this.#pastBytes > bytesMax)
          this.#change(bucket, ["forgetOldest"]);
    }
  }
}

/** One of 512 buckets. Stored data depends on this choice. */
function bucketOf(row: string): string {
  return `${row.charAt(0)}${row.charCodeAt(1) % 8}`;
}
