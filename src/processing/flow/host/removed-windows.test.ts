// No edit destroys readings that no row has had.
import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { WindowedFlow } from "../../../../test/fixtures/flow/windowed-flow.ts";
import type { StepDefinition } from "../definition/flow-definition.ts";
import { deletedTenantMarker } from "../steps/decode-step.ts";
import { appendRecord } from "./stored-births.ts";

/** Each reading is its own time, in seconds since 1970. */
const minutes: StepDefinition[] = [{ time: { from: "payload", unit: "s" } }, { window: { seconds: 60 } }];

async function lettersOf({ flow }: WindowedFlow): Promise<string[]> {
  return (await flow.deadLetters.list(10)).map(({ payload }) => Buffer.from(payload).toString());
}

describe("an edit that removes a time window", () => {
  for (const [rest, steps] of [
    ["no step", []],
    ["a condition", [{ where: "has(payload.celsius)" }]],
    ["a window with length", [{ window: { length: 5 } }]],
  ] as const) {
    it(`and leaves ${rest} makes one dead letter of each open window`, async () => {
      await using setup = new WindowedFlow(minutes);
      await setup.send([1, 2, 70, 71]);
      for (let starts = 0; starts < 2; starts++) {
        setup.edit(steps, "payload");
        await setup.wait(2);
      }
      assert.deepEqual([setup.results, await lettersOf(setup)], [[[1, 2]], ['{"key":"a","window":[70,71]}']]);
    });
  }

  it("of two makes dead letters of the second step's windows", async () => {
    await using setup = new WindowedFlow([...minutes, { window: { seconds: 3600, value: "sum(window)" } }]);
    await setup.send([1, 2, 70]);
    setup.edit(minutes);
    await setup.wait(70);
    await setup.flow.retryDeadLetters(1);
    await setup.wait(0);
    assert.deepEqual([setup.results, await lettersOf(setup)], [[[70]], ['{"key":"a","window":[3]}']]);
  });

  it("keeps a rejected result as a dead letter until the step is back", async () => {
    await using setup = new WindowedFlow(minutes);
    setup.rejects = () => true;
    await setup.send([1, 2]);
    await setup.wait(70);
    setup.rejects = () => false;
    for (const [steps, value] of [
      [[{ where: "has(payload.celsius)" }], "payload"],
      [minutes, "window"],
    ] as const) {
      await setup.edit(steps, value).retryDeadLetters(1);
      await setup.wait(2);
    }
    assert.deepEqual(setup.results, [[1, 2]]);
  });

  it("keeps nothing of a deleted tenant", async () => {
    await using setup = new WindowedFlow(minutes);
    const { actions, shard, clock } = setup.broker;
    await actions.publish({ tenant: "acme", topic: "t", payload: "1", qos: 1 });
    await setup.send([2]);
    setup.flow.close();
    appendRecord(shard.sessions.local.get("$flow/pumps") ?? assert.fail(), deletedTenantMarker("acme"), clock.now());
    setup.open([], "payload");
    await setup.wait(0);
    await setup.wait(2);
    assert.deepEqual(await lettersOf(setup), ['{"key":"a","window":[2]}']);
  });
});

describe("an edit of a window with length", () => {
  const window = { length: 3, stride: 3 };

  for (const [edited, steps] of [
    ["key", [{ window: { ...window, key: "[topic]" } }]],
    ["value", [{ window: { ...window, value: "payload * 2" } }]],
    ["steps", []],
  ] as const) {
    it(`that changes the ${edited} makes dead letters of the readings that no result has had`, async () => {
      await using setup = new WindowedFlow([{ window }]);
      await setup.send([1, 2, 3, 4, 5]);
      await setup.send([6, 7, 8], "b");
      await setup.send([9], "c");
      for (let starts = 0; starts < 2; starts++) {
        setup.edit(steps, "payload");
        await setup.wait(2);
      }
      assert.deepEqual(await lettersOf(setup), ['{"key":"a","window":[4,5]}', '{"key":"c","window":[9]}']);
    });
  }

  it("that is undone during a backlog neither loses readings nor continues a window with a gap", async () => {
    await using setup = new WindowedFlow([{ window }]);
    await setup.send([1, 2]);
    setup.edit([{ window: { ...window, value: "payload * 1" } }]);
    await setup.send([3]);
    setup.edit([{ window }]);
    await setup.send([4, 5, 6]);
    await setup.wait(2);
    const readings = (await lettersOf(setup)).flatMap((letter) => (JSON.parse(letter) as { window: [] }).window);
    assert.deepEqual([setup.results, readings], [[[4, 5, 6]], [1, 2, 3]]);
  });

  it("gives the dead letter to the tenant of the window", async () => {
    await using setup = new WindowedFlow([{ window }]);
    await setup.broker.actions.publish({ tenant: "acme", topic: "t", payload: "1", qos: 1 });
    await setup.wait(0);
    setup.edit([], "payload");
    await setup.wait(2);
    assert.deepEqual(
      (await setup.flow.deadLetters.list(2)).map(({ tenant }) => tenant),
      ["acme"],
    );
  });
});
