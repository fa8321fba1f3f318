import assert from "node:assert/strict";
import { cpSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { topicName } from "../../../protocol/mod.ts";
import { noVisitor, openLocal, testFolder } from "../../contract/journal-kind.ts";
import { Publication } from "../../publication.ts";

/** Writes one retained message per QoS value, each as its own batch, and copies the open store to `copy`. */
async function crashAfter(levels: readonly (0 | 1)[], copy: string): Promise<void> {
  using folder = testFolder();
  const journal = await openLocal(folder.path);
  for (const [index, qos] of levels.entries()) {
    const name = `t/${index}`;
    const topic = { name: topicName(name), bytes: Buffer.from(name) };
    const content = { payload: Buffer.alloc(2000, "x"), properties: Buffer.alloc(0), messageExpiryInterval: -1 };
    journal.log.retained(new Publication({ ...content, topic, qos, retain: true, receivedAt: 0, publisherId: "p" }));
    await new Promise<void>((resolve) => {
      journal.onCommitted = resolve;
      journal.commit();
    });
  }
  cpSync(folder.path, copy, { recursive: true });
  await journal.close();
}

/** Overwrites one sector inside the batch of a topic. */
function overwrite(path: string, topic: string, byte: number): void {
  const file = join(path, "db", readdirSync(join(path, "db")).find((name) => name.endsWith(".log")) ?? "");
  const bytes = readFileSync(file);
  const sector = Math.ceil(bytes.indexOf(topic) / 512 + 1) * 512;
  writeFileSync(file, bytes.fill(byte, sector, sector + 512));
}

async function topicsIn(path: string): Promise<string[]> {
  const topics: string[] = [];
  const journal = await openLocal(path, { ...noVisitor, retained: ({ topic }) => void topics.push(topic.name) });
  await journal.close();
  return topics;
}

describe("a log with a hole", () => {
  it("opens with the data before the hole if nothing after it was fsynced", async () => {
    using copy = testFolder();
    await crashAfter([1, 0, 0, ...Array.from({ length: 40 }, () => 0 as const)], copy.path);
    overwrite(copy.path, "t/2", 0);
    assert.deepEqual(await topicsIn(copy.path), ["t/0", "t/1"]);
  });

  it("is damaged if a later batch shows that the data had been fsynced", async () => {
    using copy = testFolder();
    await crashAfter([0, 0, 1, 0], copy.path);
    overwrite(copy.path, "t/1", 0);
    await assert.rejects(topicsIn(copy.path), { code: "store_damaged" });
  });

  it("is damaged if the sector holds other bytes than zeros", async () => {
    using copy = testFolder();
    await crashAfter([0, 0, 0], copy.path);
    overwrite(copy.path, "t/1", 7);
    await assert.rejects(topicsIn(copy.path), { code: "store_damaged" });
  });
});
