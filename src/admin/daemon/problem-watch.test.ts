import assert from "node:assert/strict";
import { it } from "node:test";
import { ManualClock } from "../../foundation/base/mod.ts";
import { createConfig } from "../../foundation/config/mod.ts";
import { ProblemWatch } from "./problem-watch.ts";

it("the search for problems has its own timer only if $SYS is off or infrequent", () => {
  const counts = [10, 0, 3600].map((sys_interval_seconds) => {
    const clock = new ManualClock();
    let samples = 0;
    new ProblemWatch(clock).start(async () => samples++, createConfig({ sys_interval_seconds }));
    clock.advance(60_000);
    return samples;
  });
  assert.deepEqual(counts, [0, 6, 6]);
});
