// A flow that has written more rows than it can remember replaces no row, and keeps writing new periods.
import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { upsertOf, WindowedFlow } from "../../../../test/fixtures/flow/windowed-flow.ts";
import { silentLogger } from "../../../foundation/base/mod.ts";
import type { StepDefinition } from "../definition/flow-definition.ts";
import type { Claim } from "./claim-bucket.ts";
import { digestOf } from "./recent-ids.ts";
import { RowClaims } from "./row-claims.ts";
import { movedRecord } from "./window-log.ts";
import { WindowTable } from "./window-table.ts";

/** Each result has a row for each of its metrics. */
const sized = (max_bytes: number): StepDefinition[] => [
  { time: { from: "payload.time", unit: "s" } },
  { window: { seconds: 60, key: "payload.device", value: "payload.metrics", max_bytes } },
  { for_each: "window[0]" },
];
/** The claims have their minimum of 1 MB, and so do the claims on the future. */
const steps = sized(1e6);
const byTopic = { device: "topic", metric: "item", at: "at" };
const metrics = Array.from({ length: 100 }, (_, index) => index);

const flowOf = (upsert: Record<string, string> = byTopic): WindowedFlow =>
  new WindowedFlow(steps, "1", { sink: upsertOf(upsert) });

/** Returns the numbers of new rows and dead letters. Each device has its own topic, unless `topic` is given. */
async function report(setup: WindowedFlow, devices: readonly string[], time: number, topic?: string) {
  const before = [setup.rows.length, setup.flow.read().deadLetters] as const;
  for (const device of devices) await setup.send([{ device, time, metrics }], topic ?? device);
  await setup.wait(130);
  return [setup.rows.length - before[0], setup.flow.read().deadLetters - before[1]];
}

/** Long names let fewer rows fill the claims. */
const fleetOf = (name: string, size: number): string[] =>
  Array.from({ length: size }, (_, index) => `${name}-${index}`.padEnd(200, "x"));

/** Writes the rows of new devices in three periods, which together exceed the claims. */
async function churn(setup: WindowedFlow): Promise<void> {
  for (const period of [1, 2, 3])
    assert.deepEqual(await report(setup, fleetOf(`fleet${period}`, 25), 60 * period), [2500, 0]);
}

describe("a flow that has forgotten its oldest rows", () => {
  it("rejects the result of another key for such a row, also after a restart", async () => {
    await using setup = flowOf();
    await report(setup, ["old"], 1, "a");
    await churn(setup);
    setup.edit(steps, "1");
    assert.deepEqual(await report(setup, ["new"], 241, "a"), [100, 0]);
    assert.deepEqual(await report(setup, ["new"], 2, "a"), [0, 100]);
  });

  it("writes the rejected result once the key is a column", async () => {
    await using setup = flowOf();
    await report(setup, ["old"], 1, "a");
    await churn(setup);
    assert.deepEqual(await report(setup, ["new"], 2, "a"), [0, 100]);
    const before = setup.rows.length;
    setup.sink = upsertOf({ ...byTopic, name: "key" });
    await setup.edit(steps, "1").retryDeadLetters(100);
    await setup.wait(0);
    assert.deepEqual([setup.rows.length - before, setup.flow.read().deadLetters], [100, 0]);
  });

  it("rejects the result of another key for the future row of a wrong clock", async () => {
    await using setup = flowOf();
    const time = setup.now + 7200;
    await report(setup, ["old"], time, "a");
    await churn(setup);
    assert.deepEqual(await report(setup, ["new"], time, "a"), [0, 100]);
  });

  it("writes the backlog of a new device if a column has its key", async () => {
    await using setup = flowOf();
    await churn(setup);
    assert.deepEqual(await report(setup, ["late"], 61), [100, 0]);
  });

  it("writes the rows of new devices beside a device with a wrong clock", async () => {
    await using setup = flowOf({ ...byTopic, device: "topic + '!'" });
    await setup.send([{ device: "wrong", time: setup.now + 1e8, metrics }], "wrong");
    await setup.wait(130);
    for (const name of ["a", "b", "c", "d"])
      assert.deepEqual(await report(setup, fleetOf(name, 25), setup.now), [2500, 0]);
  });
});

