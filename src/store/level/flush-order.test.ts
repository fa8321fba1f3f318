import assert from "node:assert/strict";
import { test } from "node:test";
import { silentLogger, systemClock } from "../../base/mod.ts";
import { testFolder } from "../contract/journal-kind.ts";
import { positionEvent } from "../events/position-event.ts";
import { type JournalDatabase, LevelStore } from "./level-store.ts";
import { noListener, StoreWriter } from "./store-writer.ts";

test("before a batch is flushed, the disk has what was written without a flush", async () => {
  using folder = testFolder();
  const inner = await LevelStore.open(folder.path);
  const steps: string[] = [];
  const store: JournalDatabase = {
    database: inner.database,
    target(counts, failed) {
      const target = inner.target(counts, failed);
      const write = target.write.bind(target);
      target.write = (flush) => {
        steps.push(`batch ${flush}`);
        return write(flush);
      };
      return target;
    },
    async flush() {
      await inner.flush();
      steps.push("all logs");
    },
    reopen: () => inner.reopen(),
    size: () => inner.size(),
    repair: (lastSpace) => inner.repair(lastSpace),
    compact: () => inner.compact(),
    guarded: (read) => inner.guarded(read),
    close: () => inner.close(),
  };
  const writer = new StoreWriter(store, { storeBytesMax: 1e9 }, { pace: systemClock, logger: silentLogger });
  await writer.restore();
  for (const [position, flush] of (["now", "later", "later", "now", "now"] as const).entries()) {
    const written = new Promise<void>((resolve) => {
      writer.listener = { ...noListener, written: resolve };
    });
    writer.write([{ shardIndex: 0, events: positionEvent({ log: 1n, position, lastSession: 0, lastBody: 0 }) }], flush);
    await written;
  }
  await writer.close();
  assert.deepEqual(steps, ["batch now", "batch later", "batch later", "all logs", "batch now", "batch now"]);
});
