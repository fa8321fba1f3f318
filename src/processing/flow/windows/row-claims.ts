// Which keys have written which rows.
//
// When the claims reach their limit, the least recent claims are forgotten, and only the latest of their periods is
// kept. Up to that period, a new claim cannot know whether its row is free.
//
// To forget a future period would close it for other keys, whose real readings are still to come. Claims on the future
// therefore have their own room, and stay until their time. When that room is full, the wrong clock is refused.
import { type Claim, ClaimBucket, type ClaimChange, lineOf, linesOf } from "./claim-bucket.ts";
import type { StepWindows, Window, WindowKind, WindowTable } from "./window-table.ts";

/** The claims get this share of the step's `max_bytes` in addition. The claims on the future get all of it again. */
const share = { divisor: 4, bytesMin: 1_000_000 } as const;

/** The claims of the rows of a step with `seconds`. */
export class RowClaims implements WindowKind<ClaimBucket> {
  readonly #step: StepWindows<ClaimBucket>;
  readonly #table: WindowTable;
  readonly #bytesMax: number;
  readonly #aheadBytesMax: number;
  readonly #busyMilliseconds: number;
  /** The memory of the claims on the future. Null until the first claim, which follows the replay of the log. */
  #aheadBytes: number | null = null;

  /** @param bytesMax the `max_bytes` of the step @param busyMilliseconds see `TimeWindows.busyMilliseconds` */
  constructor(table: WindowTable, bytesMax: number, busyMilliseconds: number) {
    this.#busyMilliseconds = busyMilliseconds;
    this.#table = table;
    this.#bytesMax = Math.max(share.bytesMin, bytesMax / share.divisor);
    this.#aheadBytesMax = Math.max(share.bytesMin, bytesMax);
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
   * Adds a claim, or replaces the claim with the same row, key, spelling and `isAhead`.
   * @param at milliseconds since 1970
   * @returns false if the claim is on the future, and has no room
   */
  put(claim: Claim, at: number): boolean {
    const fitting = claim.isAhead ? this.#fitAhead(claim, at) : claim;
    if (fitting === null) return false;
    this.#change(this.#table.touch(this.#step, { key: bucketOf(claim.row), at }), ["replace", lineOf(fitting)]);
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
  #fitAhead(claim: Claim, at: number): Claim | null {
    if (this.#hasRoomAhead(at - this.#busyMilliseconds)) return claim;
    const { row, key, spelledBy, readings } = claim;
    const own = this.of(row).find((each) => each.isAhead && each.key === key && each.spelledBy === spelledBy);
    if (own === undefined) return null;
    // A claim on all columns takes no further room.
    return own.readings?.length === readings?.length ? claim : { ...claim, readings: null };
  }

  /** Frees as few buckets as necessary. @param settledAt right clocks have left the periods that began by this time */
  #hasRoomAhead(settledAt: number): boolean {
    for (const bucket of this.#step.windows.values()) {
      if (this.#countAheadBytes() < this.#aheadBytesMax) break;
      if (bucket.content.earliestAhead <= settledAt) this.#change(bucket, ["reach", settledAt]);
    }
    return this.#countAheadBytes() < this.#aheadBytesMax;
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
