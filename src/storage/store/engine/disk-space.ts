// Keeps a store recoverable on a full disk. Deleting data needs space first: for its log record, and for the checkpoint
// that frees the data. Two margins provide that space:
//
// * The *headroom* is free space that new data may not use, so the store cannot fill the disk itself.
// * The *reserve* is a file that is released when another program has filled the disk. While a checkpoint is deferred,
//   the *log reserve* adds to it.
//
// A purge copies the remaining messages of a segment before it frees that segment. The *purge reserve* is a further
// file with that space.
//
// A quota is not part of the free space that a file system reports, so it is learned from the first write that fails.
import { isError, systemCode } from "../../../foundation/base/mod.ts";
import type { Volume } from "./disk.ts";

const kilobyte = 1024;
const megabyte = 1024 * kilobyte;

/** The margins are these parts of the space that is available to the store, within limits. */
const headroom = { divisor: 4, least: 256 * kilobyte, most: 64 * megabyte } as const;
const reserve = { divisor: 8, least: 256 * kilobyte, most: 4 * megabyte } as const;

/** A full disk must regain this multiple of the headroom, so that the state does not flap. */
const recoveryFactor = 1.25;

/** A byte in the log can take this many bytes, because a checkpoint copies it before the log is removed. */
const growthFactor = 3;

/** The log reserve is this part of the log. Checkpoints of its oldest files free the rest of the space they need. */
const logReserveFactor = 0.6;

/**
 * The purge reserve exceeds the largest segment by `extra`, for the log and for SQLite. The reserve covers segments up
 * to that size. Commits wait while the file grows by a step. After a failure, some calls are skipped.
 */
const purgeReserve = { extra: 2 * megabyte, step: 16 * megabyte, skippedCalls: 600 } as const;

/** A store that has reached its quota tests at every Nth measurement whether the quota still applies. */
const quotaTestInterval = 5;

/** Watches the free space of a store's file system. */
export class DiskSpace {
  /** True while the headroom or the reserve is missing. */
  isFull = false;
  /** True if little space is left beyond the margins: less than the headroom, or than a quarter of the store. */
  isAlmostFull = false;
  /** The result of the last measurement. */
  freeBytes: number = Infinity;
  /** The size of the headroom. */
  headroomBytes: number = headroom.most;
  /** The number of writes that have failed for lack of space. */
  failedWrites = 0;
  /** Space that the checkpoint is bound to take, and that therefore does not count as free. Set by the owner. */
  pendingBytes = 0;
  /** The size of the log reserve. */
  logReserveBytes = 0;
  readonly #volume: Volume;
  /** Never shrinks, or a released reserve would count as free space. */
  #reserveBytes = 0;
  /** The size of the reserve's file; null until it has been read. */
  #reserved: number | null = null;
  /** Bytes that may be written between two measurements. */
  #budget = 0;
  /** Bytes written since the last measurement. */
  #spent = 0;
  /** The size of the store and the reserve at which a write has failed although the file system had space. */
  #quotaBytes = Infinity;
  #measurementsAtQuota = 0;
  /** The size of the purge reserve; null until it has been read. */
  #purgeReserved: number | null = null;
  #purgeCallsToSkip = 0;

  constructor(volume: Volume) {
    this.#volume = volume;
  }

