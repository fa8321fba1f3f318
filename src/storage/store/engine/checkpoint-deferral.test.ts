import assert from "node:assert/strict";
import { cpSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { diskTest, SmallDisk } from "../../../../test/kit/small-disk.ts";
import { testFolder } from "../../../../test/fixtures/store/journal-kind.ts";
import { queuedKey } from "../events/store-keys.ts";
import { createStore } from "../folder/create-store.ts";
import { CheckpointHost } from "./checkpoint-host.ts";
import { allKeys, type DatabaseReader, readEntries } from "./database.ts";
import { DiskSpace } from "./disk-space.ts";
import { Engine } from "./engine.ts";
import { EntryList } from "./entries.ts";
import { FolderLogFiles, FolderVolume } from "./folder-disk.ts";

/** One batch fills a table. */
const batchSize = 1000;

function open(folder: string, volume = new FolderVolume(folder)): Promise<Engine> {
  const checkpoint = new CheckpointHost(folder, () => assert.fail("a run is corrupt"));
  const parts = { files: new FolderLogFiles(folder), checkpoint, space: new DiskSpace(volume) };
  return Engine.open({ ...parts, onInterrupted: () => {}, tableBytesMax: 300_000, deferredBytesMax: 4_000_000 });
}

function logFilesIn(folder: string): number {
  return readdirSync(folder).filter((name) => name.startsWith("log-")).length;
}

/** Deletions claim 4 MB of a large disk. */
function reservesForLog(folder: string): boolean {
  return statSync(join(folder, "RESERVE")).size > 4 * 1024 * 1024;
}

function logBytesIn(folder: string): number {
  const logs = readdirSync(folder).filter((name) => name.startsWith("log-"));
  return logs.reduce((sum, name) => sum + statSync(join(folder, name)).size, 0);
}

/** Writes to the queues in turn, until the log has 8 files, or 25 batches. Returns the number of messages. */
async function fill(engine: Engine, folder: string, queues: number): Promise<number> {
  let count = 0;
  while (count < batchSize * 25 && logFilesIn(folder) < 8) {
    const batch = new EntryList();
    while (batch.count < batchSize) batch.put(queuedKey(count % queues, count), Buffer.alloc(300, count++));
    await engine.write(batch, "later");
    await engine.settled();
  }
  return count;
}

async function assertComplete(reader: DatabaseReader, count: number): Promise<void> {
  const entries = await readEntries(reader, allKeys);
  assert.equal(entries.length, count);
  assert.ok(entries.every(([key, value]) => value.length === 300 && value.at(-1) === key.at(-1)));
}

async function idle(engine: Engine, seconds: number): Promise<void> {
  for (let second = 0; second < seconds; second++) await engine.maintain().then(() => engine.settled());
}

test("writes to few queues defer no checkpoint", async () => {
  using folder = testFolder();
  await createStore(folder.path);
  const engine = await open(folder.path);
  await fill(engine, folder.path, 20);
  assert.deepEqual([logFilesIn(folder.path), reservesForLog(folder.path)], [1, false]);
  await engine.close();
});

test("writes to many queues defer the checkpoint until they pause", async () => {
  using folder = testFolder();
  await createStore(folder.path);
  const engine = await open(folder.path);
  const count = await fill(engine, folder.path, 1000);
  await idle(engine, 3);
  assert.deepEqual([logFilesIn(folder.path), reservesForLog(folder.path)], [8, true]);
  await idle(engine, 10);
  assert.deepEqual([logFilesIn(folder.path), reservesForLog(folder.path)], [1, false]);
  await assertComplete(engine, count);
  await engine.close();
});

test("a snapshot and a crash image of a deferred checkpoint have all earlier writes", async () => {
  using folder = testFolder();
  using image = testFolder();
  await createStore(folder.path);
  const engine = await open(folder.path);
  const count = await fill(engine, folder.path, 1000);
  cpSync(folder.path, image.path, { recursive: true });
  await using snapshot = engine.snapshot();
  for (const _ of [1, 2, 3, 4]) await engine.write(new EntryList().put(queuedKey(1, 1), Buffer.alloc(1e6)), "later");
  const restarted = await open(image.path);
  for (const reader of [snapshot, restarted]) await assertComplete(reader, count);
  await Promise.all([engine.close(), restarted.close()]);
});

for (const limit of ["disk", "quota"]) {
  diskTest(`a deferred checkpoint is completed although another program has used up the ${limit}`, async () => {
    using disk = new SmallDisk(64);
    await createStore(disk.path);
    const volume = new FolderVolume(disk.path);
    if (limit === "quota") volume.free = () => Promise.resolve(1e12);
    const engine = await open(disk.path, volume);
    const count = await fill(engine, disk.path, 1000);
    assert.equal(logFilesIn(disk.path), 8);
    disk.fill();
    await idle(engine, 20);
    assert.deepEqual([logFilesIn(disk.path), engine.problem], [1, { kind: "disk_full" }]);
    await assertComplete(engine, count);
    await engine.close();
  });
}

diskTest("a log that has grown on a full disk is removed with less free space than its own size", async () => {
  using disk = new SmallDisk(32);
  await createStore(disk.path);
  const spares = Array.from({ length: 24 }, (_, index) => join(disk.path, `spare-${index}`));
  for (const spare of spares) writeFileSync(spare, Buffer.alloc(330_000));
  disk.fill();
  const free = (files: number): void => spares.splice(0, files).forEach((spare) => rmSync(spare));
  free(1);
  const engine = await open(disk.path);
  // Like a purge, each step frees as much as it writes.
  let count = 0;
  while (spares.length > 6) {
    free(1);
    const batch = new EntryList();
    while (batch.count < batchSize) batch.put(queuedKey(1, count), Buffer.alloc(300, count++));
    await engine.write(batch, "later");
    await idle(engine, 1);
  }
  free(6);
  await idle(engine, 20);
  assert.equal(logBytesIn(disk.path), 0);
  await assertComplete(engine, count);
  await engine.close();
});