describe("a flow with more future rows than it can remember", () => {
  /** Returns the numbers of rows and dead letters of 60 devices, which together exceed the claims. */
  const flood = (setup: WindowedFlow, time: number) => report(setup, fleetOf("wrong", 60), time);

  it("lets no other key replace a row", async () => {
    await using setup = flowOf();
    const time = setup.now + 7200;
    await flood(setup, time);
    await churn(setup);
    setup.edit(steps, "1");
    await setup.broker.advance(time - setup.now);
    const written = new Set(setup.rows.map(({ topic }) => topic));
    const whole = fleetOf("wrong", 60).filter((topic) => written.has(topic));
    // The last of these devices may have had room for only some of its rows.
    for (const topic of [whole[0], whole.at(-2)])
      assert.deepEqual(await report(setup, ["second"], time, topic), [0, 100]);
  });

  it("makes dead letters of the further future rows, and writes them once max_bytes is higher", async () => {
    await using setup = flowOf();
    const [rows = 0, deadLetters = 0] = await flood(setup, setup.now + 7200);
    assert.ok(rows > 3000 && deadLetters > 1000 && rows + deadLetters === 6000, `${rows} and ${deadLetters}`);
    await setup.edit(sized(2e6), "1").retryDeadLetters(deadLetters);
    await setup.wait(0);
    assert.deepEqual([setup.rows.length, setup.flow.read().deadLetters], [6000, 0]);
  });

  it("writes the rows of new devices whose clocks are right", async () => {
    await using setup = flowOf();
    await flood(setup, setup.now + 300);
    for (const name of ["a", "b", "c", "d"])
      assert.deepEqual(await report(setup, fleetOf(name, 25), setup.now), [2500, 0]);
  });

  it("writes the further periods of the future rows that it has", async () => {
    await using setup = flowOf();
    await flood(setup, setup.now + 7200);
    assert.deepEqual(await report(setup, fleetOf("wrong", 10), setup.now + 7200), [1000, 0]);
  });

  it("writes all rows of a fleet that is ahead as long as their claims fit into max_bytes", async () => {
    await using setup = new WindowedFlow(sized(4e6), "1", { sink: upsertOf(byTopic) });
    for (const seconds of [7200, 1e8]) assert.deepEqual(await flood(setup, setup.now + seconds), [6000, 0]);
  });

  it("closes no period for a new kind of key because of clocks that are years ahead", async () => {
    await using setup = flowOf();
    await flood(setup, setup.now + 1e8);
    assert.deepEqual(await report(setup, ["new"], setup.now, "a"), [100, 0]);
  });

  it("writes the rows of right clocks while the period of those rows is running", async () => {
    await using setup = flowOf();
    const time = setup.now + 7200;
    await flood(setup, time);
    await setup.broker.advance(time - setup.now);
    await report(setup, ["further"], time + 7200);
    assert.deepEqual(await report(setup, ["right"], time), [100, 0]);
  });

  it("writes the rows of right clocks whose keys are of a new kind, also after a restart", async () => {
    await using setup = flowOf();
    await flood(setup, setup.now + 7200);
    setup.edit(steps, "1");
    for (let index = 0; index < 20; index++)
      assert.deepEqual(await report(setup, [`right${index}`], setup.now, `gateway${index}`), [100, 0]);
  });

  it("gives a row to another key between the present and a period that a wrong clock has written", async () => {
    await using setup = flowOf();
    await report(setup, ["old"], setup.now, "a");
    await report(setup, ["old"], setup.now + 1e8, "a");
    await flood(setup, setup.now + 1e8);
    assert.deepEqual(await report(setup, ["new"], setup.now, "a"), [100, 0]);
  });

  it("has room again when the time of those rows has come", async () => {
    await using setup = flowOf();
    await flood(setup, setup.now + 7200);
    await setup.broker.advance(2 * 7200);
    assert.deepEqual(await report(setup, fleetOf("next", 25), setup.now + 7200), [2500, 0]);
  });
});

