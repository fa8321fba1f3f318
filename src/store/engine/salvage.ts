// Reads what is left of a store that does not open. Changes nothing.
import { existsSync } from "node:fs";
import { join } from "node:path";
import type { DatabaseSync } from "node:sqlite";
import { KeySpace } from "../events/store-keys.ts";
import { corruptValue, hasValidChecksum, isCorrupt } from "../events/value-checksum.ts";
import { checkpointFile } from "./checkpoint-database.ts";
import { asBuffer, entryEnd, EntryList, keyAt, valueAt } from "./entries.ts";
import { FolderLogFiles } from "./folder-disk.ts";
import { nextHeader, readRecords } from "./log-records.ts";
import { type CheckpointHeader, RunReader } from "./run-reader.ts";
import { intactEntries, isMessageSpace, runChecksum } from "./runs.ts";
import { readBlock } from "./segment-files.ts";
import { openSqlite } from "./sqlite.ts";

/** A part of a store that could not be read. */
export type StoreLoss =
  /** Single corrupt entries of a key space. */
  | { readonly kind: "entries"; readonly space: number; readonly count: number }
  /** Rows of a key space, each with any number of entries. */
  | { readonly kind: "rows"; readonly space: number; readonly count: number }
  /** Without its header, the checkpoint cannot say which rows are missing. */
  | { readonly kind: "header" }
  /** No row of the checkpoint is readable. */
  | { readonly kind: "checkpoint" }
  /** A part of a log file, or with null all of it. */
  | { readonly kind: "log"; readonly file: string; readonly bytes: number | null };

/** Yields the readable entries of a store as batches, oldest first, and adds the unreadable parts to `losses`. */
export async function* salvage(folder: string, losses: StoreLoss[]): AsyncGenerator<Buffer> {
  const header = yield* salvageCheckpoint(folder, losses);
  const files = new FolderLogFiles(folder);
  const existing = await files.list();
  const first = header?.firstLog ?? existing[0] ?? 1;
  for (let file = first; file <= Math.max(first, ...existing); file++) {
    const bytes = await files.read(file).catch(() => null);
    if (bytes === null) losses.push({ kind: "log", file: files.pathOf(file), bytes: null });
    for (let offset = 0; bytes !== null && offset < bytes.length;) {
      const batches: Buffer[] = [];
      const end = readRecords(bytes, { file, offset }, (batch) => batches.push(batch));
      yield* batches;
      const next = nextHeader(bytes, { file, offset: end });
      offset = next < 0 ? bytes.length : next;
      if (offset > end) losses.push({ kind: "log", file: files.pathOf(file), bytes: offset - end });
    }
  }
}

function* salvageCheckpoint(folder: string, losses: StoreLoss[]): Generator<Buffer, CheckpointHeader | null> {
  const path = join(folder, checkpointFile);
  using database = existsSync(path) ? orNull(() => openSqlite(path, { readOnly: true })) : null;
  const options = { segmentsFolder: folder, onCorrupt: () => {} };
  const header = database && orNull(() => new RunReader(database, options).header());
  const rows = new Map<number, number>();
  const corrupt = new Map<number, number>();
  for (const id of database === null ? [] : rowIds(database)) {
    const row = orNull(() => database?.prepare("SELECT last, checksum, entries FROM runs WHERE id = ?").get(id));
    const { last, checksum, entries } = row ?? {};
    if (!(last instanceof Uint8Array && entries instanceof Uint8Array && last.length > 0)) continue;
    const space = last[0] as number;
    const isIntact = runChecksum(last, entries) === checksum;
    const run = isIntact
      ? { entries: asBuffer(entries), omitted: 0 }
      : intactEntries(asBuffer(last), asBuffer(entries), isMessageSpace(space) ? "replace" : "omit");
    const batch = space === KeySpace.block ? withBlocks(run.entries, folder) : run.entries;
    const lost = run.omitted + (isIntact && space !== KeySpace.block ? 0 : countCorrupt(batch));
    rows.set(space, (rows.get(space) ?? 0) + 1);
    if (lost > 0) corrupt.set(space, (corrupt.get(space) ?? 0) + lost);
    yield batch;
  }
  const wasEmpty = header !== null && Object.values(header.runs).every((count) => count === 0);
  if (rows.size === 0 && !wasEmpty) losses.push({ kind: "checkpoint" });
  else if (header === null) losses.push({ kind: "header" });
  for (const [space, count] of corrupt) losses.push({ kind: "entries", space, count });
  for (const [name, expected] of Object.entries(header?.runs ?? {})) {
    const count = expected - (rows.get(Number(name)) ?? 0);
    if (count > 0) losses.push({ kind: "rows", space: Number(name), count });
  }
  return header;
}

/** A scan ends at a corrupt page, so this function scans the table and its index from both ends. */
function rowIds(database: DatabaseSync): Set<number> {
  const ids = new Set<number>();
  for (const order of ["id", "id DESC", "last", "last DESC"]) {
    orNull(() => {
      for (const { id } of database.prepare(`SELECT id FROM runs ORDER BY ${order}`).iterate()) ids.add(Number(id));
    });
  }
  return ids;
}

function withBlocks(pointers: Buffer, folder: string): Buffer {
  const blocks = new EntryList();
  for (let at = 0; at < pointers.length; at = entryEnd(pointers, at)) {
    const key = keyAt(pointers, at);
    const block = readBlock(folder, key, valueAt(pointers, at));
    blocks.put(key, block === null || isCorrupt(key, block) ? corruptValue(1) : block);
  }
  return blocks.bytes;
}

function countCorrupt(entries: Buffer): number {
  let count = 0;
  for (let at = 0; at < entries.length; at = entryEnd(entries, at)) {
    if (!hasValidChecksum(keyAt(entries, at), valueAt(entries, at))) count++;
  }
  return count;
}

function orNull<Result>(read: () => Result): Result | null {
  try {
    return read();
  } catch {
    // The caller reports what is missing.
    return null;
  }
}
