// A quota fails writes although the file system reports free space. A small disk with a false report imitates it.
import assert from "node:assert/strict";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { diskTest, SmallDisk } from "../../../../test/kit/small-disk.ts";
import { queuedKey } from "../events/store-keys.ts";
import { createStore } from "../folder/create-store.ts";
import { CheckpointHost } from "./checkpoint-host.ts";
import { allKeys, readEntries } from "./database.ts";
import { deleteRange } from "./delete-range.ts";
import { DiskSpace } from "./disk-space.ts";
import { Engine } from "./engine.ts";
import { EntryList } from "./entries.ts";
import { FolderLogFiles, FolderVolume } from "./folder-disk.ts";

/** Like SQLite under a quota, this checkpoint reports a lack of space as an I/O error. */
class VagueCheckpoint extends CheckpointHost {
  override apply(changes: Buffer<ArrayBuffer>): Promise<void> {
    return super.apply(changes).catch(() => Promise.reject(new Error("disk I/O error")));
  }

  override finish(firstLog: number): Promise<void> {
    return super.finish(firstLog).catch(() => Promise.reject(new Error("disk I/O error")));
  }
}

async function open(folder: string, limit: "quota" | "disk" = "quota"): Promise<Engine> {
  await createStore(folder);
  const volume = new FolderVolume(folder);
  if (limit === "quota") volume.free = () => Promise.resolve(1e12);
  const checkpoint = new VagueCheckpoint(folder, () => assert.fail("a run is corrupt"));
  const files = new FolderLogFiles(folder);
  return Engine.open({ files, checkpoint, space: new DiskSpace(volume), onInterrupted: () => {} });
}

/** Runs the maintenance of this many seconds, and returns the problems after each. */
async function problemsFor(engine: Engine, seconds: number): Promise<(string | null)[]> {
  const problems = [];
  while (problems.length < seconds) {
    await engine.maintain().then(() => engine.settled());
    problems.push(engine.problem?.kind ?? null);
  }
  return problems;
}

/** Writes until the engine has a problem. Returns the number of entries. */
async function fill(engine: Engine): Promise<number> {
  let count = 0;
  while (engine.problem === null) {
    await engine.write(new EntryList().put(queuedKey(1, ++count), Buffer.alloc(50_000)), "now");
    await engine.settled();
  }
  return count;
}

for (const megabytes of [8, 16, 40]) {
  diskTest(`a store at a quota of ${megabytes} MB is full until its data is deleted`, async () => {
    using disk = new SmallDisk(megabytes);
    const engine = await open(disk.path);
    const count = await fill(engine);
    assert.deepEqual(new Set(await problemsFor(engine, 12)), new Set(["disk_full"]));
    assert.equal((await readEntries(engine, allKeys)).length, count);
    await deleteRange(engine, allKeys);
    assert.equal((await problemsFor(engine, 6)).at(-1), null);
    assert.ok((await fill(engine)) > count / 4);
    await engine.close();
  });
}

diskTest("a store at its quota accepts data again when the quota is raised", async () => {
  using disk = new SmallDisk(64);
  const other = join(disk.path, "other");
  const engine = await open(disk.path);
  writeFileSync(other, Buffer.alloc(48 * 1024 * 1024));
  const count = await fill(engine);
  await problemsFor(engine, 3);
  rmSync(other);
  assert.equal((await problemsFor(engine, 7)).at(-1), null);
  assert.ok((await fill(engine)) > count * 2);
  await engine.close();
});

diskTest("deleting data that is only in the log frees a full disk, although no write has failed", async () => {
  using disk = new SmallDisk(256);
  const engine = await open(disk.path, "disk");
  const [kept, deleted] = [queuedKey(1, 1), queuedKey(2, 1)];
  await engine.write(new EntryList().put(kept, Buffer.alloc(200_000)).put(deleted, Buffer.alloc(5_000_000)), "now");
  disk.fill();
  assert.deepEqual(await problemsFor(engine, 1), ["disk_full"]);
  // This record fits into the last block of the log.
  await engine.write(new EntryList().delete(deleted), "now");
  assert.equal((await problemsFor(engine, 6)).at(-1), null);
  assert.equal((await readEntries(engine, allKeys)).length, 1);
  await engine.close();
});
