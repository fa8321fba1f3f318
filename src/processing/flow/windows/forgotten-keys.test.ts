// A wrong clock replaces no row by a row from fewer readings, however many keys have left the step.
import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { WindowedFlow } from "../../../../test/fixtures/flow/windowed-flow.ts";
import type { StepDefinition } from "../definition/flow-definition.ts";

/** The step evicts almost every key, and the records of evicted keys have their minimum of 1 MB. */
const steps: StepDefinition[] = [
  { time: { from: "payload[1]", unit: "s" } },
  { window: { seconds: 60, key: "payload[0]", value: "payload[1]", max_bytes: 10_000 } },
];

/** Long names let 1,000 keys exceed the records. */
const fleetOf = (name: string, size: number): string[] =>
  Array.from({ length: size }, (_, index) => `${name}-${index}`.padEnd(500, "x"));

/** Sends one reading per key. Returns the numbers of new rows and dead letters. */
async function report(setup: WindowedFlow, keys: readonly string[], time: number) {
  const before = [setup.rows.length, setup.flow.read().deadLetters] as const;
  await setup.send(keys.map((key) => [key, time]));
  await setup.wait(130);
  return [setup.rows.length - before[0], setup.flow.read().deadLetters - before[1]];
}

describe("a step that has forgotten its oldest keys", () => {
  it("gives the future period of such a key no second result, also after a restart", async () => {
    await using setup = new WindowedFlow(steps, "1");
    const time = setup.now + 7200;
    await report(setup, ["wrong"], time);
    await report(setup, fleetOf("right", 1000), setup.now);
    setup.edit(steps, "1");
    assert.deepEqual(await report(setup, ["wrong"], time), [0, 1]);
  });

  it("makes dead letters of the future readings of keys that it could not remember", async () => {
    await using setup = new WindowedFlow(steps, "1");
    const time = setup.now + 7200;
    const [rows = 0, deadLetters = 0] = await report(setup, fleetOf("wrong", 2000), time);
    assert.ok(rows > 1000 && deadLetters > 0 && rows + deadLetters === 2000, `${rows} and ${deadLetters}`);
    assert.deepEqual(await report(setup, fleetOf("wrong", 1000), time), [0, 1000]);
  });

  it("takes the readings of right clocks in the period that wrong clocks have had", async () => {
    await using setup = new WindowedFlow(steps, "1");
    const time = setup.now + 600;
    await report(setup, fleetOf("wrong", 2000), time);
    await setup.broker.advance(time - setup.now);
    assert.deepEqual(await report(setup, fleetOf("right", 10), time), [10, 0]);
  });

  it("takes future readings again when the time of those periods has come", async () => {
    await using setup = new WindowedFlow(steps, "1");
    await report(setup, fleetOf("wrong", 2000), setup.now + 7200);
    await setup.broker.advance(2 * 7200);
    assert.deepEqual(await report(setup, fleetOf("next", 1000), setup.now + 7200), [1000, 0]);
  });
});
