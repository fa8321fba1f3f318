import assert from "node:assert/strict";
import { test } from "node:test";
import { SeededRandom } from "../../../foundation/base/mod.ts";
import { KeySpace } from "../events/store-keys.ts";
import { FaultyDisk } from "../../../../test/fixtures/store/faulty-disk.ts";
import { offsetKey } from "../streams/stream-values.ts";
import { allKeys, readEntries } from "./database.ts";
import { EntryList } from "./entries.ts";
import { RecentChanges } from "./recent-changes.ts";
import { writeCheckpoint } from "./write-checkpoint.ts";

test("a table is written file by file, and each step keeps the blocks of the earlier steps", async () => {
  const { checkpoint } = new FaultyDisk(new SeededRandom(1)).open();
  const [table, newer] = [new RecentChanges(), new RecentChanges()];
  for (const [index, file] of [1, 2, 2, 3].entries()) {
    (index < 2 ? table : newer).apply(
      new EntryList().put(offsetKey(KeySpace.block, 1, index), Buffer.of(file)).bytes,
      file,
    );
  }
  table.join(newer);
  const written = [];
  for (const firstLog of [1, 2, 2, 3, 4]) {
    const changes = firstLog === 4 ? "all" : "deletions";
    await writeCheckpoint(checkpoint, table, { firstLog, changes, transactionBytes: 1e6, isCancelled: () => false });
    written.push((await readEntries(checkpoint, allKeys)).map(([, value]) => value[0]).join(""));
  }
  assert.deepEqual(written, ["", "1", "1", "122", "1223"]);
});
