import assert from "node:assert/strict";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { ClassicLevel } from "classic-level";
import { testFolder } from "../../../../test/fixtures/store/journal-kind.ts";
import { keysIn } from "../../../../test/fixtures/store/stored-entries.ts";
import { KeySpace } from "../events/store-keys.ts";
import { DiskStore } from "../folder/disk-store.ts";

/** Writes a data directory of format 3 with one batch for each element, which is true if the batch is fsynced. */
async function writeBatches(path: string, fsyncs: readonly boolean[]): Promise<void> {
  const database = new ClassicLevel<Buffer, Buffer>(join(path, "db"), {
    keyEncoding: "buffer",
    valueEncoding: "buffer",
  });
  for (const index of fsyncs.keys()) {
    const marker = fsyncs[index - 1] === false ? [{ type: "del", key: Buffer.of(0, 0x55) } as const] : [];
    const key = Buffer.concat([Buffer.of(KeySpace.retained), Buffer.from(`t/${index}`)]);
    await database.batch([...marker, { type: "put", key, value: Buffer.alloc(2000, "x") }]);
  }
  await database.close();
  writeFileSync(join(path, "FORMAT"), "akasa data folder, format 3\n");
}

/** Overwrites one sector inside the batch of a topic. */
function overwrite(path: string, topic: string, byte: number): void {
  const file = join(path, "db", readdirSync(join(path, "db")).find((name) => name.endsWith(".log")) ?? "");
  const bytes = readFileSync(file);
  const sector = Math.ceil(bytes.indexOf(topic) / 512 + 1) * 512;
  writeFileSync(file, bytes.fill(byte, sector, sector + 512));
}

async function migratedTopics(path: string): Promise<string[]> {
  const store = await DiskStore.open(path);
  const keys = await keysIn(store.database);
  await store.close();
  return keys.filter((key) => key[0] === KeySpace.retained).map((key) => key.toString("utf8", 1));
}

describe("the migration of a LevelDB log with a hole", () => {
  it("keeps the data before the hole if nothing after it was fsynced", async () => {
    using folder = testFolder();
    await writeBatches(folder.path, [true, ...Array.from({ length: 42 }, () => false)]);
    overwrite(folder.path, "t/2", 0);
    assert.deepEqual(await migratedTopics(folder.path), ["t/0", "t/1"]);
  });

  it("reports damage if a later batch shows that the data had been fsynced", async () => {
    using folder = testFolder();
    await writeBatches(folder.path, [false, false, true, false]);
    overwrite(folder.path, "t/1", 0);
    await assert.rejects(migratedTopics(folder.path), { code: "store_damaged" });
  });

  it("reports damage if the sector holds other bytes than zeros", async () => {
    using folder = testFolder();
    await writeBatches(folder.path, [false, false, false]);
    overwrite(folder.path, "t/1", 7);
    await assert.rejects(migratedTopics(folder.path), { code: "store_damaged" });
  });
});
