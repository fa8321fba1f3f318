// Reads what is left of a damaged store. Changes nothing.
import { existsSync } from "node:fs";
import { join } from "node:path";
import { crc32 } from "node:zlib";
import { unlessBadSector } from "../events/damaged.ts";
import { KeySpace } from "../events/store-keys.ts";
import { corruptValue, hasValidChecksum, isCorrupt } from "../events/value-checksum.ts";
import { checkpointFile } from "./checkpoint-database.ts";
import { allKeys } from "./database.ts";
import { asBuffer, entryEnd, entryHead, EntryList, keyAt, valueAt, valueLength } from "./entries.ts";
import { FolderLogFiles } from "./folder-disk.ts";
import { isZeroFrom, mayHoldPurge, nextHeader, positionIn, readRecords, type RecordPosition } from "./log-records.ts";
import { type CheckpointHeader, type Run, RunReader } from "./run-reader.ts";
import { groupOf, intactEntries, isMessageSpace, runChecksum, type SalvagedRun } from "./runs.ts";
import { readBlock } from "./segment-files.ts";
import { type PageRow, readDamagedFile, SqlitePages } from "./sqlite-pages.ts";
import { openCheckpoint } from "./sqlite.ts";
import { readTotals } from "./totals-table.ts";
import { TotalKind, TotalsCursor } from "./totals.ts";
import { hasUnrecordedSuspensions } from "./unrecorded-suspensions.ts";

/** A part of a store that could not be read. */
export type StoreLoss =
  /** Corrupt entries of a key space. A part in which the keys are lost too counts once, and sets `isLowerBound`. */
  | { readonly kind: "entries"; readonly space: number; readonly count: number; readonly isLowerBound?: true }
  /** Queued messages or bodies, according to the totals. With `isUpperBound`, the log may have deleted some of them. */
  | { readonly kind: "messages"; readonly space: number; readonly count: number; readonly isUpperBound?: true }
  /** Jobs and dead letters of a work queue, according to its counters. */
  | { readonly kind: "jobs"; readonly queue: string; readonly count: number }
  /** Rows of a key space, each with any number of entries. */
  | { readonly kind: "rows"; readonly space: number; readonly count: number }
  /** Without its header, the checkpoint cannot say which rows are missing. */
  | { readonly kind: "header" }
  /** Lost retained messages may include the only record of a suspended tenant. */
  | { readonly kind: "suspensions" }
  /** No row of the checkpoint is readable. */
  | { readonly kind: "checkpoint" }
  /** A file no longer says which of its entries are deleted or replaced, so these entries may be back. */
  | { readonly kind: "deletions"; readonly file: string }
  /** Parts of a file of formats 1 to 3, with entries and deletions of any kind. */
  | { readonly kind: "blocks"; readonly file: string }
  /** A part of a log file, or with null all of it. */
  | { readonly kind: "log"; readonly file: string; readonly bytes: number | null; readonly mayHoldPurge?: true };

/** Yields the readable entries of a store as batches, oldest first, and adds the unreadable parts to `losses`. */
export async function* salvage(folder: string, losses: StoreLoss[], ranges: LostRange[] = []): AsyncGenerator<Buffer> {
  const found = yield* salvageCheckpoint(folder, losses, "offline");
  for (const range of found.ranges) ranges.push(range);
  yield* salvageLog(folder, found.header, losses);
}

/** Like {@link salvage}, for the log that continues a checkpoint. */
export async function* salvageLog(
  folder: string,
  header: CheckpointHeader | null,
  losses: StoreLoss[],
): AsyncGenerator<Buffer> {
  const files = new FolderLogFiles(folder);
  const existing = await files.list();
  const mark = positionIn(await files.readMark());
  const first = header?.firstLog ?? existing[0] ?? 1;
  // A run of missing files is one loss. A stray file with a high number must not cause millions.
  const later = existing.filter((file) => file >= first);
  const numbers = new Set([first, ...later.flatMap((file) => (file > first ? [file - 1, file] : []))]);
  for (const file of [...numbers].toSorted((one, other) => one - other)) {
    const bytes = await files.read(file).catch(() => orNull(() => readDamagedFile(files.pathOf(file))));
    if (bytes === null) losses.push(await logLoss(files, { file, offset: 0 }, null));
    for (let offset = 0; bytes !== null && offset < bytes.length;) {
      const batches: Buffer[] = [];
      const end = readRecords(bytes, { file, offset }, (batch) => batches.push(batch));
      for (const batch of batches) markUpperBounds(losses, batch);
      yield* batches;
      const isPastMark = mark.file < file || (mark.file === file && mark.offset <= end);
      if (file === existing.at(-1) && isPastMark && isZeroFrom(bytes, end)) break;
      const next = nextHeader(bytes, { file, offset: end });
      offset = next < 0 ? bytes.length : next;
      if (offset > end) losses.push(await logLoss(files, { file, offset: end }, offset - end));
    }
  }
}

