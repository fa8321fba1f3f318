import assert from "node:assert/strict";
import { cpSync, readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { before, describe, it } from "node:test";
import { AkasaError, silentLogger } from "../../../foundation/base/mod.ts";
import { topicName } from "../../../foundation/protocol/mod.ts";
import { noVisitor, openLocal, testFolder } from "../../../../test/fixtures/store/journal-kind.ts";
import { entriesIn, setValue } from "../../../../test/fixtures/store/stored-entries.ts";
import { allKeys, entriesOf, type Entry, readEntries } from "../engine/database.ts";
import { intactEntries } from "../engine/runs.ts";
import { EntryList } from "../engine/entries.ts";
import { openSqlite } from "../engine/sqlite.ts";
import { KeySpace, queuedKey, spaceRange } from "../events/store-keys.ts";
import { hasValidChecksum, sealValue } from "../events/value-checksum.ts";
import { Publication } from "../publication.ts";
import { DiskStore } from "./disk-store.ts";
import { StoreView } from "./store-view.ts";

function message(name: string, qos: 0 | 1): Publication {
  const topic = { name: topicName(name), bytes: Buffer.from(name) };
  const content = { payload: Buffer.from(`payload of ${name}.`), properties: Buffer.alloc(0) };
  return new Publication({
    ...content,
    topic,
    qos,
    retain: true,
    messageExpiryInterval: -1,
    receivedAt: 0,
    publisherId: "p",
  });
}

/** Writes a session, and a batch with one retained message per QoS value. Copies the open store to `killed`. */
async function write(path: string, levels: readonly (0 | 1)[], killed: string): Promise<void> {
  const journal = await openLocal(path);
  journal.log.session(1, "a client", 100);
  await journal.settled();
  for (const [index, qos] of levels.entries()) {
    journal.log.retained(message(`t/${index}`, qos));
    await new Promise<void>((resolve) => {
      journal.onCommitted = resolve;
      journal.commit();
    });
  }
  cpSync(path, killed, { recursive: true, filter: (file) => !file.endsWith("RESERVE") });
  await journal.close();
}

async function topicsIn(path: string): Promise<string[]> {
  const topics: string[] = [];
  const journal = await openLocal(path, { ...noVisitor, retained: ({ topic }) => void topics.push(topic.name) });
  await journal.close();
  return topics;
}

const isDamage = (text: string) => (error: unknown) => {
  assert.ok(error instanceof AkasaError, String(error));
  assert.equal(error.code, "store_damaged");
  assert.ok(error.message.includes(text), error.message);
  return true;
};

function flipBit(file: string, at: number | string): void {
  const bytes = readFileSync(file);
  const index = typeof at === "string" ? bytes.indexOf(at) : at;
  bytes[index] = (bytes[index] as number) ^ (1 << (index % 8));
  writeFileSync(file, bytes);
}

const logOf = (path: string): string => join(path, "store", "log-00000001");
const checkpointOf = (path: string): string => join(path, "store", "checkpoint.sqlite");

/** Returns all entries, or null if reading them has reported a problem. */
async function readQuietly(path: string): Promise<Entry[] | null> {
  let isReported = false;
  const report = (): void => void (isReported = true);
  try {
    await using view = await StoreView.ofStopped(path, {
      onInterrupted: report,
      logger: { ...silentLogger, error: report },
    });
    const entries = await readEntries(view.borrow().database, allKeys);
    return isReported ? null : entries;
  } catch (error) {
    assert.ok(error instanceof AkasaError, String(error));
    return null;
  }
}

describe("a damaged store", () => {
  const [stopped, killed] = [testFolder(), testFolder()];
  const copyOf = ({ path }: { readonly path: string }): ReturnType<typeof testFolder> => {
    const copy = testFolder();
    cpSync(path, copy.path, { recursive: true, filter: (file) => !file.endsWith("RESERVE") });
    return copy;
  };

  before(() => write(stopped.path, [1, 1, 1, 1], killed.path));

  for (const [name, folder, fileOf] of [
    ["log", killed, logOf],
    ["checkpoint", stopped, checkpointOf],
  ] as const) {
    it(`reports a flipped bit in its ${name}, unless the bit changes no entry`, async () => {
      using copy = copyOf(folder);
      const expected = (await readQuietly(copy.path)) ?? assert.fail("the intact store has a problem");
      const bytes = readFileSync(fileOf(copy.path));
      // Most of both files is unused space.
      const logEnd = bytes.findLastIndex((byte) => byte !== 0) + 64;
      const used = [...bytes.keys()].filter((at) => (name === "log" ? at < logEnd : bytes[at] !== 0 && at % 3 === 0));
      for (const at of used) {
        flipBit(fileOf(copy.path), at);
        assert.deepEqual((await readQuietly(copy.path)) ?? expected, expected, `byte ${at}`);
        writeFileSync(fileOf(copy.path), bytes);
      }
    });
  }

  it("is not opened or changed if a synced record is corrupt, or if the log is missing", async () => {
    using copy = copyOf(killed);
    const log = logOf(copy.path);
    flipBit(log, "payload of t/1");
    const bytes = readFileSync(log);
    await assert.rejects(openLocal(copy.path), isDamage(log));
    assert.deepEqual(readFileSync(log), bytes);
    rmSync(log);
    await assert.rejects(openLocal(copy.path), isDamage(log));
  });

  it("reports a corrupt record once if the path of the data directory is not normalized", async () => {
    using copy = copyOf(killed);
    const log = logOf(copy.path);
    flipBit(log, "payload of t/1");
    await assert.rejects(openLocal(`${copy.path}/.`), ({ message: text }: Error) => text.startsWith(`${log}: `));
  });

  it("loses only the interrupted write at the end of its log", async () => {
    using copy = copyOf(killed);
    const log = logOf(copy.path);
    truncateSync(log, readFileSync(log).indexOf("payload of t/3"));
    const interrupted: string[] = [];
    const store = await DiskStore.open(copy.path, { onInterrupted: ({ file }) => void interrupted.push(file) });
    await store.close();
    assert.deepEqual(interrupted, [log]);
    assert.deepEqual(await topicsIn(copy.path), ["t/0", "t/1", "t/2"]);
  });

  it("opens with the data before a hole if nothing after the hole was synced", async () => {
    using folder = testFolder();
    using copy = testFolder();
    await write(folder.path, [1, 0, 0, 0, 0], copy.path);
    flipBit(logOf(copy.path), "payload of t/2");
    assert.deepEqual(await topicsIn(copy.path), ["t/0", "t/1"]);
  });

  it("loses only the retained message that has a flipped bit", async () => {
    using copy = copyOf(stopped);
    flipBit(checkpointOf(copy.path), "payload of t/1");
    assert.deepEqual(await topicsIn(copy.path), ["t/0", "t/2", "t/3"]);
  });

  it("is not opened if a session has a flipped bit", async () => {
    using copy = copyOf(stopped);
    flipBit(checkpointOf(copy.path), "a client");
    await assert.rejects(openLocal(copy.path), isDamage("checksum mismatch or unreadable page in session entries"));
  });

  it("is not opened if a row is missing", async () => {
    using copy = copyOf(stopped);
    {
      using database = openSqlite(checkpointOf(copy.path));
      database.exec("DELETE FROM runs WHERE last >= x'08' AND last < x'09'");
    }
    await assert.rejects(openLocal(copy.path), isDamage("has 0 rows instead of 1"));
  });

  it("is not opened if a value has changed before the engine got it", async () => {
    using copy = copyOf(stopped);
    const store = await DiskStore.open(copy.path);
    const [[key, value] = assert.fail()] = await entriesIn(store.database, spaceRange(KeySpace.retained));
    value[value.length - 6] = (value.at(-6) as number) ^ 1;
    await setValue(store.database, key, value);
    await store.close();
    await assert.rejects(openLocal(copy.path), isDamage("checksum mismatch in an entry"));
  });

  it("is not replaced with an empty store if its FORMAT file is gone", async () => {
    for (const folder of [stopped, killed]) {
      using copy = copyOf(folder);
      rmSync(join(copy.path, "FORMAT"));
      const files = readdirSync(join(copy.path, "store"));
      await assert.rejects(openLocal(copy.path), isDamage("no FORMAT file"));
      assert.deepEqual(readdirSync(join(copy.path, "store")), files);
    }
  });
});

it("any flipped bit in a run of messages costs exactly one message", () => {
  const run = new EntryList();
  const keys = [1, 2, 3, 4].map((sequence) => queuedKey(7, sequence));
  for (const key of keys) run.put(key, sealValue(key, Buffer.from("\x07 a message")));
  for (let bit = 0; bit < run.length * 8; bit++) {
    const bytes = Buffer.from(run.bytes);
    bytes[bit >> 3] = (bytes[bit >> 3] as number) ^ (1 << (bit % 8));
    const { entries, omitted } = intactEntries(queuedKey(7, 4), bytes, "replace");
    const found = entriesOf({ bytes: entries, count: 0, next: null });
    assert.equal(found.filter(([key, value]) => hasValidChecksum(key, value)).length, 3, `bit ${bit}`);
    assert.equal(found.length + omitted, 4, `bit ${bit}`);
  }
});
