import { maskedCrc32c } from "./crc32c.ts";
import { mayFollowUnsynced } from "./unsynced-tail.ts";

/** A log is divided into blocks; a record that does not fit continues in the next one. */
const blockBytes = 32 * 1024;

/** Header of a record fragment: checksum (4), length (2) and type (1). */
const headBytes = 7;

const PieceType = { full: 1, first: 2, middle: 3, last: 4 } as const;

/** The result of scanning a LevelDB log. */
export interface LogScan {
  /** Offset of a corrupt record that was written completely, as later records show; -1 if there is none. */
  readonly damagedAt: number;
  /** Offset of the last record if it is torn or corrupt; -1 if it is intact. */
  readonly interruptedAt: number;
  /** True if valid records follow {@link interruptedAt}, all written before the next fsync had completed. */
  readonly hasUnsyncedTail?: boolean;
}

/**
 * Reads the records of a log (LevelDB's `doc/log_format.md`). LevelDB itself silently skips corrupt records.
 * @param take receives the record fragments in order
 */
export function readLog(bytes: Buffer, take: (piece: Buffer, endsRecord: boolean) => void = () => {}): LogScan {
  const log = new LogBytes(bytes);
  /** Offset of the current record. */
  let recordAt = -1;
  for (let at = log.next(0); at < bytes.length;) {
    const end = log.pieceEnd(at);
    if (end < 0) {
      const interrupted = { damagedAt: -1, interruptedAt: recordAt < 0 ? at : recordAt };
      if (log.wasComplete(at)) return { damagedAt: at, interruptedAt: -1 };
      if (log.recordsAfter(at).next().done === true) return interrupted;
      return log.isUnsyncedTail(at) ? { ...interrupted, hasUnsyncedTail: true } : { damagedAt: at, interruptedAt: -1 };
    }
    const type = bytes[at + 6] as number;
    if (beginsRecord(type)) recordAt = at;
    const endsRecord = type === PieceType.full || type === PieceType.last;
    if (endsRecord) recordAt = -1;
    take(bytes.subarray(at + headBytes, end), endsRecord);
    at = log.next(end);
  }
  return { damagedAt: -1, interruptedAt: recordAt };
}

function beginsRecord(type: number): boolean {
  return type === PieceType.full || type === PieceType.first;
}

class LogBytes {
  readonly #bytes: Buffer;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  /** Returns the offset of the next fragment. A header never spans two blocks. */
  next(at: number): number {
    const left = blockBytes - (at % blockBytes);
    return left < headBytes ? at + left : at;
  }

  /** Returns the end of the fragment at `at`, or -1 if it is invalid. */
  pieceEnd(at: number): number {
    if (at + headBytes > this.#bytes.length) return -1;
    const type = this.#bytes[at + 6] as number;
    const end = at + headBytes + this.#bytes.readUInt16LE(at + 4);
    if (type < PieceType.full || type > PieceType.last || end > this.#blockEnd(at)) return -1;
    return this.#hasValidChecksum(at, end) ? end : -1;
  }

  /** True if the fragment at `at` is the log's last and only its length, which has no checksum, is wrong. */
  wasComplete(at: number): boolean {
    const end = this.#blockEnd(at);
    return at + headBytes < end && this.#hasValidChecksum(at, end);
  }

  /** Yields the offsets of the valid records that start after `at`. */
  *recordsAfter(at: number): Generator<number> {
    const blockEnd = this.#blockEnd(at);
    for (let next = at + 1; next + headBytes <= blockEnd; next++) {
      if (beginsRecord(this.#bytes[next + 6] as number) && this.pieceEnd(next) > 0) yield next;
    }
    for (let block = blockEnd; block < this.#bytes.length; block += blockBytes) {
      for (let next = block, end = 0; (end = this.pieceEnd(next)) > 0; next = this.next(end)) {
        if (beginsRecord(this.#bytes[next + 6] as number)) yield next;
        if (this.next(end) % blockBytes === 0) break;
      }
    }
  }

  /** True if the invalid fragment at `at` is part of a hole, and no later record shows that it had been fsynced. */
  isUnsyncedTail(at: number): boolean {
    const later = [...this.recordsAfter(at)];
    if (!hasHole(this.#bytes, at, later[0] ?? at)) return false;
    return later.every((next) => mayFollowUnsynced(this.#bytes.subarray(next + headBytes, this.pieceEnd(next))));
  }

  #blockEnd(at: number): number {
    return Math.min(this.#bytes.length, at - (at % blockBytes) + blockBytes);
  }

  #hasValidChecksum(at: number, end: number): boolean {
    return maskedCrc32c(this.#bytes, at + 6, end) === this.#bytes.readUInt32LE(at);
  }
}

/** The smallest unit that a disk writes. */
const sectorBytes = 512;

/**
 * True if part of `bytes[from..to)` was never written: zeros fill a sector, or the rest of the first one. A file system
 * can leave such a hole after a power failure, because it writes unsynced pages in any order.
 */
function hasHole(bytes: Buffer, from: number, to: number): boolean {
  for (let start = from, end = 0; (end = start - (start % sectorBytes) + sectorBytes) <= to; start = end) {
    if (bytes.subarray(start, end).every((byte) => byte === 0)) return true;
  }
  return false;
}