/** Describes a lost part of the log. */
export async function logLoss(files: FolderLogFiles, from: RecordPosition, bytes: number | null): Promise<StoreLoss> {
  const loss = { kind: "log", file: files.pathOf(from.file), bytes } as const;
  return (await mayHoldPurge(files, from)) ? { ...loss, mayHoldPurge: true } : loss;
}

/** The keys of lost messages are unknown, so any later deletion in their key space may refer to a lost message. */
export function markUpperBounds(losses: StoreLoss[], batch: Buffer): void {
  for (const [index, loss] of losses.entries()) {
    if (loss.kind !== "messages" || loss.isUpperBound === true) continue;
    for (let at = 0; at < batch.length; at = entryEnd(batch, at)) {
      if (batch[at + entryHead] === loss.space && valueLength(batch, at) < 0)
        losses[index] = { ...loss, isUpperBound: true };
    }
  }
}

/** A run that is not verified yet. Its bytes are null if SQLite cannot read them. */
type Row = Run & { /** The start of the group, or the last key of its previous run. */ readonly after?: Buffer };

/** The keys of a run that has lost entries: those after one key, up to and including another. */
export type LostRange = readonly [after: Buffer, last: Buffer];

/** What the salvage of a checkpoint has found, besides its losses. */
export interface SalvagedCheckpoint {
  readonly header: CheckpointHeader | null;
  readonly ranges: readonly LostRange[];
  /** The lost part of all runs, or of the sessions if that is larger, because a session takes its queue with it. */
  readonly lostShare: number;
}

/** Like {@link salvage}, without the log. An `automatic` salvage yields blocks as pointers, and fails on I/O errors. */
export function* salvageCheckpoint(
  folder: string,
  losses: StoreLoss[],
  mode: "offline" | "automatic",
): Generator<Buffer, SalvagedCheckpoint> {
  const path = join(folder, checkpointFile);
  using pages = existsSync(path) ? new SqlitePages(path, mode === "offline" ? "skip" : "fail") : null;
  using database = pages && orNull(() => openCheckpoint(path, "stopped"));
  const options = { segmentsFolder: folder, onCorrupt: null, skipsAll: true };
  const reader = database && orNull(() => new RunReader(database, options));
  const header = orNull(() => reader?.header()) ?? (pages && headerIn(pages));
  const saved = new SavedRuns(mode === "offline" ? folder : null);
  if (reader !== null) yield* saved.add(rowsOf(reader));
  const lacksRows = (): boolean => header === null || saved.missing(header).length > 0;
  if (pages !== null && lacksRows()) yield* saved.add(runsIn(pages.rows("used")));
  const certain = saved.count;
  if (pages !== null && lacksRows()) yield* saved.add(runsIn(pages.rows("unmapped")));
  if (saved.count === 0 && lacksRows()) losses.push({ kind: "checkpoint" });
  else if (header === null) losses.push({ kind: "header" });
  if (saved.count > certain) losses.push({ kind: "deletions", file: path });
  const parts: StoreLoss[] = [];
  for (const [space, count] of saved.corrupt) {
    parts.push({ kind: "entries", space, count, ...(saved.uncounted.has(space) && { isLowerBound: true }) });
  }
  if (header !== null) parts.push(...saved.missing(header));
  const lacksRetained = parts.some((loss) => "space" in loss && loss.space === KeySpace.retained);
  if (lacksRetained && hasUnrecordedSuspensions(folder, header)) losses.push({ kind: "suspensions" });
  const totals = database && header && saved.count === certain ? orNull(() => readTotals(database, header)) : null;
  losses.push(...(totals === null ? parts : withMessages(parts, asBuffer(totals), saved.intact)));
  return { header, ranges: saved.lostRanges(parts), lostShare: header === null ? 1 : saved.lostShare(header) };
}

