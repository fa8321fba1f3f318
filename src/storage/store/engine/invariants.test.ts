// The invariants of docs/internals/store.md that the seeded histories cannot reach.
import assert from "node:assert/strict";
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { join } from "node:path";
import { test } from "node:test";
import { nextTurn, SeededRandom } from "../../../foundation/base/mod.ts";
import { testFolder } from "../../../../test/fixtures/store/journal-kind.ts";
import { KeySpace, queuedKey } from "../events/store-keys.ts";
import { createStore } from "../folder/create-store.ts";
import { FaultyDisk } from "../../../../test/fixtures/store/faulty-disk.ts";
import { offsetKey } from "../streams/stream-values.ts";
import { beginReading, checkpointFile } from "./checkpoint-database.ts";
import { CheckpointHost } from "./checkpoint-host.ts";
import type { Checkpoint } from "./checkpoint.ts";
import { CommitLog } from "./commit-log.ts";
import { allKeys, readEntries } from "./database.ts";
import { DiskSpace } from "./disk-space.ts";
import type { LogFiles } from "./disk.ts";
import { Engine } from "./engine.ts";
import { EntryList } from "./entries.ts";
import { FolderLogFiles } from "./folder-disk.ts";
import { readLog, recordHeader } from "./log-records.ts";
import { openSqlite } from "./sqlite.ts";

function open(disk: FaultyDisk, replaced: Partial<Checkpoint> = {}): Promise<Engine> {
  const { files, volume, checkpoint } = disk.open();
  const parts = { files, checkpoint: Object.assign(checkpoint, replaced), space: new DiskSpace(volume) };
  return Engine.open({ ...parts, onInterrupted: () => {}, tableBytesMax: 1000, closeMilliseconds: 60_000 });
}

function message(number: number): EntryList {
  return new EntryList().put(queuedKey(1, number), Buffer.alloc(100));
}

test("concurrent writes are all durable", async () => {
  const disk = new FaultyDisk(new SeededRandom(1));
  const engine = await open(disk);
  await Promise.all([1, 2, 3, 4, 5].map((number) => engine.write(message(number), "now")));
  disk.restart("power failure");
  assert.equal((await readEntries(await open(disk), allKeys)).length, 5);
});

test("writes wait for a slow checkpoint, which bounds the memory", async () => {
  const slow = Promise.withResolvers<void>();
  const engine = await open(new FaultyDisk(new SeededRandom(1)), { startThread: () => slow.promise });
  let written = 0;
  const writes = Array.from({ length: 100 }, (_, number) => engine.write(message(number), "now").then(() => written++));
  await nextTurn();
  assert.ok(written > 10 && written < 30, `${written} writes`);
  slow.resolve();
  await Promise.all(writes);
});

test("the last writes of a shutdown do not wait for a slow checkpoint", async () => {
  const disk = new FaultyDisk(new SeededRandom(1));
  const engine = await open(disk, { startThread: () => new Promise(() => {}) });
  const writes = Array.from({ length: 100 }, (_, number) => engine.write(message(number), "now"));
  await nextTurn();
  engine.hurry();
  await Promise.all(writes);
  disk.restart("power failure");
  assert.equal((await readEntries(await open(disk), allKeys)).length, 100);
});

test("writes fail after a backlog while checkpoints fail, which bounds the memory", async () => {
  const engine = await open(new FaultyDisk(new SeededRandom(1)), { begin: () => Promise.reject(new Error("broken")) });
  for (let number = 0; number < 50; number++) await engine.write(message(number), "now");
  const more = Array.from({ length: 50 }, (_, number) => engine.write(message(number), "now"));
  await assert.rejects(Promise.all(more), /broken/);
});

test("a deletion succeeds on a disk that another program has filled", async () => {
  const disk = new FaultyDisk(new SeededRandom(1));
  const engine = await open(disk);
  // Without an fsync the log has no preallocated space, which would have room for the deletion.
  await engine.write(message(1), "later");
  disk.capacity = engine.bytes + (await disk.open().volume.reserved());
  await engine.write(new EntryList().delete(queuedKey(1, 1)), "now");
  assert.deepEqual([engine.problem, await readEntries(engine, allKeys)], [{ kind: "disk_full" }, []]);
});

/** Leaves this much free space on the disk, as another program would. */
async function leaveFree(disk: FaultyDisk, bytes: number): Promise<void> {
  disk.capacity = 2 ** 40;
  disk.capacity -= (await disk.open().volume.free()) - bytes;
}

test("a store that reaches its headroom during a checkpoint keeps its reserve", async () => {
  const disk = new FaultyDisk(new SeededRandom(1));
  const slow = Promise.withResolvers<void>();
  const engine = await open(disk, { startThread: () => slow.promise });
  for (let number = 0; number < 12; number++) await engine.write(message(number), "now");
  await leaveFree(disk, 100_000);
  await engine.maintain();
  slow.resolve();
  await engine.settled();
  await leaveFree(disk, 0);
  await engine.write(new EntryList().delete(queuedKey(1, 1)), "now");
  assert.equal((await readEntries(engine, allKeys)).length, 11);
});

