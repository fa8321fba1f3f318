import assert from "node:assert/strict";
import { describe, it, mock } from "node:test";
import { ManualClock } from "../../../foundation/base/mod.ts";
import { testFolder } from "../../../../test/fixtures/store/journal-kind.ts";
import { BodyCounts } from "../events/body-counts.ts";
import { KeySpace, numberKey } from "../events/store-keys.ts";
import type { Database } from "../engine/database.ts";
import { DiskStore } from "../folder/disk-store.ts";
import { SessionSweeper } from "./session-sweeper.ts";
import { keysIn, setValue } from "../../../../test/fixtures/store/stored-entries.ts";

interface Swept extends AsyncDisposable {
  readonly database: Database;
  readonly clock: ManualClock;
  readonly sweeper: SessionSweeper;
  /** Times that the database was asked for anything. */
  readonly requests: () => number;
}

async function openSwept(): Promise<Swept> {
  const folder = testFolder();
  const store = await DiskStore.open(folder.path);
  const { database } = store;
  const clock = new ManualClock();
  const read = mock.method(database, "read");
  return {
    database,
    clock,
    sweeper: new SessionSweeper({
      database,
      counts: new BodyCounts(),
      pace: clock,
      onFailed: assert.ifError,
    }),
    requests: () => read.mock.callCount(),
    async [Symbol.asyncDispose]() {
      await store.close();
      folder[Symbol.dispose]();
    },
  };
}

const sessions = Array.from({ length: 1000 }, (_, index) => index + 1);

describe("the sweeper of ended sessions", () => {
  it("scans once for all sessions without data: each scan reads past all deleted keys", async () => {
    await using swept = await openSwept();
    swept.sweeper.add(sessions);
    await swept.sweeper.settled();
    assert.equal(swept.sweeper.size, 0);
    assert.ok(swept.requests() < 10, `${swept.requests()} requests`);
  });

  it("deletes what some of them left, and nothing of those that live", async () => {
    await using swept = await openSwept();
    const { database, sweeper } = swept;
    for (const session of [3, 500, 501, 1000, 1001]) {
      for (const space of [KeySpace.subscription, KeySpace.received]) {
        await setValue(database, numberKey(space, session), Buffer.of(1));
      }
    }
    sweeper.add(sessions.filter((session) => session !== 500).toReversed());
    await sweeper.settled();
    const left = await keysIn(database);
    assert.deepEqual(
      left.map((key) => key.readUIntBE(1, 6)),
      [500, 1001, 500, 1001],
    );
  });

  it("rests after each time, so that those that end one by one are swept together", async () => {
    await using swept = await openSwept();
    const { clock, sweeper } = swept;
    sweeper.add([1]);
    await sweeper.settled();
    for (const session of sessions) sweeper.add([session]);
    await sweeper.settled();
    assert.equal(sweeper.size, 1000);
    clock.advance(1000);
    await sweeper.settled();
    assert.equal(sweeper.size, 0);
  });

  it("continues within seconds after a stall of a minute during a sweep", async () => {
    await using swept = await openSwept();
    const { clock, sweeper } = swept;
    sweeper.add([1]);
    clock.advance(60_000);
    await sweeper.settled();
    sweeper.add([2]);
    clock.advance(3000);
    await sweeper.settled();
    assert.equal(sweeper.size, 0);
  });
});
