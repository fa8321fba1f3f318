import assert from "node:assert/strict";
import { mkdirSync, rmdirSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { type Random, SeededRandom, systemClock } from "../../../foundation/base/mod.ts";
import { testFolder } from "../../../../test/fixtures/store/journal-kind.ts";
import { KeySpace, numberKey, queuedKey } from "../events/store-keys.ts";
import { createStore } from "../folder/create-store.ts";
import { crashAtEveryCall } from "../../../../test/fixtures/store/engine-history.ts";
import {
  applyChanges,
  changesOf,
  type Entries,
  pageOf,
  valuesOf,
} from "../../../../test/fixtures/store/simulated-disk.ts";
import { offsetKey } from "../streams/stream-values.ts";
import { checkpointFile } from "./checkpoint-database.ts";
import { CheckpointHost } from "./checkpoint-host.ts";
import { allKeys, type DatabaseReader, entriesOf, readEntries } from "./database.ts";
import { deleteRange } from "./delete-range.ts";
import { DiskSpace } from "./disk-space.ts";
import type { Volume } from "./disk.ts";
import { Engine } from "./engine.ts";
import { EntryList } from "./entries.ts";
import { FolderLogFiles, FolderVolume, freeBytesOf } from "./folder-disk.ts";
import { sqliteUri } from "./sqlite.ts";

const kindsOfFaults = ["no other fault", "failing writes and fsyncs", "a full disk", "deferred checkpoints"];

for (const [first, faults] of kindsOfFaults.entries()) {
  test(`a crash at any disk call keeps a prefix of the writes and all durable ones, with ${faults}`, async () => {
    const seeds = [0, 4, 8, 12, 16, 20].map((seed) => first + seed);
    for (const seed of seeds) assert.ok((await crashAtEveryCall(seed)) > 20);
  });
}

function open(folder: string, tableBytesMax = 200_000, volume: Volume = new FolderVolume(folder)): Promise<Engine> {
  const checkpoint = new CheckpointHost(folder, () => assert.fail("a run is corrupt"));
  const space = new DiskSpace(volume);
  return Engine.open({ files: new FolderLogFiles(folder), checkpoint, space, onInterrupted: () => {}, tableBytesMax });
}

/** Keys of every kind of group, which differ in their first bytes, in their last bytes or only in their length. */
function randomKey(random: Random): Buffer {
  const number = random.below(200);
  const topic = `${"level/".repeat(random.below(2) * 4)}${number}${"\0".repeat(random.below(2))}`;
  return [
    queuedKey(random.below(4), number),
    numberKey(KeySpace.session, number),
    Buffer.concat([Buffer.of(KeySpace.retained), Buffer.from(topic)]),
    offsetKey(KeySpace.block, random.below(3), number),
    offsetKey(KeySpace.queueMessage, random.below(2), number),
  ][random.below(5)] as Buffer;
}

function randomBatch(random: Random, deletionsIn10: number): EntryList {
  const batch = new EntryList();
  for (let changes = random.below(80); changes > 0; changes--) {
    const size = random.below(40) === 0 ? 3000 + random.below(30_000) : 1 + random.below(400);
    if (random.below(10) < deletionsIn10) batch.delete(randomKey(random));
    else batch.put(randomKey(random), Buffer.alloc(size, random.below(256)));
  }
  return batch;
}

async function compare(reader: DatabaseReader, model: Entries, random: Random): Promise<void> {
  const [gte, lt] = [randomKey(random), randomKey(random)].toSorted(Buffer.compare) as [Buffer, Buffer];
  const request = { gte, lt, limit: 1 + random.below(300), bytesMax: 1 + random.below(100_000) };
  for (const each of [request, { ...request, keysOnly: true }]) {
    assert.deepEqual(await readEntries(reader, each), entriesOf(pageOf(model, each)));
  }
  const keys = Array.from({ length: 20 }, () => randomKey(random));
  for (const each of [keys, keys.toSorted(Buffer.compare)]) {
    assert.deepEqual(await reader.getMany(each), valuesOf(model, each));
  }
}

for (const seed of [1, 2]) {
  test(`reads agree with a map across checkpoints, snapshots and restarts (seed ${seed})`, async () => {
    using folder = testFolder();
    await createStore(folder.path);
    const random = new SeededRandom(seed);
    const model = new Map<string, Buffer>();
    for (const deletionsIn10 of [1, 5, 9]) {
      const engine = await open(folder.path);
      const before = new Map(model);
      await using snapshot = engine.snapshot();
      for (let step = 0; step < 60; step++) {
        const batch = randomBatch(random, deletionsIn10);
        applyChanges(changesOf(batch.bytes), model);
        await engine.write(batch, "later");
        await compare(engine, model, random);
        if (step % 10 === 9) await Promise.all([compare(snapshot, before, random), engine.maintain()]);
      }
      const all = { ...allKeys, limit: Infinity, bytesMax: Infinity };
      assert.deepEqual(await readEntries(engine, all), entriesOf(pageOf(model, all)));
      await engine.close();
    }
  });
}

function filesIn(folder: string): Map<string, number> {
  const names = readdirSync(folder).filter((name) => !name.startsWith("RESERVE"));
  return new Map(names.map((name) => [name, statSync(join(folder, name)).size]));
}

function bytesIn(folder: string): number {
  return [...filesIn(folder).values()].reduce((sum, size) => sum + size);
}

async function fill(engine: Engine, keyOf: (number: number) => Buffer): Promise<void> {
  for (let number = 0; number < 100; number++) {
    await engine.write(new EntryList().put(keyOf(number), Buffer.alloc(32_000, number)), "later");
  }
}

/** Two calls: the first second still had writes. */
async function idle(engine: Engine): Promise<void> {
  for (const _ of [1, 2]) await engine.maintain().then(() => engine.settled());
}

for (const [name, keyOf] of [
  ["queued messages", (number: number) => queuedKey(1, number)],
  ["stream blocks", (number: number) => offsetKey(KeySpace.block, 1, number)],
] as const) {
  test(`deleted ${name} return their space to the file system once writes pause`, async () => {
    using folder = testFolder();
    await createStore(folder.path);
    const engine = await open(folder.path);
    await fill(engine, keyOf);
    assert.ok(engine.bytes > 3_000_000);
    await deleteRange(engine, allKeys);
    await idle(engine);
    const bytes = bytesIn(folder.path);
    assert.ok(bytes < 100_000 && engine.bytes <= bytes, `${bytes} bytes, reported as ${engine.bytes}`);
    await engine.close();
  });
}

for (const [name, keyOf] of [
  ["queued messages", (number: number) => queuedKey(1, number)],
  ["stream blocks", (number: number) => offsetKey(KeySpace.block, 1, number)],
] as const) {
  test(`a full disk gets the space of deleted ${name} back, although the recent changes do not fit`, async () => {
    using folder = testFolder();
    await createStore(folder.path);
    const first = await open(folder.path);
    await fill(first, keyOf);
    await first.close();
    let capacity = Infinity;
    const free = (): Promise<number> => Promise.resolve(capacity - bytesIn(folder.path));
    const lacksSpaceFor = async (bytes: number): Promise<boolean> => bytes > (await free());
    const volume = { free, lacksSpaceFor, reserved: () => Promise.resolve(0), reserve: () => Promise.resolve() };
    const engine = await open(folder.path, 4_000_000, volume);
    await engine.write(new EntryList().put(queuedKey(2, 1), Buffer.alloc(1_000_000)), "now");
    capacity = bytesIn(folder.path) + 500_000;
    await idle(engine);
    assert.deepEqual([engine.problem, bytesIn(folder.path) + 400_000 < capacity], [{ kind: "disk_full" }, true]);
    await deleteRange(engine, { gte: keyOf(0), lt: keyOf(100) });
    await idle(engine);
    assert.ok(bytesIn(folder.path) < 1_300_000, `${bytesIn(folder.path)} bytes`);
    assert.equal((await engine.getMany([queuedKey(2, 1)]))[0]?.length, 1_000_000);
    await engine.close();
  });
}

test("failing checkpoints do not add a log file each", async (context) => {
  using folder = testFolder();
  await createStore(folder.path);
  const engine = await open(folder.path, 10);
  const begin = context.mock.method(CheckpointHost.prototype, "begin", () => Promise.reject(new Error("I/O error")));
  for (let number = 0; number < 5; number++) {
    await engine.write(new EntryList().delete(Buffer.of(KeySpace.session, number)), "now");
    await idle(engine);
  }
  assert.deepEqual([engine.problem?.kind, await new FolderLogFiles(folder.path).list()], ["failing", [1, 2]]);
  begin.mock.restore();
  await idle(engine);
  assert.equal(engine.problem, null);
  await engine.close();
});

test("a snapshot can still read the blocks that retention has deleted", async () => {
  using folder = testFolder();
  await createStore(folder.path);
  const engine = await open(folder.path);
  await fill(engine, (number) => offsetKey(KeySpace.block, 1, number));
  {
    await using snapshot = engine.snapshot();
    await deleteRange(engine, allKeys);
    await idle(engine);
    const blocks = (await readEntries(snapshot, allKeys)).map(([, value]) => value[31_999]);
    assert.deepEqual(blocks, [...Array.from({ length: 100 }).keys()]);
  }
  await idle(engine);
  assert.ok(![...filesIn(folder.path).keys()].some((name) => name.startsWith("segment")));
  await engine.close();
});

test("a corrupt block pointer does not keep its segment from being deleted", async () => {
  using folder = testFolder();
  await createStore(folder.path);
  const keys = [0, 1, 2].map((number) => offsetKey(KeySpace.block, 1, 77 + number)) as [Buffer, Buffer, Buffer];
  const bystander = offsetKey(KeySpace.block, 2, 1);
  const block = Buffer.alloc(1000, 1);
  const update = async (changes: EntryList): Promise<(Buffer | null)[]> => {
    const checkpoint = new CheckpointHost(folder.path, () => {});
    await checkpoint.begin(1e6);
    await checkpoint.apply(changes.bytes);
    await checkpoint.finish(1);
    const blocks = await checkpoint.getMany([keys[2], bystander]);
    await checkpoint.close();
    return blocks;
  };
  await update([...keys, bystander].reduce((list, key) => list.put(key, block), new EntryList()));
  const path = join(folder.path, checkpointFile);
  const bytes = readFileSync(path);
  bytes[bytes.indexOf(keys[1]) + keys[1].length + 4] = 2;
  writeFileSync(path, bytes);
  assert.deepEqual(await update(new EntryList().delete(keys[0])), [block, block]);
  assert.deepEqual(await update(new EntryList().delete(keys[1]).delete(keys[2])), [null, block]);
  assert.equal([...filesIn(folder.path).keys()].filter((name) => name.startsWith("segment")).length, 1);
});

test("a store with few writes only appends to its log", async () => {
  using folder = testFolder();
  await createStore(folder.path);
  const engine = await open(folder.path);
  for (let number = 0; number < 100; number++) {
    await engine.write(new EntryList().put(queuedKey(1, number), Buffer.alloc(200)), "now");
    await engine.write(new EntryList().delete(queuedKey(1, number)), "later");
    await idle(engine);
  }
  assert.deepEqual(await new FolderLogFiles(folder.path).list(), [1]);
  await engine.close();
});

test("a last checkpoint that takes too long is abandoned, and the next start has all changes", async (context) => {
  const { mock } = context;
  using folder = testFolder();
  await createStore(folder.path);
  const checkpoint = new CheckpointHost(folder.path, () => {});
  const disk = { files: new FolderLogFiles(folder.path), space: new DiskSpace(new FolderVolume(folder.path)) };
  const engine = await Engine.open({ ...disk, checkpoint, onInterrupted: () => {}, closeMilliseconds: 2000 });
  const batch = new EntryList();
  for (let number = 0; number < 1000; number++) batch.put(queuedKey(1, number), Buffer.alloc(2000));
  await engine.write(batch, "now");
  // Each slice of the checkpoint takes a second.
  const slices = mock.method(checkpoint, "apply").mock;
  const start = Math.ceil(systemClock.now());
  mock.method(systemClock, "now", () => start + slices.callCount() * 1000);
  await engine.close();
  assert.equal(slices.callCount(), 2);
  const again = await open(folder.path);
  assert.equal((await readEntries(again, allKeys)).length, 1000);
  await again.close();
});

test("an update that has lost its transaction cannot finish", async () => {
  using folder = testFolder();
  await createStore(folder.path);
  const checkpoint = new CheckpointHost(folder.path, () => {});
  await checkpoint.begin(1e6);
  await checkpoint.apply(new EntryList().put(queuedKey(1, 1), Buffer.of(1)).bytes);
  const unordered = new EntryList().delete(queuedKey(1, 3)).delete(queuedKey(1, 2));
  await assert.rejects(checkpoint.apply(unordered.bytes), /ascend/);
  await assert.rejects(checkpoint.finish(2), /interrupted/);
  assert.deepEqual([checkpoint.status.firstLog, await checkpoint.getMany([queuedKey(1, 1)])], [1, [null]]);
  await checkpoint.close();
});

test("a checkpoint that fails in the middle of a run leaves none of its entries to the next checkpoint", async () => {
  using folder = testFolder();
  await createStore(folder.path);
  const checkpoint = new CheckpointHost(folder.path, () => assert.fail("a run is corrupt"));
  const write = async (key: Buffer): Promise<void> => {
    await checkpoint.begin(Infinity);
    await checkpoint.apply(new EntryList().put(key, Buffer.alloc(100)).bytes);
    await checkpoint.finish(1);
  };
  const blockKey = (offset: number): Buffer => offsetKey(KeySpace.block, 1, offset);
  await checkpoint.begin(Infinity);
  await checkpoint.apply(new EntryList().put(blockKey(1), Buffer.of(1)).put(blockKey(3), Buffer.of(3)).bytes);
  await checkpoint.finish(1);
  await checkpoint.closeSegment(1);
  const obstacle = join(folder.path, "segment-00000002");
  mkdirSync(obstacle);
  await assert.rejects(write(blockKey(2)));
  rmdirSync(obstacle);
  await write(queuedKey(1, 1));
  const keys = (await readEntries(checkpoint, allKeys)).map(([key]) => key);
  assert.deepEqual(keys, [queuedKey(1, 1), blockKey(1), blockKey(3)]);
  await checkpoint.close();
});

test("free space is counted in fragments, not in the preferred size of a transfer", () => {
  assert.equal(freeBytesOf({ blocks: 100, bavail: 10, bsize: 1 << 20, frsize: 4096 }), 40_960);
});

test("the URI of a database on a network share has no host", () => {
  assert.equal(sqliteUri(new URL("file://nas/my data/db"), "immutable=1"), "file:////nas/my%20data/db?immutable=1");
});

test("the zeros in the reserve of an older version are replaced, because they compress", async () => {
  using folder = testFolder();
  const file = join(folder.path, "RESERVE");
  writeFileSync(file, Buffer.alloc(300_000));
  await new FolderVolume(folder.path).prepare();
  assert.deepEqual([statSync(file).size, readFileSync(file).includes(Buffer.alloc(16))], [300_000, false]);
});