test("a running checkpoint does not spend a released reserve on values", async () => {
  const disk = new FaultyDisk(new SeededRandom(1));
  const slow = Promise.withResolvers<void>();
  const engine = await open(disk, { startThread: () => slow.promise });
  await engine.write(message(1), "now");
  await leaveFree(disk, 100_000);
  await engine.maintain();
  await leaveFree(disk, 0);
  await engine.write(new EntryList().delete(queuedKey(1, 2)), "now");
  slow.resolve();
  await engine.settled();
  assert.deepEqual(await disk.open().checkpoint.getMany([queuedKey(1, 1)]), [null]);
  assert.equal((await readEntries(engine, allKeys)).length, 1);
});

test("a store that is still full restores its reserve, for the next time that the disk fills up", async () => {
  const disk = new FaultyDisk(new SeededRandom(1));
  const { volume } = disk.open();
  const space = new DiskSpace(volume);
  await space.measure(1e9);
  const reserved = await volume.reserved();
  await leaveFree(disk, 0);
  await space.release(1e9);
  await space.measure(1e9);
  assert.equal(await volume.reserved(), 0);
  await leaveFree(disk, reserved * 3);
  await space.measure(1e9);
  assert.deepEqual([space.isFull, await volume.reserved(), space.freeBytes], [true, reserved, reserved * 2]);
});

for (const [cause, freeBytes] of [
  ["its own data", 500_000],
  ["another program", 0],
] as const) {
  test(`changes that add no data never use up a disk that ${cause} has filled`, async () => {
    const disk = new FaultyDisk(new SeededRandom(1));
    const { files, volume, checkpoint } = disk.open();
    disk.capacity = 4_000_000;
    const engine = await Engine.open({ files, checkpoint, space: new DiskSpace(volume), onInterrupted: () => {} });
    const put = (number: number): Promise<void> =>
      engine.write(new EntryList().put(queuedKey(1, number), Buffer.alloc(20_000)), "now");
    for (let number = 0; number < 100; number++) await put(number).then(() => engine.settled());
    await leaveFree(disk, freeBytes);
    await engine.maintain().then(() => engine.settled());
    assert.deepEqual(engine.problem, { kind: "disk_full" });
    for (let number = 0; number < 100; number++) await put(number);
    assert.equal((await readEntries(engine, allKeys)).length, 100);
  });
}

test("a large store removes its log although only the reserve is free", async () => {
  const disk = new FaultyDisk(new SeededRandom(1));
  const { files, volume, checkpoint } = disk.open();
  const space = new DiskSpace(volume);
  const engine = await Engine.open({ files, checkpoint, space, onInterrupted: () => {} });
  Object.defineProperty(engine, "bytes", { value: 1e9 });
  await leaveFree(disk, 0);
  await engine.write(message(1), "now");
  await engine.maintain().then(() => engine.settled());
  assert.deepEqual(await files.list(), [2]);
});

test("a checkpoint that is retried begins only when the log has its changes durably", async (context) => {
  for (let seed = 0; seed < 10; seed++) {
    const disk = new FaultyDisk(new SeededRandom(seed));
    const begin = context.mock.fn(() => Promise.reject(new Error("broken")));
    const engine = await open(disk, { begin });
    for (let number = 0; number < 20; number++) await engine.write(message(number), "later");
    await engine.settled();
    await engine.maintain().then(() => engine.settled());
    assert.equal(begin.mock.callCount(), 2);
    disk.restart("power failure");
    assert.equal((await readEntries(await open(disk), allKeys)).length, 20);
  }
});

test("a checkpoint of only the deletions keeps every log file", async () => {
  const disk = new FaultyDisk(new SeededRandom(1));
  const first = await open(disk, { begin: () => Promise.reject(new Error("broken")) });
  for (let number = 0; number < 20; number++) await first.write(message(number), "now");
  disk.restart("kill");
  disk.capacity = 0;
  const engine = await open(disk);
  await engine.maintain().then(() => engine.settled());
  disk.restart("kill");
  disk.capacity = Infinity;
  assert.equal((await readEntries(await open(disk), allKeys)).length, 20);
});

async function openLog(files: LogFiles): Promise<CommitLog> {
  return CommitLog.open(files, await readLog(files, 1, () => {}), () => assert.fail("no record is unsynced"));
}

test("no part of a failed record stays in the log", async () => {
  const disk = new FaultyDisk(new SeededRandom(1));
  const { files } = disk.open();
  const log = await openLog(files);
  disk.capacity = 500;
  await assert.rejects(log.append(Buffer.alloc(1000, 1), "now"), /no space/);
  await log.append(message(1).bytes, "now");
  assert.equal((await readLog(files, 1, () => {})).interrupted, null);
});