/** Replaces the corrupt parts of queues and bodies with numbers of messages. @param intact entries by key space */
function withMessages(
  parts: readonly StoreLoss[],
  totals: Buffer,
  intact: ReadonlyMap<number, number>,
): readonly StoreLoss[] {
  const stored = { [KeySpace.queued]: 0, [KeySpace.body]: 0 };
  for (const total = new TotalsCursor(totals); !total.isDone; total.advance()) {
    if (total.kind === TotalKind.queue) stored[KeySpace.queued] += total.count;
    else if (total.kind === TotalKind.body) stored[KeySpace.body] += total.size;
  }
  let losses = parts;
  for (const space of [KeySpace.queued, KeySpace.body]) {
    const own = parts.filter((loss) => "space" in loss && loss.space === space);
    const count = stored[space] - (intact.get(space) ?? 0);
    if (count <= 0 || own.every((loss) => loss.kind === "entries" && loss.isLowerBound !== true)) continue;
    losses = [...losses.filter((loss) => !own.includes(loss)), { kind: "messages", space, count }];
  }
  return losses;
}

/** Verifies rows, and counts what they have lost. */
class SavedRuns {
  /** The number of corrupt entries, by key space. */
  readonly corrupt = new Map<number, number>();
  /** The number of intact entries, by key space. */
  readonly intact = new Map<number, number>();
  /** The key spaces that have lost an unknown number of entries. */
  readonly uncounted = new Set<number>();
  /** By row id. */
  readonly ranges = new Map<number, LostRange>();
  /** The directory of the segments; null to keep the pointers. */
  readonly #folder: string | null;
  readonly #ids = new RowIds();
  /** By key space. */
  readonly #rows = new Map<number, number>();
  /** By key space. A corrupt row counts with its intact part. */
  readonly #intactRows = new Map<number, number>();

  constructor(folder: string | null) {
    this.#folder = folder;
  }

  get count(): number {
    return this.#ids.size;
  }

  /** Yields the readable entries of each row; none if the row is not new. */
  *add(rows: Iterable<Row>): Generator<Buffer> {
    for (const row of rows) {
      const isNew = row.bytes === null || this.#ids.add(row.id);
      if (isNew && !this.ranges.has(row.id)) this.ranges.set(row.id, [row.after ?? groupOf(row.last), row.last]);
      yield isNew && row.bytes !== null ? this.#verified(row, row.bytes) : Buffer.alloc(0);
    }
  }

