// The table `totals` of the checkpoint database. It changes in the same transaction as the runs that it describes. A
// row has the totals whose ids are above the previous row's id, up to its own id.
import type { DatabaseSync } from "node:sqlite";
import { crc32 } from "node:zlib";
import { isDamage } from "../events/damaged.ts";
import { KeySpace } from "../events/store-keys.ts";
import { asBuffer, compareKey, entryEnd, entryHead } from "./entries.ts";
import type { CheckpointHeader, RunReader, TotalsHeader } from "./run-reader.ts";
import { isCorruptPage, translated } from "./sqlite.ts";
import {
  countedKeys,
  InvalidTotals,
  isCountedSpace,
  mergeTotals,
  type SortedChanges,
  TotalChanges,
  TotalsCursor,
} from "./totals.ts";

const schema = "CREATE TABLE IF NOT EXISTS totals (id INTEGER PRIMARY KEY, checksum INTEGER, content BLOB)";

/** A row is split into rows of this size when it has twice the size. */
const rowBytes = 640;

/** Reads wait for a step of a recount, so a step is limited to a few milliseconds of work. */
const recountStep = { limit: 4096, bytesMax: 2 * 1024 * 1024 } as const;

const noTotals = Buffer.alloc(0);

/** Returns all totals in a buffer of their own, or null if they are incomplete. @throws InvalidTotals */
export function readTotals(database: DatabaseSync, { totals }: CheckpointHeader): Uint8Array | null {
  if (totals?.countedTo !== null) return null;
  const rows: Buffer[] = [];
  let checksum = 0;
  try {
    for (const row of totals.rows > 0 ? database.prepare("SELECT * FROM totals ORDER BY id").iterate() : []) {
      rows.push(contentOf(row));
      checksum ^= row["checksum"] as number;
    }
  } catch (error) {
    throw isCorruptPage(error) ? new InvalidTotals("a page is corrupt", { cause: error }) : error;
  }
  if (rows.length !== totals.rows || checksum !== totals.checksum) throw new InvalidTotals("a row is missing or stale");
  return new Uint8Array(Buffer.concat(rows));
}

/** Returns the totals of the entries that have the encoded keys, in a buffer of their own. */
export function totalsOfKeys(reader: RunReader, keys: Buffer): Uint8Array {
  const found = new TotalChanges();
  reader.findMany(keys, (entries, at) => {
    if (at !== null) found.count(entries, at, 1);
  });
  return new Uint8Array(mergeTotals(noTotals, found.take()));
}

/** Keeps the totals equal to the runs, or else removes them from the header. Uses the transactions of its caller. */
export class TotalsWriter {
  /**
   * * `invalid`: the next commit discards the totals, and a recount may follow.
   * * `corrupt`: entries are unreadable, so this connection keeps no totals, and the next start reads everything.
   */
  #state: "valid" | "invalid" | "corrupt" = "valid";
  readonly #database: DatabaseSync;
  readonly #changes = new TotalChanges();
  /** The totals include the keys before this key; null if they include all keys. */
  #countedTo: Buffer | null = countedKeys.gte;

  constructor(database: DatabaseSync) {
    this.#database = database;
  }

  get isValid(): boolean {
    return this.#state === "valid";
  }

