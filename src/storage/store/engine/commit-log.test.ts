import assert from "node:assert/strict";
import { readFileSync, rmSync, statSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { testFolder } from "../../../../test/fixtures/store/journal-kind.ts";
import { createStore } from "../folder/create-store.ts";
import { CommitLog } from "./commit-log.ts";
import { FolderLogFiles } from "./folder-disk.ts";
import { type InterruptedWrite, readLog, recordHead } from "./log-records.ts";

const batch = Buffer.alloc(100, 7);
const recordBytes = recordHead + batch.length;

async function openLog(files: FolderLogFiles): Promise<{ log: CommitLog; interrupted: InterruptedWrite | null }> {
  const contents = await readLog(files, 1, () => {});
  return { log: await CommitLog.open(files, contents, () => batch), interrupted: contents.interrupted };
}

/** Writes two log files of three durable records each. */
async function writtenLog(folder: string): Promise<FolderLogFiles> {
  await createStore(folder);
  const files = new FolderLogFiles(folder);
  const { log } = await openLog(files);
  for (let count = 0; count < 6; count++) {
    if (count === 3) await log.rotate();
    await log.append(batch, "now", "ample");
  }
  log.maintain();
  await log.close();
  return files;
}

const damages: [name: string, damage: (path: string) => void, lostRecords: number][] = [
  ["is empty", (path) => truncateSync(path, 0), 3],
  ["is missing", (path) => rmSync(path), 3],
  ["ends after an earlier record", (path) => truncateSync(path, recordBytes), 2],
  ["has zeros for its last record", (path) => writeFileSync(path, readFileSync(path).fill(0, 2 * recordBytes)), 1],
  ["has a corrupt last record", (path) => writeFileSync(path, readFileSync(path).fill(0, 3 * recordBytes - 1)), 1],
];

for (const [name, damage, lostRecords] of damages) {
  test(`a last log file that ${name} is reported as lost data, once`, async () => {
    using folder = testFolder();
    const files = await writtenLog(folder.path);
    damage(files.pathOf(2));
    const { log, interrupted } = await openLog(files);
    await log.close();
    assert.deepEqual([interrupted?.file, interrupted?.lostBytes], [files.pathOf(2), lostRecords * recordBytes]);
    assert.equal((await readLog(files, 1, () => {})).interrupted, null);
  });
}

test("a corrupt high-water mark is not reported as lost data", async () => {
  using folder = testFolder();
  const files = await writtenLog(folder.path);
  writeFileSync(join(folder.path, "SYNCED"), Buffer.alloc(16, 1));
  assert.equal((await readLog(files, 1, () => {})).interrupted, null);
});

test("small durable records rarely change the size of the file", async () => {
  using folder = testFolder();
  await createStore(folder.path);
  const files = new FolderLogFiles(folder.path);
  const { log } = await openLog(files);
  const sizes = new Set<number>();
  for (let count = 0; count < 200; count++) {
    await log.append(batch, "now", "ample");
    sizes.add(statSync(files.pathOf(1)).size);
  }
  await log.close();
  let records = 0;
  const { interrupted } = await readLog(files, 1, () => records++);
  assert.deepEqual([records, interrupted, [...sizes]], [200, null, [4096, 12_288, 28_672]]);
});

test("the records of a busy fleet overwrite zeros too", async () => {
  using folder = testFolder();
  await createStore(folder.path);
  const files = new FolderLogFiles(folder.path);
  const { log } = await openLog(files);
  const batches = Array.from({ length: 100 }, (_, index) => Buffer.alloc(3000 + index * 100, index + 1));
  const sizes = new Set<number>();
  for (const each of batches) {
    await log.append(each, "now", "ample");
    sizes.add(statSync(files.pathOf(1)).size);
  }
  await log.close();
  const read: Buffer[] = [];
  await readLog(files, 1, (each) => read.push(each));
  assert.deepEqual(read, batches);
  assert.ok(sizes.size <= 10, `${sizes.size} sizes`);
});

test("zeros at the end of an earlier log file are corruption", async () => {
  using folder = testFolder();
  const files = await writtenLog(folder.path);
  writeFileSync(files.pathOf(1), readFileSync(files.pathOf(1)).fill(0, 2 * recordBytes));
  await assert.rejects(openLog(files), /its end is corrupt/);
});

test("a reader that a running broker overtakes in the preallocated space reports no corruption", async () => {
  using folder = testFolder();
  const files = await writtenLog(folder.path);
  rmSync(join(folder.path, "SYNCED"));
  const read = files.read.bind(files);
  let isOvertaken = true;
  files.read = async (file) => {
    const bytes = await read(file);
    if (file === 2 && isOvertaken) bytes.fill(0, recordBytes, 2 * recordBytes);
    isOvertaken &&= file !== 2;
    return bytes;
  };
  assert.equal((await readLog(files, 1, () => {})).sizes.get(2), recordBytes);
});
