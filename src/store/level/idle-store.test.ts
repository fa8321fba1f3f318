import assert from "node:assert/strict";
import { test } from "node:test";
import { type Clock, ManualClock, silentLogger } from "../../base/mod.ts";
import { testFolder } from "../contract/journal-kind.ts";
import { positionEvent } from "../events/position-event.ts";
import { LevelStore } from "./level-store.ts";
import { noListener, StoreWriter } from "./store-writer.ts";

test("a store without writes is measured twice a minute, and again within a second of a write", async (context) => {
  using folder = testFolder();
  const store = await LevelStore.open(folder.path);
  const size = context.mock.method(store, "size");
  const clock = new ManualClock();
  let scheduled = Promise.withResolvers<void>();
  const pace: Clock = {
    now: () => clock.now(),
    wallTime: () => clock.wallTime(),
    after(milliseconds, run) {
      scheduled.resolve();
      return clock.after(milliseconds, run);
    },
  };
  const measurementsIn = async (seconds: number): Promise<number> => {
    size.mock.resetCalls();
    for (let second = 0; second < seconds; second++) {
      scheduled = Promise.withResolvers();
      clock.advance(1000);
      await scheduled.promise;
    }
    return size.mock.callCount();
  };
  const writer = new StoreWriter(store, { storeBytesMax: 1e9 }, { pace, logger: silentLogger });
  await writer.restore();
  await measurementsIn(5);
  assert.equal(await measurementsIn(62), 2);
  const bytes = writer.statistics.storeBytes;
  await new Promise<void>((resolve) => {
    writer.listener = { ...noListener, written: resolve };
    const events = positionEvent({ log: 1n, position: 1, lastSession: 0, lastBody: 0 });
    writer.write([{ shardIndex: 0, events }], "now");
  });
  await measurementsIn(1);
  assert.ok(writer.statistics.storeBytes > bytes);
  await writer.close();
});