describe("the claims of a step", () => {
  const claimOf = (row: number, more: Partial<Claim> = {}): Claim => ({
    row: digestOf(`${row}`),
    key: `"device ${row}"`,
    layout: "abc",
    spelledBy: "",
    first: 0,
    last: row,
    isAhead: false,
    unknownUntil: -Infinity,
    readings: null,
    ...more,
  });
  const open = (records: readonly string[] = []) => {
    const table = new WindowTable(silentLogger);
    const claims = new RowClaims(table, 0, 60_000);
    table.restore(records);
    return { table, claims };
  };

  for (const readings of [null, [], [""], ["a,b", ";|", "温度"]]) {
    it(`keep any key and the columns ${JSON.stringify(readings)} through a restart`, () => {
      const { table, claims } = open();
      const claim = claimOf(5, { key: '";|,%温度"', first: -60_000, isAhead: true, unknownUntil: -7, readings });
      claims.put(claim, 0);
      assert.deepEqual(open(table.takeChanges().appended).claims.of(claim.row), [claim]);
    });
  }

  it("stay near their limit, and know each row or the period up to which it is unknown", () => {
    const { table, claims } = open();
    const all = Array.from({ length: 60_000 }, (_, row) => claimOf(row));
    for (const claim of all) claims.put(claim, 0);
    const { appended } = table.takeChanges();
    assert.ok(appended.join("").length < 1_000_000);
    const restored = open(appended).claims;
    const forgotten = all.filter(({ row }) => restored.of(row).length === 0);
    assert.ok(forgotten.length > 40_000 && forgotten.every(({ last }) => last < 55_000));
    assert.ok(forgotten.every((claim) => restored.unknownUntil(claim) >= claim.last));
  });

  it("pass the periods that a flow has forgotten on to the claims of a flow that it is moved into", () => {
    const [target, moved] = [open(), open()];
    const own = claimOf(0, { key: '"second"' });
    target.claims.put(own, 0);
    moved.claims.put(claimOf(0, { last: 120 }), 0);
    for (let row = 1; row < 40_000; row++) moved.claims.put(claimOf(row), 0);
    const records = [
      ...target.table.takeChanges().appended,
      ...moved.table.takeChanges().appended.map((record) => movedRecord("old", record)),
    ];
    const [merged, ...others] = open(records).claims.of(own.row);
    assert.deepEqual([merged?.key, others], [own.key, []]);
    assert.ok((merged?.unknownUntil ?? 0) >= 120);
  });

  it("forget the future claims whose time has come before any later claim", () => {
    const { claims } = open();
    const current = claimOf(-1, { last: 500_000 });
    claims.put(current, 0);
    for (let row = 0; row < 10_000; row++) claims.put(claimOf(row + 1e6, { last: 400_000 }), 0);
    let count = 0;
    while (claims.put(claimOf(count, { last: 300_000, isAhead: true }), 0)) count++;
    for (let row = count; row < 2 * count; row++)
      assert.ok(claims.put(claimOf(row, { key: '"b"', last: 900_000, isAhead: true }), 500_000));
    assert.deepEqual([claims.of(current.row), claims.of(claimOf(0).row)], [[current], []]);
  });

  it("have the same room as after a restart when forgetting has changed claims on the future", () => {
    const { table, claims } = open();
    const past = Array.from({ length: 4000 }, (_, row) => claimOf(row, { key: "x".repeat(500), last: 1e12 + row }));
    for (const [row] of past.entries()) claims.put(claimOf(row, { last: 2e12, isAhead: true }), 0);
    for (const claim of past.slice(0, 3500)) claims.put(claim, 0);
    const [kept, keptAfterRestart] = [claims, open(table.takeChanges().appended).claims].map((each) => {
      for (const claim of past.slice(3500)) each.put(claim, 0);
      return past.filter(({ row }) => each.of(row).length === 2).length;
    });
    assert.equal(kept, keptAfterRestart);
  });

  it("have room for the future from the moment at which a claim is no longer needed", () => {
    const { claims } = open();
    const ahead = (row: number, last: number) => claimOf(row, { key: "x".repeat(500), isAhead: true, last });
    for (let row = 0; claims.put(ahead(row, 300_000), 0); row++);
    const further = ahead(-1, 900_000);
    assert.deepEqual([claims.put(further, 359_999), claims.put(further, 360_000)], [false, true]);
  });

  it("take further columns of a future row when they have no room, as a claim on all columns", () => {
    const { claims } = open();
    const ahead = (row: number, readings: string[]) => claimOf(row, { key: "x".repeat(500), isAhead: true, readings });
    for (let row = 0; claims.put(ahead(row, ["a"]), 0); row++);
    assert.ok(claims.put(ahead(0, ["a", "b"]), 0));
    assert.deepEqual(claims.of(ahead(0, []).row), [{ ...ahead(0, []), readings: null }]);
  });

  it("join the claims that two flows have for one key when a queue is moved", () => {
    const [target, moved] = [open(), open()];
    target.claims.put(claimOf(0, { first: 10, last: 20, readings: ["a"] }), 0);
    moved.claims.put(claimOf(0, { first: 5, last: 10, readings: ["b"] }), 0);
    const ahead = claimOf(0, { first: 9000, last: 9000, isAhead: true });
    moved.claims.put(ahead, 0);
    const { claims } = open([
      ...target.table.takeChanges().appended,
      ...moved.table.takeChanges().appended.map((record) => movedRecord("old", record)),
    ]);
    assert.deepEqual(claims.of(ahead.row), [claimOf(0, { first: 5, last: 20, readings: ["b", "a"] }), ahead]);
    claims.put(claimOf(0, { last: 30 }), 0);
    assert.deepEqual(claims.of(ahead.row), [claimOf(0, { last: 30 }), ahead]);
  });

  it("pass the periods of a forgotten key on to the other keys of its row", () => {
    const { claims } = open();
    const second = claimOf(0, { key: '"second"' });
    claims.put(second, 0);
    claims.put(claimOf(0, { last: 120 }), 0);
    for (let row = 1; row < 40_000; row++) {
      claims.put(claimOf(row), 0);
      if (row % 100 !== 0) continue;
      for (const claim of claims.of(second.row)) if (claim.key === second.key) claims.put(claim, 0);
    }
    assert.deepEqual(claims.of(second.row), [{ ...second, unknownUntil: 120 }]);
  });
});
