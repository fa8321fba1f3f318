import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { it } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { topicName } from "../../protocol/mod.ts";
import { noVisitor, openLocal, testFolder } from "../contract/journal-kind.ts";
import { Publication } from "../publication.ts";
import { checkFreeSpace, copyDataFolder } from "./copy-data-folder.ts";
import { findManifest, tableNumber } from "./files/live-files.ts";

/** Incompressible, so that the log is full again and again and tables are merged while they are copied. */
const payload = randomBytes(100_000);
const messages = 250;

function retained(number: number): Publication {
  const name = `t/${number}`;
  return new Publication({
    topic: { name: topicName(name), bytes: Buffer.from(name) },
    payload,
    properties: Buffer.alloc(0),
    qos: 1,
    retain: true,
    messageExpiryInterval: -1,
    receivedAt: 0,
    publisherId: "p",
  });
}

async function numbersIn(path: string): Promise<Set<number>> {
  const found = new Set<number>();
  const visitor = { ...noVisitor, retained: ({ topic }: Publication) => void found.add(Number(topic.name.slice(2))) };
  const journal = await openLocal(path, visitor);
  await journal.close();
  return found;
}

it("a copy of a store under writes has all that was durable when it began, and has no gaps", async () => {
  using folder = testFolder();
  const from = join(folder.path, "running");
  const journal = await openLocal(from);
  let written = 0;
  const writing = (async (): Promise<void> => {
    for (let number = 0; number < messages; number++) {
      journal.log.retained(retained(number));
      await journal.settled();
      written++;
    }
  })();
  for (let copy = 0; written < messages; copy++) {
    const before = written;
    const to = join(folder.path, `copy-${copy}`);
    await copyDataFolder(from, to);
    const numbers = await numbersIn(to);
    assert.ok(numbers.size >= before, `${numbers.size} of at least ${before}`);
    assert.equal(Math.max(-1, ...numbers), numbers.size - 1);
  }
  await writing;
  await journal.close();
  assert.equal((await numbersIn(from)).size, messages);
});

it("a copy continues if a table disappears, because a large store always compacts meanwhile", async () => {
  using folder = testFolder();
  const [from, to] = [join(folder.path, "stopped"), join(folder.path, "copy")];
  // Each start makes a table of what the last run has written.
  for (let run = 0; run < 3; run++) {
    const journal = await openLocal(from);
    journal.log.retained(retained(run));
    await journal.settled();
    await journal.close();
  }
  const database = join(from, "db");
  const found = await findManifest(database);
  const [gone = "", ...others] = readdirSync(database).filter((file) => found?.manifest.tables.has(tableNumber(file)));
  assert.ok(others.length > 0);
  rmSync(join(database, gone));
  await assert.rejects(copyDataFolder(from, to), { code: "file_unreadable" });
  assert.deepEqual(readdirSync(join(to, "db")).toSorted(), others.toSorted());
});

it("a store that is reopened concurrently has a manifest at all times", async () => {
  using folder = testFolder();
  const from = join(folder.path, "running");
  await (await openLocal(from)).close();
  const database = join(from, "db");
  const found = (await findManifest(database)) ?? assert.fail("there is no manifest");
  let { path } = found;
  // In some of these runs another one takes its place when its name was read, and it itself was not.
  for (let turns = 0; turns < 100; turns++) {
    const finding = findManifest(database);
    for (let count = 0; count < turns; count++) await turn();
    const next = join(database, `MANIFEST-${100_000 + turns}`);
    writeFileSync(next, found.bytes);
    writeFileSync(`${next}.name`, `${basename(next)}\n`);
    renameSync(`${next}.name`, join(database, "CURRENT"));
    rmSync(path);
    path = next;
    assert.notEqual(await finding, null);
  }
});

it("a copy that does not fit on the disk is refused before it fills the disk", async () => {
  using folder = testFolder();
  await checkFreeSpace(folder.path, 1);
  await assert.rejects(checkFreeSpace(folder.path, Number.MAX_SAFE_INTEGER), { code: "file_unwritable" });
});