  #verified(row: Row, bytes: Buffer): Buffer {
    const last = [row.last, lastKeyOf(bytes)].find((key) => runChecksum(key, bytes) === row.checksum);
    const space = (last ?? row.last)[0] as number;
    const keepsPointers = space === KeySpace.block && this.#folder === null;
    const salvaged = (corrupt: "replace" | "omit"): SalvagedRun =>
      last === undefined ? intactEntries(row.last, bytes, corrupt) : { entries: bytes, omitted: 0 };
    const { entries, omitted } = salvaged(keepsPointers ? "omit" : "replace");
    if (last !== undefined) this.ranges.delete(row.id);
    addTo(this.#rows, space, 1);
    addTo(this.#intactRows, space, salvaged("omit").entries.length / Math.max(1, bytes.length));
    if (omitted > 0) addTo(this.corrupt, space, omitted);
    if (omitted > 0) this.uncounted.add(space);
    // An earlier automatic repair has reported the placeholders in an intact run.
    if (last !== undefined && this.#folder === null) {
      for (let at = 0; at < bytes.length; at = entryEnd(bytes, at)) addTo(this.intact, space, 1);
      return bytes;
    }
    // Even in an intact run, a value may have changed before the engine got it.
    const values = space === KeySpace.block && this.#folder !== null ? withBlocks(entries, this.#folder) : entries;
    return intactOf(values, this.corrupt, this.intact);
  }

  /** A row that is missing from the index too may have had any key of its key space. */
  lostRanges(losses: readonly StoreLoss[]): LostRange[] {
    const ranges = [...this.ranges.values()];
    const unread = [...this.ranges].flatMap(([id, [, last]]) => (this.#ids.has(id) ? [] : last[0]));
    for (const { space, count } of losses.filter((loss) => loss.kind === "rows")) {
      if (count > unread.filter((each) => each === space).length)
        ranges.push([Buffer.of(space), Buffer.of(space, ...Buffer.from("\u{10FFFF}"))]);
    }
    return ranges;
  }

  /** See {@link SalvagedCheckpoint.lostShare}. */
  lostShare({ runs }: CheckpointHeader): number {
    const all = [this.#intactRows.values(), Object.values(runs)].map((rows) => [...rows].reduce((a, b) => a + b, 0));
    const sessions = [this.#intactRows.get(KeySpace.session), runs[KeySpace.session]];
    return Math.max(...[all, sessions].map(([intact = 0, stored = 0]) => (stored - intact) / Math.max(1, stored)));
  }

  /** Returns the rows that the header counts, and that have not been added. */
  missing({ runs }: CheckpointHeader): StoreLoss[] {
    return Object.entries(runs).flatMap(([name, expected]): StoreLoss[] => {
      const count = expected - (this.#rows.get(Number(name)) ?? 0);
      return count > 0 ? [{ kind: "rows", space: Number(name), count }] : [];
    });
  }
}

/** Returns the key of the last entry, which replaces a corrupt column `last`. */
function lastKeyOf(entries: Buffer): Buffer {
  let last = 0;
  for (let at = 0; at + entryHead < entries.length; at = entryEnd(entries, at)) last = at;
  return entries.length > entryHead ? keyAt(entries, last) : entries;
}

function* rowsOf(reader: RunReader): Generator<Row> {
  let after: Buffer = allKeys.gte;
  try {
    for (const run of reader.runsFrom(after)) {
      if (!groupOf(after).equals(groupOf(run.last))) after = groupOf(run.last);
      if (run.last.length > 0) yield { ...run, after, bytes: reader.contentOf(run) };
      after = run.last;
    }
  } catch {
    // The caller looks for the other rows in the pages of the file.
  }
}

function* runsIn(rows: Iterable<PageRow>): Generator<Row> {
  for (const { id, columns } of rows) {
    const [, last, checksum, entries] = columns;
    if (last instanceof Buffer && entries instanceof Buffer && last.length > 0)
      yield { id, last, checksum: Number(checksum), bytes: entries };
  }
}

function headerIn(pages: SqlitePages): CheckpointHeader | null {
  for (const kind of ["used", "unmapped"] as const) {
    for (const { columns } of pages.rows(kind)) {
      const [content, checksum] = columns;
      if (!(content instanceof Buffer) || content.length === 0 || crc32(content) !== checksum) continue;
      return JSON.parse(content.toString()) as CheckpointHeader;
    }
  }
  return null;
}

/** A set that takes about two bytes for each of millions of consecutive ids. */
class RowIds {
  size = 0;
  readonly #words = new Map<number, number>();

  has(id: number): boolean {
    return ((this.#words.get(Math.floor(id / 30)) ?? 0) & (1 << (id % 30))) !== 0;
  }

  /** Returns false if the set already has the id. */
  add(id: number): boolean {
    if (this.has(id)) return false;
    const index = Math.floor(id / 30);
    this.#words.set(index, (this.#words.get(index) ?? 0) | (1 << (id % 30)));
    this.size++;
    return true;
  }
}

function withBlocks(pointers: Buffer, folder: string): Buffer {
  const blocks = new EntryList();
  for (let at = 0; at < pointers.length; at = entryEnd(pointers, at)) {
    const key = keyAt(pointers, at);
    const block = unlessBadSector(() => readBlock(folder, key, valueAt(pointers, at)));
    blocks.put(key, block === null || isCorrupt(key, block) ? corruptValue(1) : block);
  }
  return blocks.bytes;
}

/**
 * Leaves out the corrupt entries, except messages, whose readers report the loss.
 * @param corrupt counts all corrupt entries, by key space
 * @param valid counts the other entries
 */
export function intactOf(entries: Buffer, corrupt: Map<number, number>, valid?: Map<number, number>): Buffer {
  const intact = new EntryList(entries.length);
  for (let at = 0; at < entries.length; at = entryEnd(entries, at)) {
    const [key, value] = [keyAt(entries, at), valueAt(entries, at)];
    const space = key[0] as number;
    const isValid = hasValidChecksum(key, value);
    addTo(isValid ? valid : corrupt, space, 1);
    if (isValid) intact.put(key, value);
    else if (isMessageSpace(space)) intact.put(key, corruptValue(value.length));
  }
  return intact.bytes;
}

function addTo(counts: Map<number, number> | undefined, space: number, count: number): void {
  counts?.set(space, (counts.get(space) ?? 0) + count);
}

function orNull<Result>(read: () => Result): Result | null {
  try {
    return read();
  } catch {
    // The caller reports what is missing.
    return null;
  }
}
