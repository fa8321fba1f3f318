import assert from "node:assert/strict";
import { it } from "node:test";

import { SeededRandom, silentLogger } from "../../../foundation/base/mod.ts";
import { qualified } from "../../../foundation/protocol/mod.ts";
import { SlidingWindows } from "./sliding-windows.ts";
import { type WindowLimits, WindowTable } from "./window-table.ts";

/** A table with one step, which continues `log`. */
function open(limits: Partial<WindowLimits & { length: number; stride: number }>, log: string[] = [], step = "a") {
  const warnings: string[] = [];
  const table = new WindowTable({ ...silentLogger, warn: (text) => void warnings.push(text) });
  const windows = new SlidingWindows(table, step, {
    idsMax: 0,
    length: 2,
    stride: 1,
    bytesMax: Infinity,
    idleMillisecondsMax: Infinity,
    ...limits,
  });
  table.restore(log);
  return {
    table,
    step: windows.step,
    warnings,
    enter(key: string, value: number, at = 0): string | null {
      const reading = { key, value: String(value), digest: "", at, number: 0 };
      table.find(windows.step, reading);
      return windows.enter(reading);
    },
    commit(): string[] {
      const { appended, dropped } = table.takeChanges();
      table.takeBytesNeeded();
      log.splice(0, dropped);
      log.push(...appended);
      return log;
    },
  };
}

it("windows equal the last readings across crashes, and their log stays bounded (seed 1)", () => {
  const [random, limits, log] = [new SeededRandom(1), { length: 5, stride: 3 }, [] as string[]];
  const histories = Array.from({ length: 100 }, (): number[] => []);
  let windows = open(limits, log);
  for (let batch = 0; batch < 1500; batch++) {
    if (random.below(100) === 0) {
      windows.enter("0", -1);
      windows = open(limits, log);
    }
    for (let left = random.below(30); left > 0; left--) {
      const key = random.below(1 + random.below(100));
      const history = histories[key] ?? [];
      const isDue = history.push(batch) >= 5 && (history.length - 5) % 3 === 0;
      assert.equal(windows.enter(String(key), batch), isDue ? JSON.stringify(history.slice(-5)) : null);
    }
    windows.commit();
  }
  assert.ok(log.join("").length < 150_000);
});

it("an idle window starts again, and leaves the log", () => {
  const windows = open({ idleMillisecondsMax: 10 });
  for (const key of ["back", "gone", "steady"]) windows.enter(key, 1);
  windows.commit();
  assert.deepEqual([windows.enter("steady", 2, 10), windows.enter("back", 2, 11)], ["[1,2]", null]);
  assert.equal(open({}, windows.commit()).enter("gone", 2), null);
});

it("beyond max_bytes, the least recently used windows are evicted with one warning", () => {
  const windows = open({ bytesMax: 10_000 });
  windows.enter("steady", 0);
  for (let key = 1; key < 1000; key++) {
    windows.enter(String(key), 1);
    assert.equal(windows.enter("steady", key), `[${key - 1},${key}]`);
  }
  assert.ok(windows.commit().join("").length < 10_000);
  assert.deepEqual([windows.enter("999", 2), windows.enter("1", 2), windows.warnings.length], ["[1,2]", null, 1]);
});

it("a step that an edit brings back does not continue its old windows", () => {
  const first = open({});
  first.enter("x", 1);
  assert.equal(open({}, open({}, first.commit(), "b").commit()).enter("x", 3), null);
});

it("a deleted tenant loses only its own windows", () => {
  const [windows, keys] = [open({}), [qualified("gone", "x"), qualified("kept", "x")]];
  for (const key of keys) windows.enter(key, 1);
  windows.commit();
  windows.table.forgetTenant(windows.step, "gone");
  const restarted = open({}, windows.commit());
  assert.deepEqual(
    keys.map((key) => restarted.enter(key, 2)),
    [null, "[1,2]"],
  );
});

it("an edit that removes a silence step logs the number of its keys once, without the records of any step", () => {
  const names = ["silence AAAAAAAA", "silence AAAAAAAA+", "silence clock", "AAAAAAAA ids", "keys", "rows", "zones"];
  const log = [JSON.stringify(names.map((name) => ["set", name, '"x"', 0, 1, [], []]))];
  const restart = (): unknown[] => {
    const warnings: unknown[] = [];
    const table = new WindowTable({ ...silentLogger, warn: (_, fields) => void warnings.push(fields) });
    table.restore(log);
    log.push(...table.takeChanges().appended);
    return warnings;
  };
  assert.deepEqual([restart(), restart()], [[{ windows: 2 }], []]);
});

it("the size that evictions report is enough for the full windows of the fleet", () => {
  const neededWith = (bytesMax: number, rounds: number): number => {
    const windows = open({ bytesMax, length: 10 });
    for (let index = 0; index < 5000 * rounds; index++) windows.enter(String(index % 5000), 20.5);
    return windows.table.takeBytesNeeded();
  };
  const needed = neededWith(100_000, 1);
  assert.equal(neededWith(needed, 10), 0);
  assert.ok(neededWith(needed / 3, 10) > 0);
});

it("an evicted window of version 0.8.0 leaves only the readings that no result has had", () => {
  const table = new WindowTable(silentLogger);
  const limits = { bytesMax: 100, idsMax: 0, idleMillisecondsMax: Infinity };
  const windows = new SlidingWindows(table, "a", { ...limits, length: 3, stride: 3 });
  table.restore([JSON.stringify([["set", "a", '"x"', 0, 4, ["2", "3", "4"], [], 4]])]);
  windows.enter({ key: '"y"', value: "1", digest: "", at: 0, number: 5 });
  assert.equal(table.takeAbandoned()[0]?.payload, '{"key":"x","window":[4]}');
});
