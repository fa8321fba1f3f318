import assert from "node:assert/strict";
import { cpSync, readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { before, describe, it } from "node:test";
import { AkasaError } from "../../base/mod.ts";
import { topicName } from "../../protocol/mod.ts";
import { noVisitor, openLocal, testFolder } from "../contract/journal-kind.ts";
import { Publication } from "../publication.ts";
import { checkDatabase } from "./files/check-database.ts";
import { LevelStore } from "./level-store.ts";

function retained(name: string, payload: string): Publication {
  return new Publication({
    topic: { name: topicName(name), bytes: Buffer.from(name) },
    payload: Buffer.from(payload),
    properties: Buffer.alloc(0),
    qos: 1,
    retain: true,
    messageExpiryInterval: -1,
    receivedAt: 0,
    publisherId: "p",
  });
}

/** Writes these topics one after the other, each with a write of its own. */
async function publish(path: string, from: number, to: number): Promise<void> {
  const journal = await openLocal(path);
  for (let number = from; number <= to; number++) {
    // Some of it can be compressed, which changes what a damaged byte does.
    journal.log.retained(retained(`t/${number}`, `payload ${number} ${"again ".repeat(8)}`));
    await journal.settled();
  }
  await journal.close();
}

async function topicsIn(path: string): Promise<string[]> {
  const topics: string[] = [];
  const journal = await openLocal(path, { ...noVisitor, retained: ({ topic }) => void topics.push(topic.name) });
  await journal.close();
  return topics;
}

const isDamage = (file: string) => (error: unknown) => {
  assert.ok(error instanceof AkasaError, String(error));
  assert.equal(error.code, "store_damaged");
  assert.ok(error.message.includes(file), error.message);
  return true;
};

function fileOf(database: string, pattern: RegExp): string {
  const name = readdirSync(database).find((file) => pattern.test(file)) ?? assert.fail(`no file ${pattern}`);
  return join(database, name);
}

describe("a damaged store", () => {
  const folder = testFolder();
  const database = join(folder.path, "db");

  before(async () => {
    // What the first run wrote is in a table then, what the second one wrote in the log.
    await publish(folder.path, 1, 8);
    await publish(folder.path, 9, 12);
  });

  it("is noticed whichever byte of a table, the log or the manifest has changed", async () => {
    for (const pattern of [/\.ldb$/, /\.log$/, /^MANIFEST/]) {
      const path = fileOf(database, pattern);
      const bytes = readFileSync(path);
      const missed: number[] = [];
      for (let at = 0; at < bytes.length; at++) {
        const changed = Buffer.from(bytes);
        changed[at] = (bytes[at] as number) ^ (1 << (at % 8));
        writeFileSync(path, changed);
        const interrupted = await checkDatabase(database).catch(() => null);
        if (interrupted?.length === 0) missed.push(at);
      }
      writeFileSync(path, bytes);
      // Between the two places that a table's end names and the number behind them there is nothing.
      const unused = pattern.test("1.ldb") ? missed.filter((at) => at < bytes.length - 48) : missed;
      assert.deepEqual(unused, [], path);
    }
    assert.deepEqual(await checkDatabase(database), []);
  });

  it("is not opened, and nothing in it changes", async () => {
    using copy = testFolder();
    cpSync(folder.path, copy.path, { recursive: true });
    const log = fileOf(join(copy.path, "db"), /\.log$/);
    const bytes = readFileSync(log);
    bytes[60] = (bytes[60] as number) ^ 4;
    writeFileSync(log, bytes);
    const files = readdirSync(join(copy.path, "db"));
    await assert.rejects(openLocal(copy.path), isDamage(log));
    assert.deepEqual(readdirSync(join(copy.path, "db")), files);
    assert.deepEqual(readFileSync(log), bytes);
    rmSync(log);
    await assert.rejects(openLocal(copy.path), isDamage(log));
  });

  it("is distinguished from a write that a crash interrupted, which loses only that write", async () => {
    using copy = testFolder();
    cpSync(folder.path, copy.path, { recursive: true });
    const log = fileOf(join(copy.path, "db"), /\.log$/);
    truncateSync(log, readFileSync(log).length - 5);
    const interrupted: string[] = [];
    const store = await LevelStore.open(copy.path, { onInterrupted: ({ file }) => void interrupted.push(file) });
    await store.close();
    assert.deepEqual(interrupted, [log]);
    // The last thing that is written is the time.
    assert.equal((await topicsIn(copy.path)).length, 12);
  });

  it("is noticed if a value has changed beneath checksums of the database that are right", async () => {
    using copy = testFolder();
    cpSync(folder.path, copy.path, { recursive: true });
    const store = await LevelStore.open(copy.path);
    const [[key, value] = assert.fail("nothing is retained")] = await store.database.iterator({ limit: 1 }).all();
    value[value.length - 6] = (value.at(-6) as number) ^ 1;
    await store.database.put(key, value);
    await store.close();
    await assert.rejects(openLocal(copy.path), isDamage("checksum mismatch in an entry"));
  });
});
