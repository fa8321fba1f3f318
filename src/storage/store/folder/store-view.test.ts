import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { testFolder } from "../../../../test/fixtures/store/journal-kind.ts";
import { entriesIn, keysIn, setValue } from "../../../../test/fixtures/store/stored-entries.ts";
import { EntryList } from "../engine/entries.ts";
import { KeySpace, queuedKey } from "../events/store-keys.ts";
import { offsetKey, offsetOf } from "../streams/stream-values.ts";
import { checkFreeSpace } from "./data-folder.ts";
import { DiskStore } from "./disk-store.ts";
import { StoreView } from "./store-view.ts";

const blockKey = (number: number): Buffer => offsetKey(KeySpace.block, 1, number);
const keptBlocks = 10;

test("a view of a running store shows one point in time, while checkpoints delete its files", async () => {
  using folder = testFolder();
  const path = join(folder.path, "data");
  const store = await DiskStore.open(path);
  store.database.limitTo(1_000_000);
  let written = 0;
  const writing = (async (): Promise<void> => {
    for (; written < 300; written++) {
      const batch = new EntryList().put(blockKey(written), Buffer.alloc(32_000, written));
      if (written >= keptBlocks) batch.delete(blockKey(written - keptBlocks));
      await store.database.write(batch, "later");
    }
  })();
  const views: { readonly view: StoreView; readonly before: number }[] = [];
  while (written < 300) {
    const before = written;
    views.push({ before, view: await StoreView.ofRunning(path, join(folder.path, `links-${views.length}`)) });
  }
  await writing;
  await store.close();
  for (const { view, before } of views) {
    const blocks = await entriesIn(view.borrow().database);
    const end = blocks.length === 0 ? 0 : offsetOf(blocks.at(-1)?.[0] as Buffer) + 1;
    assert.ok(end >= before && blocks.length === Math.min(end, keptBlocks), `${blocks.length} blocks up to ${end}`);
    for (const [key, value] of blocks) assert.ok(value.equals(Buffer.alloc(32_000, offsetOf(key))));
    await view[Symbol.asyncDispose]();
  }
});

test("writing to a view changes no file", async () => {
  using folder = testFolder();
  const store = await DiskStore.open(folder.path);
  await setValue(store.database, queuedKey(1, 1), Buffer.of(1));
  await store.close();
  const files = (): unknown =>
    readdirSync(join(folder.path, "store")).map((name) => [name, readFileSync(join(folder.path, "store", name))]);
  const before = files();
  {
    await using view = await StoreView.ofStopped(folder.path);
    await setValue(view.borrow().database, queuedKey(1, 2), Buffer.of(2));
    assert.deepEqual(await keysIn(view.borrow().database), [queuedKey(1, 1), queuedKey(1, 2)]);
  }
  assert.deepEqual(files(), before);
});

test("a view of a stopped store and a broker exclude each other", async () => {
  using folder = testFolder();
  const store = await DiskStore.open(folder.path);
  await assert.rejects(StoreView.ofStopped(folder.path), { code: "store_locked" });
  await store.close();
  await using _ = await StoreView.ofStopped(folder.path);
  await assert.rejects(DiskStore.open(folder.path), { code: "store_locked" });
});

test("a copy that does not fit is refused before it fills the disk", async () => {
  using folder = testFolder();
  await checkFreeSpace(folder.path, 1);
  await assert.rejects(checkFreeSpace(folder.path, Number.MAX_SAFE_INTEGER), { code: "file_unwritable" });
});
