// The migration from LevelDB. test/system/compatibility/released-data.test.ts reads back what the releases really
// wrote.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { cpSync, existsSync, readdirSync, readFileSync, rmSync, statfsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { convertToLevelDb, openLevelDb } from "../../fixtures/store/leveldb-folder.ts";
import {
  entriesIn,
  type Entry,
  KeySpace,
  offsetKey,
  queuedKey,
  sealValue,
} from "../../fixtures/store/stored-entries.ts";
import { DiskStore } from "../../../src/storage/store/mod.ts";
import { SkipTest, temporaryFolder } from "../../kit/mod.ts";
import { SmallDisk } from "../../kit/small-disk.ts";
import { scenario } from "../kit/scenario.ts";

const keys = [
  ...Array.from({ length: 60 }, (_, number) => queuedKey(1, number)),
  ...Array.from({ length: 12 }, (_, number) => offsetKey(KeySpace.block, 1, number)),
];
const entries = keys.map((key): Entry => {
  const value = createHash("shake256", { outputLength: 20_000 }).update(key).digest().fill(7, 0, 1);
  return [key, Buffer.from(sealValue(key, value))];
});

async function oldFolder(path = temporaryFolder("migration")): Promise<string> {
  const store = await DiskStore.open(path);
  await store.fill(entries);
  await store.close();
  await convertToLevelDb(path);
  return path;
}

async function assertMigrates(path: string): Promise<void> {
  const store = await DiskStore.open(path);
  assert.deepEqual(await entriesIn(store.database), entries);
  await store.close();
  assert.equal(existsSync(join(path, "db")), false);
}

const formatOf = (path: string): string => readFileSync(join(path, "FORMAT"), "utf8");

scenario(
  "a migration without enough space changes nothing, and succeeds with the space that it asked for",
  async () => {
    using disk = new SmallDisk(12);
    const path = await oldFolder(join(disk.path, "data"));
    const fillTo = (free: number): void => {
      rmSync(join(disk.path, "ballast"), { force: true });
      const { bavail, bsize } = statfsSync(disk.path);
      writeFileSync(join(disk.path, "ballast"), Buffer.alloc(bavail * bsize - Math.ceil(free)));
    };
    fillTo(1e6);
    const error = await DiskStore.open(path).then(
      () => assert.fail("it has started"),
      (cause: Error) => cause,
    );
    const [, megabytes] = /needs ([\d.]+) MiB of disk space/.exec(error.message) ?? assert.fail(error.message);
    assert.deepEqual(
      [formatOf(path), readdirSync(path).toSorted()],
      ["akasa data folder, format 3\n", ["FORMAT", "db"]],
    );
    fillTo((Number(megabytes) + 0.1) * 2 ** 20);
    await assertMigrates(path);
  },
);

scenario("a migration does not start while the previous version has the directory open", async () => {
  const path = await oldFolder();
  const database = await openLevelDb(path);
  await assert.rejects(DiskStore.open(path), { code: "store_locked" });
  await database.close();
  await assertMigrates(path);
});

const openStore = `await (await (await import(process.argv[1])).DiskStore.open(process.argv[2])).close()`;
const storeModule = join(import.meta.dirname, "../../../src/storage/store/folder/disk-store.ts");

for (const fault of ["signal=KILL", "error=EIO"]) {
  scenario(
    `a migration survives ${fault} at each fsync`,
    async () => {
      if (spawnSync("strace", ["-o", "/dev/null", "true"]).status !== 0) {
        throw new SkipTest("strace is not there, or may not be used");
      }
      const original = await oldFolder();
      let faults = 0;
      for (const call of ["fsync", "fdatasync"]) {
        // strace counts each thread's calls, so all asynchronous calls must run on one thread.
        for (let when = 1; ; when++, faults++) {
          const path = temporaryFolder("migration");
          cpSync(original, path, { recursive: true });
          // The filter lets other calls pass at full speed, but strace cannot inject a signal through it.
          const filter = fault.startsWith("error") ? ["--seccomp-bpf"] : [];
          const trace = ["-f", ...filter, "-e", `trace=${call}`, "-e", `inject=${call}:${fault}:when=${when}`];
          const command = [process.execPath, "--input-type=module", "-e", openStore, storeModule, path];
          const env = { ...process.env, UV_THREADPOOL_SIZE: "1" };
          const { stderr } = spawnSync("strace", [...trace, ...command], { env, encoding: "utf8" });
          await assertMigrates(path);
          rmSync(path, { recursive: true });
          if (!/INJECTED|SIGKILL/.test(stderr)) break;
        }
      }
      assert.ok(faults > 10, `${faults} faults`);
    },
    { within: 300_000 },
  );
}
