import assert from "node:assert/strict";
import { readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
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
    await log.append(batch, "now");
  }
  log.maintain();
  await log.close();
  return files;
}

const damages: [name: string, damage: (path: string) => void, lostRecords: number][] = [
  ["is empty", (path) => truncateSync(path, 0), 3],
  ["is missing", (path) => rmSync(path), 3],
  ["ends after an earlier record", (path) => truncateSync(path, recordBytes), 2],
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
