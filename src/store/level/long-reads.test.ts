// LevelDB 1.20 restores a deleted key if its deletion and its old value end up in neighboring tables of one level.
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { mkdirSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { silentLogger, systemClock } from "../../base/mod.ts";
import { testFolder } from "../contract/journal-kind.ts";
import { EventLog } from "../events/event-log.ts";
import { KeySpace } from "../events/store-keys.ts";
import { clearRange } from "./clear-range.ts";
import { LevelStore } from "./level-store.ts";
import type { Database } from "./open-database.ts";
import { noEntries } from "./restore.ts";
import { noListener, StoreWriter } from "./store-writer.ts";

/** In a key space that scans skip. */
const keyOf = (number: number): Buffer => Buffer.of(KeySpace.block + 1, number >> 8, number & 0xff);
const allKeys = { gte: keyOf(0) };

async function openWriter(path: string): Promise<{ store: LevelStore; writer: StoreWriter }> {
  const store = await LevelStore.open(path);
  const writer = new StoreWriter(store, { storeBytesMax: 1e9 }, { pace: systemClock, logger: silentLogger });
  await writer.restore();
  const log = new EventLog(systemClock);
  log.session(1, "client", 60);
  const written = Promise.withResolvers<void>();
  writer.listener = { ...noListener, written: written.resolve };
  writer.write([{ events: log.seal().bytes, shardIndex: 0 }]);
  await written.promise;
  return { store, writer };
}

/** Writes several tables of keys, deletes the keys, and compacts. Returns the bytes that the keys still occupy. */
async function writeAndDelete(database: Database): Promise<number> {
  const keys = Array.from({ length: 400 }, (_, number) => keyOf(number));
  const valueOf = (key: Buffer): Buffer => createHash("shake256", { outputLength: 10_000 }).update(key).digest();
  const compact = (): Promise<void> => database.compactRange(keyOf(0), keyOf(0xffff));
  await database.batch(keys.map((key) => ({ type: "put", key, value: valueOf(key) })));
  await compact();
  await database.batch(keys.map((key) => ({ type: "del", key })));
  await compact();
  return database.approximateSize(keyOf(0), keyOf(0xffff));
}

const longReads: Readonly<Record<string, (writer: StoreWriter, pause: () => Promise<void>) => Promise<unknown>>> = {
  "a scan": (writer, pause) => writer.scan(noEntries, pause),
  async "a snapshot for another node"(writer, pause) {
    for await (const _ of writer.copy()) await pause();
  },
};

for (const [name, read] of Object.entries(longReads)) {
  test(`a compaction keeps no deleted value while ${name} waits for its reader`, async () => {
    using folder = testFolder();
    const { store, writer } = await openWriter(folder.path);
    let bytes: number | undefined;
    await read(writer, async () => void (bytes ??= await writeAndDelete(store.database)));
    await writer.close();
    assert.equal(bytes, 0);
    assert.deepEqual(readdirSync(folder.path).toSorted(), ["FORMAT", "RESERVE", "db"]);
  });

  test(`${name} still succeeds if the disk has no space for a copy`, async (context) => {
    using folder = testFolder();
    const { store, writer } = await openWriter(folder.path);
    context.mock.method(store, "openCopy", () => Promise.reject(new Error("No space left on device")));
    const pause = context.mock.fn(() => Promise.resolve());
    await read(writer, pause);
    await writer.close();
    assert.ok(pause.mock.callCount() > 0);
  });
}

test("a copy is removed when its store closes, or at the next start after a kill", async () => {
  using folder = testFolder();
  const { writer } = await openWriter(folder.path);
  const before = readdirSync(folder.path);
  await writer.copy().next();
  await writer.close();
  assert.deepEqual(readdirSync(folder.path), before);
  mkdirSync(join(folder.path, ".store-copy-aB3dE6", "data", "db"), { recursive: true });
  await (await LevelStore.open(folder.path)).close();
  assert.deepEqual(readdirSync(folder.path), before);
});

test("a range of several pages is deleted, and its neighbors are kept", async () => {
  using folder = testFolder();
  const store = await LevelStore.open(folder.path);
  await store.fill(Array.from({ length: 2502 }, (_, number) => [keyOf(number), Buffer.of(1)]));
  await clearRange(store.database, { gt: keyOf(0), lte: keyOf(2500) });
  assert.deepEqual(await store.database.keys(allKeys).all(), [keyOf(0), keyOf(2501)]);
  await store.close();
});