  /** Makes the next commit discard the totals. */
  discard(reason: "invalid" | "corrupt"): void {
    if (this.#state !== "corrupt") this.#state = reason;
  }

  /** Call before an update changes any run. */
  begin(header: CheckpointHeader): void {
    const isEmpty = !header.runs[KeySpace.queued] && !header.runs[KeySpace.body];
    if (isEmpty && this.isValid) header.totals ??= { countedTo: null, rows: 0, checksum: 0 };
    this.#countedTo = countedToOf(header);
  }

  /** Adds an entry that enters a run, or subtracts an entry that leaves a run. */
  count(bytes: Buffer, at: number, sign: 1 | -1): void {
    if (!isCountedSpace(bytes[at + entryHead])) return;
    if (this.#countedTo === null || compareKey(bytes, at, this.#countedTo) < 0) this.#changes.count(bytes, at, sign);
  }

  /** Extends incomplete totals by the next entries. Returns false if there is nothing to commit. */
  recount(reader: RunReader, header: CheckpointHeader): boolean {
    if (!this.isValid && header.totals !== undefined) return true;
    const gte = countedToOf(header);
    if (gte === null || this.#state === "corrupt") return false;
    this.#state = "valid";
    const { bytes, next } = reader.read({ ...countedKeys, ...recountStep, gte, needsAllRows: true });
    for (let at = 0; at < bytes.length; at = entryEnd(bytes, at)) this.#changes.count(bytes, at, 1);
    header.totals = { rows: 0, checksum: 0, ...header.totals, countedTo: next?.toString("hex") ?? null };
    return true;
  }

  /** Call before each commit, and before the header is written. */
  flush(header: CheckpointHeader): void {
    const changes = this.#changes.take();
    try {
      if (this.isValid && header.totals !== undefined && changes.length > 0) this.#write(changes, header.totals);
    } catch (error) {
      if (isDamage(translated(error))) this.discard("corrupt");
      if (!(error instanceof InvalidTotals)) throw error;
      this.discard("invalid");
    }
    if (!this.isValid) delete header.totals;
  }

  /** Forgets the changes of a transaction that was rolled back. */
  abandon(): void {
    this.#changes.take();
  }

  #write(changes: SortedChanges, totals: TotalsHeader): void {
    // Discarding totals leaves their rows behind.
    if (totals.rows === 0) this.#database.exec(`${schema}; DELETE FROM totals`);
    const select = this.#database.prepare("SELECT * FROM totals WHERE id >= ? ORDER BY id LIMIT 1");
    const replace = this.#database.prepare("REPLACE INTO totals VALUES (?, ?, ?)");
    const remove = this.#database.prepare("DELETE FROM totals WHERE id = ?");
    for (let start = 0, end = 0; start < changes.length; start = end) {
      const row = select.get(changes[start]?.id as number);
      const id = Number(row?.["id"] ?? Number.MAX_SAFE_INTEGER);
      while ((changes[end]?.id ?? Infinity) <= id) end++;
      if (end === start) throw new InvalidTotals("the rows are out of order");
      const merged = mergeTotals(row === undefined ? noTotals : contentOf(row), changes.slice(start, end));
      if (row !== undefined) {
        totals.rows--;
        totals.checksum ^= row["checksum"] as number;
      }
      if (merged.length === 0) remove.run(id);
      for (const [last, content] of cutIntoRows(merged, id)) {
        const checksum = checksumOf(last, content);
        replace.run(last, checksum, content);
        totals.rows++;
        totals.checksum ^= checksum;
      }
    }
  }
}

function countedToOf({ totals }: CheckpointHeader): Buffer | null {
  if (totals === undefined) return countedKeys.gte;
  return totals.countedTo === null ? null : Buffer.from(totals.countedTo, "hex");
}

function* cutIntoRows(totals: Buffer, lastId: number): Generator<[id: number, content: Buffer]> {
  let start = 0;
  for (const cursor = new TotalsCursor(totals); totals.length - start > rowBytes * 2; cursor.advance()) {
    if (cursor.end - start < rowBytes) continue;
    yield [cursor.id, totals.subarray(start, cursor.end)];
    start = cursor.end;
  }
  if (start < totals.length) yield [lastId, totals.subarray(start)];
}

function contentOf({ id, checksum, content }: Record<string, unknown>): Buffer {
  const bytes = ArrayBuffer.isView(content) ? asBuffer(content as Uint8Array) : null;
  if (bytes === null || checksumOf(Number(id), bytes) !== checksum) throw new InvalidTotals("a row is corrupt");
  return bytes;
}

function checksumOf(id: number, content: Buffer): number {
  return crc32(content, crc32(String(id)));
}
