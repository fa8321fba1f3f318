import assert from "node:assert/strict";
import { it } from "node:test";
import { MemoryInUse } from "./memory-in-use.ts";

const limit = 100;

/** The estimate after each reading of resident memory and of two measures of live data. */
function estimates(...readings: readonly (readonly [resident: number, data: number, heap: number])[]): number[] {
  let [resident, data, heap] = [0, 0, 0];
  const memory = new MemoryInUse({ resident: () => resident, live: [() => data, () => heap] });
  return readings.map((reading) => {
    [resident, data, heap] = reading;
    return memory.read(limit);
  });
}

it("freed memory does not count while it stays resident, and counts again when it is reused", () => {
  assert.deepEqual(estimates([120, 60, 70], [120, 10, 70], [120, 60, 70]), [120, 70, 120]);
});

it("memory that both measures see freed is subtracted once", () => {
  assert.deepEqual(estimates([120, 60, 70], [120, 50, 60]), [120, 110]);
});

it("freed memory that was returned to the system is not subtracted again", () => {
  assert.deepEqual(estimates([150, 60, 0], [120, 30, 0]), [150, 120]);
});

it("a process that keeps growing gets no credit for memory that it freed earlier", () => {
  assert.deepEqual(estimates([120, 60, 0], [120, 30, 0], [150, 30, 0]), [120, 90, 150]);
});

it("an earlier overload does not affect the next one", () => {
  assert.deepEqual(estimates([200, 150, 0], [50, 0, 0], [110, 0, 0]), [200, 50, 110]);
});
