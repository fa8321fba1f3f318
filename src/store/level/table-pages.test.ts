import assert from "node:assert/strict";
import { join } from "node:path";
import { describe, it } from "node:test";
import { type Random, SeededRandom } from "../../base/mod.ts";
import { testFolder } from "../contract/journal-kind.ts";
import { DatabasePages } from "./database-pages.ts";
import { TableEntries, type TableEntry } from "./files/table-entries.ts";
import { type Database, openDatabase } from "./open-database.ts";
import { TablePages } from "./table-pages.ts";

const seed = 20261221;

type Entry = [key: Buffer, value: Buffer];

function keyOf(random: Random): Buffer {
  // Some keys are the beginning of others, and many are written again and again.
  return Buffer.concat([Buffer.of(random.below(9)), Buffer.from(String(random.below(4000)))]);
}

/** Text that compresses well, or hardly. */
function valueOf(random: Random): Buffer {
  const size = random.below(random.below(50) === 0 ? 9000 : 300);
  return random.below(2) === 0
    ? Buffer.alloc(size, `value ${random.below(100)} `)
    : Buffer.from(Array.from({ length: size }, () => random.below(256)));
}

/** Writes, deletes and merges entries, over several openings of the database. */
async function live(path: string, random: Random): Promise<void> {
  for (let opening = 0; opening < 7; opening++) {
    const database = await openDatabase(path, opening === 0);
    for (let count = 0; count < 40; count++) {
      const batch = database.batch();
      for (let change = 0; change < 60; change++) {
        if (random.below(4) === 0) batch.del(keyOf(random));
        else batch.put(keyOf(random), valueOf(random));
      }
      await batch.write();
    }
    if (random.below(3) === 0) await database.compactRange(Buffer.of(random.below(9)), Buffer.of(0xff));
    await database.close();
  }
}

/** Makes a level of several tables, and above it changes and deletions of their keys. */
async function fillManyTables(path: string, random: Random): Promise<void> {
  const database = await openDatabase(path, true);
  const noise = Buffer.from(Array.from({ length: 1 << 20 }, () => random.below(256)));
  const keys = Array.from({ length: 2400 }, () => keyOf(random));
  for (const key of keys) await database.put(key, noise.subarray(random.below(1_000_000)).subarray(0, 3500));
  for (let round = 0; round < 2; round++) {
    // The first time this makes one table of the log; the second time a merge cuts that into several.
    await database.compactRange(Buffer.of(0), Buffer.of(0xff));
    for (const key of keys.splice(0, 100)) await database.put(key, valueOf(random));
    for (const key of keys.splice(0, 100)) await database.del(key);
  }
  await database.close();
}

function entryIn({ key, keyEnd, block, valueStart, valueEnd }: TableEntry): Entry {
  return [Buffer.from(key.subarray(0, keyEnd)), block.subarray(valueStart, valueEnd)];
}

/** Reads everything in two parts; `between` runs after the first page of each. */
async function readAll(
  database: Database,
  tables: TableEntries,
  between: () => Promise<void> = () => Promise.resolve(),
): Promise<Entry[]> {
  const found: Entry[] = [];
  for (const [start, end] of [
    [0, 5],
    [5, 0xff],
  ] as const) {
    const take = (entry: Entry): void => void found.push(entry);
    const readEntry = (entry: TableEntry): void => take(entryIn(entry));
    const rest = (range: object) => new DatabasePages(database.iterator<Buffer, Buffer>(range), take);
    const pages = new TablePages({ tables, start, end, readEntry, rest });
    while ((await pages.read(100)) > 0) await between();
    await pages.close();
  }
  return found;
}

describe("the tables of a database", () => {
  it("hold what the database gives, whatever was written, deleted and merged", async () => {
    for (let run = 0; run < 4; run++) {
      using folder = testFolder();
      const path = join(folder.path, "database");
      await live(path, new SeededRandom(seed + run));
      const database = await openDatabase(path, false);
      const tables = await TableEntries.open(path);
      assert.ok(tables !== null);
      const found = await readAll(database, tables);
      assert.equal(tables.isBroken, false);
      assert.deepEqual(found, await database.iterator().all(), `seed ${seed + run}`);
      await database.close();
    }
  });

  for (const pages of [1, 4, 8]) {
    it(`are followed where the database merges them after ${pages * 100} entries`, async () => {
      using folder = testFolder();
      const path = join(folder.path, "database");
      await fillManyTables(path, new SeededRandom(seed));
      const database = await openDatabase(path, false);
      const expected = await database.iterator().all();
      const tables = await TableEntries.open(path);
      assert.ok(tables !== null);
      let read = 0;
      const merge = async (): Promise<void> => {
        if (++read === pages) await database.compactRange(Buffer.of(0), Buffer.of(0xff));
      };
      assert.deepEqual(await readAll(database, tables, merge), expected, `seed ${seed}`);
      assert.equal(tables.isBroken, false);
      await database.close();
    });
  }

  it("are left for the database where this merges them with what was written meanwhile, without a gap", async () => {
    using folder = testFolder();
    const path = join(folder.path, "database");
    await fillManyTables(path, new SeededRandom(seed));
    const database = await openDatabase(path, false);
    const expected = await database.iterator().all();
    const tables = await TableEntries.open(path);
    assert.ok(tables !== null);
    // Only once: what is written is the same.
    let merge = async (): Promise<void> => {
      merge = () => Promise.resolve();
      await database.put(...(expected.at(-1) as Entry));
      await database.compactRange(Buffer.of(0), Buffer.of(0xff));
    };
    assert.deepEqual(await readAll(database, tables, () => merge()), expected);
    assert.equal(tables.isBroken, true);
    await database.close();
  });

  it("are not enough once something was written", async () => {
    using folder = testFolder();
    const path = join(folder.path, "database");
    const database = await openDatabase(path, true);
    assert.notEqual(await TableEntries.open(path), null);
    await database.put(Buffer.of(1), Buffer.of(2));
    assert.equal(await TableEntries.open(path), null);
    await database.close();
  });
});
