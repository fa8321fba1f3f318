import assert from "node:assert/strict";
import { it } from "node:test";

import { StepCounter } from "../../../../test/kit/count-work.ts";
import { FlowSteps } from "../steps/flow-steps.ts";
import { publicationOf } from "../steps/flow-trial.ts";

it("by default, windows take only a small share of a container's memory", async (t) => {
  t.mock.method(process, "constrainedMemory", () => 64_000_000);
  const steps = new FlowSteps([{ window: { length: 10, value: "text" } }], {});
  const reading = {
    payload: Buffer.alloc(5000, "x"),
    qos: 0,
    retain: false,
    properties: {},
    clientId: "",
    at: 0,
  } as const;
  await steps.run(
    Array.from({ length: 1000 }, (_, number) => ({
      number,
      publication: publicationOf({ ...reading, topic: `pumps/${number}` }),
    })),
  );
  const stored = steps.takeWindowChanges()?.appended.join("").length ?? 0;
  assert.ok(stored > 500_000 && stored < 2_000_000, `${stored} bytes`);
});

it("the windows of version 0.6.0 continue, with their ids", async () => {
  const steps = new FlowSteps(
    [{ window: { length: 3, id: "payload[0]", value: "payload[1]", max_resent_readings: 32 } }],
    { all: "window" },
  );
  steps.restoreWindows([
    String.raw`[["set","fUT5oiVa","\"a\"",0,1,["10"],["1"]]]`,
    String.raw`[["add","fUT5oiVa","\"a\"",0,2,["20"],["2"]]]`,
  ]);
  const reading = { topic: "a", qos: 0, retain: false, properties: {}, clientId: "", at: 0 } as const;
  const { rows } = await steps.run(
    ["[2,20]", "[1,30]"].map((text, number) => ({
      number,
      publication: publicationOf({ ...reading, payload: Buffer.from(text) }),
    })),
  );
  assert.deepEqual(
    Array.from(rows.keys(), ({ values }) => values["all"]),
    [[10, 20, 30]],
  );
});

it("a reading does not search the closed windows of its key", async () => {
  const steps = new FlowSteps([{ time: { from: "payload", unit: "s" } }, { window: { seconds: 1 } }], {});
  const reading = { topic: "a", qos: 0, retain: false, properties: {}, clientId: "" } as const;
  const send = async (from: number, to: number): Promise<void> => {
    for (let number = from; number < to; number++) {
      const publication = publicationOf({ ...reading, payload: Buffer.from(`${number}`), at: 1000 * number });
      await steps.run([{ number, publication }]);
      steps.takeWindowChanges();
    }
  };
  await send(0, 1000);
  using counter = new StepCounter([
    [Array.prototype, ["filter"], (array) => (array as unknown[]).length],
    [Array.prototype, ["includes"], 1],
  ]);
  const perReading = (await counter.during(() => send(1000, 1100))) / 100;
  assert.ok(perReading < 100, `${perReading} steps for 900 closed windows`);
});
