import assert from "node:assert/strict";
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { before, describe, it } from "node:test";
import { testFolder } from "../../../../test/fixtures/store/journal-kind.ts";
import { KeySpace, numberKey, queuedKey } from "../events/store-keys.ts";
import { hasValidChecksum, sealValue } from "../events/value-checksum.ts";
import { DiskStore } from "../folder/disk-store.ts";
import { checkpointFile } from "./checkpoint-database.ts";
import { entriesOf, type Entry } from "./database.ts";
import { EntryList } from "./entries.ts";
import { salvage, type StoreLoss } from "./salvage.ts";
import { openSqlite, pageBytes } from "./sqlite.ts";

/** Each session has a row of its own, and every tenth row has overflow pages. */
function entryOf(session: number): Entry {
  const key = queuedKey(session, 1);
  return [key, sealValue(key, Buffer.alloc(session % 10 === 0 ? 9000 : 300, 7))];
}

const sessions = Array.from({ length: 400 }, (_, index) => index + 1);
const isDeleted = (session: number): boolean => session > 100 && session <= 200;
const kept = sessions.filter((session) => !isDeleted(session));

async function salvaged(path: string): Promise<{ found: number[]; losses: StoreLoss[] }> {
  const [found, losses]: [number[], StoreLoss[]] = [[], []];
  for await (const bytes of salvage(join(path, "store"), losses)) {
    for (const [key, value] of entriesOf({ bytes, count: 0, next: null })) {
      if (hasValidChecksum(key, value)) found.push(key.readUIntBE(1, 6));
    }
  }
  return { found: found.toSorted((one, other) => one - other), losses };
}

describe("the salvage of a checkpoint", () => {
  const original = testFolder();
  const fileOf = ({ path }: { readonly path: string }): string => join(path, "store", checkpointFile);
  const after = async (damage: (bytes: Buffer) => Buffer): ReturnType<typeof salvaged> => {
    using copy = testFolder();
    cpSync(join(original.path, "store"), join(copy.path, "store"), { recursive: true });
    writeFileSync(fileOf(copy), damage(readFileSync(fileOf(copy))));
    return await salvaged(copy.path);
  };

  before(async () => {
    const first = await DiskStore.open(original.path);
    await first.fill(sessions.map(entryOf));
    await first.close();
    const second = await DiskStore.open(original.path);
    const deletions = new EntryList();
    for (const session of sessions.filter(isDeleted)) deletions.delete(queuedKey(session, 1));
    await second.database.write(deletions, "now");
    await second.close();
  });

  it("loses nothing and brings nothing back if the first page is lost", async () => {
    assert.deepEqual(await after((bytes) => bytes.fill(0, 0, pageBytes)), { found: kept, losses: [] });
  });

  it("finds the rows below a lost interior page", async () => {
    const result = await after((bytes) => {
      // The first byte of a page is its type, and page 2 has none.
      for (let at = 2 * pageBytes; at < bytes.length; at += pageBytes) if (bytes[at] === 5) bytes.fill(0, at, at + 100);
      return bytes;
    });
    assert.deepEqual(result, { found: kept, losses: [] });
  });

  it("loses only the end of a truncated file, and lists it", async () => {
    const { found, losses } = await after((bytes) => bytes.subarray(0, -4 * pageBytes));
    assert.ok(found.length >= kept.length - 50 && found.length < kept.length, `${found.length} entries`);
    assert.ok(found.every((session) => !isDeleted(session)));
    assert.notDeepEqual(losses, []);
  });

  it("reports that deleted rows may be back if the roles of the pages are lost", async () => {
    const { found, losses } = await after((bytes) => bytes.fill(0, 0, 2 * pageBytes));
    assert.deepEqual([...new Set(found.filter((session) => !isDeleted(session)))], kept);
    assert.ok(losses.some(({ kind }) => kind === "deletions"));
  });

  it("applies the write-ahead log of a file that SQLite cannot open", async () => {
    using open = testFolder();
    using copy = testFolder();
    cpSync(join(original.path, "store"), join(open.path, "store"), { recursive: true });
    using database = openSqlite(fileOf(open));
    database.prepare("DELETE FROM runs WHERE last = ?").run(queuedKey(1, 1));
    cpSync(join(open.path, "store"), join(copy.path, "store"), { recursive: true });
    writeFileSync(fileOf(copy), readFileSync(fileOf(copy)).fill(0, 0, pageBytes));
    assert.deepEqual((await salvaged(copy.path)).found, kept.slice(1));
  });
});

it("a salvage omits a value that was corrupt before the engine got it", async () => {
  using folder = testFolder();
  const store = await DiskStore.open(folder.path);
  await store.fill([[numberKey(KeySpace.session, 9), entryOf(9)[1]], entryOf(1)]);
  await store.close();
  const losses = [{ kind: "entries", space: KeySpace.session, count: 1 }];
  assert.deepEqual(await salvaged(folder.path), { found: [1], losses });
});
