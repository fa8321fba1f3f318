import assert from "node:assert/strict";
import { it } from "node:test";

import { FlowSteps } from "./flow-steps.ts";
import { publicationOf } from "./flow-trial.ts";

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