  /**
   * The size of the messages that fit into the next commit. A commit that does not fit would block all later commits,
   * including deletions. A message can be written twice, for example as a retained and as a queued message.
   */
  get roomBytes(): number {
    const expected = Math.max(this.headroomBytes, this.freeBytes - this.#spent * growthFactor);
    return (expected - this.headroomBytes / 4) / 2;
  }

  /** The space for the log and for a checkpoint's transactions: the headroom, or what is left of it. */
  get workingBytes(): number {
    return Math.min(this.headroomBytes, Math.max(headroom.least, this.freeBytes));
  }

  /** A transaction is committed to SQLite's write-ahead log, and the reserve must have space to copy it from there. */
  get transactionBytesMax(): number {
    return this.#reserveBytes * 0.375;
  }

  /**
   * The space for work that frees space. It includes the reserve: only a failed write releases the reserve, so work
   * that waited for free space alone would wait forever.
   */
  get recoveryBytes(): number {
    return this.freeBytes + (this.#reserved ?? 0);
  }

  /** See `Database.rewriteBytes`. The rest of the space is left to deletions. */
  get rewriteBytes(): number {
    return this.isFull ? this.recoveryBytes - this.#spent - this.#reserveBytes / 4 : this.roomBytes;
  }

  /** Counts written bytes. Returns true if {@link measure} is due. */
  spend(bytes: number): boolean {
    this.#spent += bytes;
    // A large commit may have a reserve of its own, which the last measurement has not seen.
    return this.#spent > this.#budget || (!this.isFull && bytes > this.#reserveBytes / 2);
  }

  /** Updates the state, and restores the reserve if there is space for it. @param storeBytes the size of the store */
  async measure(storeBytes: number): Promise<void> {
    if (this.isFull && this.#quotaBytes < Infinity) await this.#testQuota(storeBytes + (this.#reserved ?? 0));
    await this.refresh(storeBytes);
  }

  /** Like {@link measure}, but without the large temporary write that tests a quota. */
  async refresh(storeBytes: number): Promise<void> {
    if (this.#reserved === null) await this.#resizeLogReserve();
    const reserved = (this.#reserved ??= await this.#volume.reserved());
    const measure = async (): Promise<number> =>
      Math.max(0, Math.min(await this.#volume.free(), this.#quotaBytes - storeBytes - reserved) - this.pendingBytes);
    let free = await measure();
    const isTight = free < this.headroomBytes * 2 + this.#spent * growthFactor;
    if (isTight && (await this.releaseCommitReserves())) free = await measure();
    if (free < this.headroomBytes * 2 && (await this.releaseLogReserve()) > 0) free = await measure();
    this.freeBytes = free;
    this.#spent = 0;
    const available = free + reserved + storeBytes;
    this.headroomBytes = partOf(available, headroom);
    this.#reserveBytes = Math.max(this.#reserveBytes, reserved, partOf(available, reserve));
    const missing = this.#reserveBytes - reserved;
    const spare = free - missing - this.headroomBytes * (this.isFull ? recoveryFactor : 1);
    this.isFull = spare < 0;
    this.isAlmostFull = spare < Math.max(this.headroomBytes, storeBytes / 4);
    this.#budget = this.isFull ? Infinity : spare / growthFactor;
    // A full store also needs its reserve, because another program can take the free space at any time.
    if (missing === 0 || (this.isFull && free - missing < this.#reserveBytes)) return;
    this.freeBytes -= missing;
    await this.#resize(this.#reserveBytes);
    // A store that starts at its quota must not accept data without a reserve.
    if (this.#reserved <= reserved && !this.isFull && (await this.#volume.lacksSpaceFor(missing))) {
      await this.release(storeBytes);
    }
  }

  /** Reserves the space for deferring a checkpoint until its table has this size. Returns false if space is short. */
  async reserveForLog(tableBytes: number): Promise<boolean> {
    const spare = this.freeBytes - (this.#spent + tableBytes) * growthFactor - this.headroomBytes * 2;
    if (this.isFull || spare < 0 || this.#quotaBytes < Infinity) return false;
    const bytes = Math.ceil(tableBytes * logReserveFactor);
    if (this.logReserveBytes < bytes) await this.#resizeLogReserve(bytes);
    return this.logReserveBytes >= bytes;
  }

  /** Returns the number of released bytes. */
  async releaseLogReserve(): Promise<number> {
    const bytes = this.logReserveBytes;
    if (bytes > 0) await this.#resizeLogReserve(0);
    return bytes;
  }

  /** Adapts the purge reserve to the size of the largest segment, as far as the disk has space to spare. */
  async reserveForPurge(segmentBytes: number, storeBytes: number): Promise<void> {
    const { extra, step, skippedCalls } = purgeReserve;
    const wanted = segmentBytes > extra ? Math.ceil(segmentBytes / megabyte) * megabyte + extra : 0;
    const held = this.#purgeReserved ?? (await this.#resizePurgeReserve());
    const bytes = Math.min(wanted, held + step);
    // Segments vary in size, and following each change would wear the disk.
    if (bytes <= held && bytes >= held / 2) return;
    if (bytes > held) {
      const fits = (): boolean => !this.isFull && this.freeBytes - (bytes - held) >= this.headroomBytes * 1.5;
      if (!fits() || this.#purgeCallsToSkip-- > 0) return;
      await this.refresh(storeBytes);
      if (!fits()) return;
    }
    this.#purgeCallsToSkip = (await this.#resizePurgeReserve(bytes)) < bytes ? skippedCalls : 0;
    await this.refresh(storeBytes);
  }

  /** Returns the number of released bytes. */
  async releasePurgeReserve(): Promise<number> {
    const held = this.#purgeReserved ?? (await this.#resizePurgeReserve());
    return held === 0 ? 0 : held - (await this.#resizePurgeReserve(0));
  }

  /** See {@link Volume.releaseCommitReserves}. */
  async releaseCommitReserves(): Promise<boolean> {
    return (await this.#volume.releaseCommitReserves?.()) === true;
  }

  /**
   * Call when a write has failed for lack of space. Returns false if the reserve was already gone.
   * @param storeBytes the size of the store; null if it is not open yet
   */
  async release(storeBytes: number | null): Promise<boolean> {
    this.isFull = true;
    this.failedWrites++;
    const reserved = await this.#volume.reserved();
    const isQuota = storeBytes !== null && (await this.#volume.free()) > this.headroomBytes;
    await this.#resizeLogReserve();
    // The purge reserve is the last resort, because the other program may take the released space too.
    const released = reserved + (await this.releaseLogReserve()) || (await this.releasePurgeReserve());
    if (isQuota) this.#quotaBytes = storeBytes + released;
    this.#reserveBytes = Math.max(this.#reserveBytes, reserved);
    await this.releaseCommitReserves();
    if (reserved > 0) await this.#resize(0);
    this.freeBytes = isQuota ? released : await this.#volume.free();
    return released > 0;
  }

  /** Returns true if an update of this size has failed for lack of space. SQLite reports a quota as an I/O error. */
  async explains(error: unknown, updateBytes: number): Promise<boolean> {
    return isOutOfSpace(error) || this.#volume.lacksSpaceFor(Math.ceil(updateBytes));
  }

  /** Restores as much of the reserve as possible, for the next start. */
  async close(): Promise<void> {
    const reserved = await this.#volume.reserved();
    const bytes = Math.min(this.#reserveBytes, reserved + (await this.#volume.free()));
    if (bytes > reserved) await this.#resize(bytes);
  }

  /** Forgets the quota if it has been raised, or if other files of the user have been deleted. */
  async #testQuota(usedBytes: number): Promise<void> {
    if (this.#measurementsAtQuota++ % quotaTestInterval !== 0) return;
    const bytes = Math.max(0, this.#quotaBytes - usedBytes) + this.#reserveBytes + this.headroomBytes;
    if (await this.#volume.lacksSpaceFor(bytes)) return;
    this.#quotaBytes = Infinity;
    this.#measurementsAtQuota = 0;
  }

  /** Without a size, only reads the current size. */
  async #resizeLogReserve(bytes?: number): Promise<void> {
    this.logReserveBytes = (await this.#volume.logReserve?.(bytes)) ?? 0;
  }

  /** Returns the resulting size. Without a size, only reads the current size. */
  async #resizePurgeReserve(bytes?: number): Promise<number> {
    const size = (await this.#volume.purgeReserve?.(bytes)) ?? 0;
    // The known quota is the part that this file leaves.
    this.#quotaBytes += (this.#purgeReserved ?? size) - size;
    this.#purgeReserved = size;
    return size;
  }

  async #resize(bytes: number): Promise<void> {
    await this.#volume.reserve(bytes);
    this.#reserved = await this.#volume.reserved();
  }
}

/** Returns the free space that a store of this size needs besides its data, in order to accept writes. */
export function marginBytes(storeBytes: number): number {
  // The margins are parts of a total that includes them.
  return Math.ceil(partOf(storeBytes * 2, headroom) * recoveryFactor) + partOf(storeBytes * 2, reserve);
}

function partOf(bytes: number, { divisor, least, most }: Record<keyof typeof headroom, number>): number {
  // Whole steps keep the reserve from being rewritten for every small change of the free space.
  return Math.min(most, Math.max(least, Math.floor(bytes / divisor / (64 * kilobyte)) * 64 * kilobyte));
}

/** Returns true for the error of a full disk or quota. */
export function isOutOfSpace(error: unknown): boolean {
  if (!isError(error)) return false;
  if (isError(error.cause) && isOutOfSpace(error.cause)) return true;
  const code = systemCode(error);
  return code === "ENOSPC" || code === "EDQUOT" || /no space left|quota exceeded/i.test(error.message);
}
