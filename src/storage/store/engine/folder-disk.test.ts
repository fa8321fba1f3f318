import assert from "node:assert/strict";
import { readdirSync, statSync } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { test, type TestContext } from "node:test";
import { testFolder } from "../../../../test/fixtures/store/journal-kind.ts";
import { FolderLogFiles } from "./folder-disk.ts";

/** Calls `onSync` in place of each fsync of the directory. */
async function onDirectorySync({ mock }: TestContext, path: string, onSync: () => void): Promise<void> {
  await using handle = await open(path, "r");
  mock.method(Object.getPrototypeOf(handle) as FileHandle, "sync", async function sync(this: FileHandle) {
    if ((await this.stat()).ino === statSync(path).ino) onSync();
  });
}

test("the name of a new log file is fsynced before the file is used", async (context) => {
  using folder = testFolder();
  let durableNames: string[] = [];
  await onDirectorySync(context, folder.path, () => (durableNames = readdirSync(folder.path)));
  const file = await new FolderLogFiles(folder.path).create(7);
  const namesAtFirstUse = durableNames;
  await file.close();
  assert.deepEqual(namesAtFirstUse, ["log-00000007"]);
});

test("a log file whose name cannot be fsynced is not used, and can be created again", async (context) => {
  using folder = testFolder();
  const files = new FolderLogFiles(folder.path);
  await onDirectorySync(context, folder.path, () => {
    throw Object.assign(new Error("input/output error"), { code: "EIO" });
  });
  await assert.rejects(files.create(7), { code: "EIO" });
  context.mock.restoreAll();
  await (await files.create(7)).close();
  assert.deepEqual(await files.list(), [7]);
});
