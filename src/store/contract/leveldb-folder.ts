import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { ClassicLevel } from "classic-level";
import { DiskStore } from "../folder/disk-store.ts";
import { type LevelDatabase, openDatabase } from "../leveldb/open-database.ts";
import { entriesIn } from "./stored-entries.ts";

/** Turns a data directory into a directory of format 3 with the same entries, for tests that need a large old store. */
export async function convertToLevelDb(path: string): Promise<void> {
  const store = await DiskStore.open(path);
  const entries = await entriesIn(store.database);
  await store.close();
  const options = { keyEncoding: "buffer", valueEncoding: "buffer", maxFileSize: 1280 * 1024 } as const;
  const database = new ClassicLevel<Buffer, Buffer>(join(path, "db"), options);
  // Only a merge of two tables cuts the result into files.
  for (const _ of [1, 2]) {
    await database.batch(entries.map(([key, value]) => ({ type: "put", key, value })));
    await database.compactRange(Buffer.of(0), Buffer.of(255));
  }
  await database.close();
  for (const name of ["store", "RESERVE"]) rmSync(join(path, name), { recursive: true });
  writeFileSync(join(path, "FORMAT"), "akasa data folder, format 3\n");
}

/** Opens a directory of format 3, and so holds the lock of the previous version. */
export function openLevelDb(path: string): Promise<LevelDatabase> {
  return openDatabase(join(path, "db"));
}
