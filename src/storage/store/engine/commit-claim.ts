// A commit that does not fit on the disk blocks all later commits, including the deletions that would free space. The
// claim of deletions covers small commits. Before a shard accepts more, it adds a claim of its own to the ledger, and
// extends the reserve. The engine usually trims these bytes before the kernel writes them to the disk.
import { appendFileSync, statfsSync, truncateSync } from "node:fs";
import { dirname } from "node:path";
import { systemClock } from "../../../foundation/base/mod.ts";
import { Claim, isOutOfSpace, type Ledger, totalOf } from "./disk-space.ts";
import { fillerFor, freeBytesOf, sizeOf } from "./folder-disk.ts";

/** The size of the smallest reserve, and the step by which a claim grows. */
const stepBytes = 256 * 1024;

/** The part of the claim of deletions that a shard may count on. */
const shares = { onlyShard: 3 / 4, oneOfSeveral: 1 / 8 } as const;

/** Only a failed write reveals a quota, so a size that has failed is not tried again for this long. */
const retryMilliseconds = 5000;

/** One shard's row of the ledger, for its unwritten events. The engine's thread may clear the row at any moment. */
export class CommitClaim {
  readonly #ledger: Ledger;
  readonly #row: number;
  readonly #share: number;
  #refused = { bytes: Infinity, until: 0 };

  /** @param shardIndex null for the only shard */
  constructor(ledger: Ledger, shardIndex: number | null) {
    this.#ledger = ledger;
    this.#row = Claim.commits + (shardIndex ?? 0);
    this.#share = shardIndex === null ? shares.onlyShard : shares.oneOfSeveral;
  }

  /** Returns false if the disk has no space for this many unwritten bytes. Blocks while the reserve grows. */
  covers(bytes: number): boolean {
    if (bytes <= stepBytes) return true;
    const { claims } = this.#ledger;
    const held = claims[this.#row] as number;
    const shared = Math.max(stepBytes, (claims[Claim.deletions] as number) * this.#share);
    if (bytes <= shared + held) return true;
    if (bytes >= this.#refused.bytes && systemClock.now() < this.#refused.until) return false;
    const added = Math.ceil((bytes - shared - held) / stepBytes) * stepBytes;
    const claimed = Atomics.add(claims, this.#row, added) + added;
    try {
      if (this.#extendReserve(added, claimed)) return true;
    } catch (error) {
      // The commit reports a failing disk.
      if (!isOutOfSpace(error)) return true;
      this.#refused = { bytes, until: systemClock.now() + retryMilliseconds };
    }
    this.reduceTo(claimed - added);
    return false;
  }

  /** Call after each commit, with the bytes that are still unwritten. */
  reduceTo(bytes: number): void {
    const { claims } = this.#ledger;
    const held = claims[this.#row] as number;
    if (bytes < held) Atomics.compareExchange(claims, this.#row, held, bytes);
  }

  #extendReserve(addedBytes: number, claimedBytes: number): boolean {
    const { file, claims } = this.#ledger;
    const size = sizeOf(file);
    // With a cleared row, the reserve would seem to cover the claim.
    const missing = Math.min(addedBytes, totalOf(claims.with(this.#row, claimedBytes)) - size);
    if (missing <= 0) return true;
    if (missing > freeBytesOf(statfsSync(dirname(file)))) return false;
    try {
      for (const part of fillerFor(missing)) appendFileSync(file, part, { mode: 0o600 });
      return true;
    } catch (error) {
      if (sizeOf(file) > size) truncateSync(file, size);
      throw error;
    }
  }
}