test("after a failed attempt to create the next log file, only that file gets records", async (context) => {
  const { files } = new FaultyDisk(new SeededRandom(1)).open();
  const log = await openLog(files);
  await log.append(message(1).bytes, "now");
  context.mock.method(files, "create").mock.mockImplementationOnce(() => Promise.reject(new Error("broken")));
  await assert.rejects(log.rotate(), /broken/);
  await log.append(message(2).bytes, "now");
  assert.equal((await files.read(2)).length, (await files.read(1)).length);
});

function record(file: number, offset: number, batch: Buffer, syncedSize: number = offset): Buffer {
  return Buffer.concat([recordHeader(batch, { file, offset }, syncedSize), batch]);
}

test("a truncated log file is corrupt if the next file has records", async () => {
  using folder = testFolder();
  await createStore(folder.path);
  const files = new FolderLogFiles(folder.path);
  fs.writeFileSync(files.pathOf(1), record(1, 0, message(1).bytes).subarray(0, -1));
  fs.writeFileSync(files.pathOf(2), record(2, 0, message(2).bytes));
  await assert.rejects(
    readLog(files, 1, () => {}),
    /its end is corrupt/,
  );
});

test("a log record inside the payload of a torn write is not taken for a record", async () => {
  using folder = testFolder();
  await createStore(folder.path);
  const files = new FolderLogFiles(folder.path);
  const batch = new EntryList().put(queuedKey(1, 1), record(1, 10, message(2).bytes)).bytes;
  fs.writeFileSync(files.pathOf(1), record(1, 0, batch).subarray(0, -1));
  assert.notEqual((await readLog(files, 1, () => assert.fail("a batch is applied"))).interrupted, null);
});

function blockKey(offset: number): Buffer {
  return offsetKey(KeySpace.block, 1, offset);
}

async function addBlock(checkpoint: Checkpoint, offset: number): Promise<void> {
  await checkpoint.begin(1e6);
  await checkpoint.apply(new EntryList().put(blockKey(offset), Buffer.from(`block ${offset}`)).bytes);
}

async function newCheckpoint(folder: string): Promise<CheckpointHost> {
  await createStore(folder);
  return new CheckpointHost(folder, () => assert.fail("a run is corrupt"));
}

test("a block is fsynced before its entry is committed", async (context) => {
  using folder = testFolder();
  const checkpoint = await newCheckpoint(folder.path);
  await addBlock(checkpoint, 1);
  const committedAtFsync: number[] = [];
  const fsync = context.mock.method(fs, "fdatasyncSync", () => {
    const reading = beginReading(join(folder.path, checkpointFile), { segmentsFolder: "", onCorrupt: () => {} });
    committedAtFsync.push(reading.header.segmentBytes);
    reading.close();
  });
  syncBuiltinESMExports();
  await checkpoint.finish(1);
  fsync.mock.restore();
  syncBuiltinESMExports();
  assert.deepEqual(committedAtFsync, [0]);
  await checkpoint.close();
});

test("an abandoned update keeps the committed blocks of its segment", async () => {
  using folder = testFolder();
  const checkpoint = await newCheckpoint(folder.path);
  await addBlock(checkpoint, 1);
  await checkpoint.finish(1);
  await addBlock(checkpoint, 2);
  await checkpoint.shrink(0);
  assert.deepEqual(await checkpoint.getMany([blockKey(1), blockKey(2)]), [Buffer.from("block 1"), null]);
  await checkpoint.close();
});

test("the segment of an update that was never committed is deleted", async () => {
  using folder = testFolder();
  const checkpoint = await newCheckpoint(folder.path);
  const leftover = join(folder.path, "segment-00000001");
  fs.writeFileSync(leftover, "uncommitted");
  await checkpoint.shrink(0);
  assert.equal(fs.existsSync(leftover), false);
  await checkpoint.close();
});

test("a new segment does not overwrite a file that a backup has linked", async () => {
  using folder = testFolder();
  const checkpoint = await newCheckpoint(folder.path);
  const linked = join(folder.path, "linked");
  fs.writeFileSync(linked, "uncommitted");
  fs.linkSync(linked, join(folder.path, "segment-00000001"));
  await addBlock(checkpoint, 1);
  await checkpoint.finish(1);
  assert.equal(fs.readFileSync(linked, "utf8"), "uncommitted");
  await checkpoint.close();
});

test("a checkpoint whose header has changed does not open", async () => {
  using folder = testFolder();
  await createStore(folder.path);
  const database = openSqlite(join(folder.path, checkpointFile));
  database.exec(`UPDATE header SET content = replace(content, '"firstLog":1', '"firstLog":3')`);
  database.close();
  assert.throws(() => new CheckpointHost(folder.path, () => {}), /header is corrupt/);
});
