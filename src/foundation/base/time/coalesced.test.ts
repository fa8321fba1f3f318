import assert from "node:assert/strict";
import { test } from "node:test";
import { coalesced } from "./coalesced.ts";

/** Work whose runs end when the test says so. */
function manualWork() {
  const runs: PromiseWithResolvers<void>[] = [];
  const ask = coalesced(() => {
    const run = Promise.withResolvers<void>();
    runs.push(run);
    return run.promise;
  });
  return { runs, ask };
}

test("calls during a run share one more run after it", async () => {
  const { runs, ask } = manualWork();
  const first = ask();
  await Promise.resolve();
  const later = [ask(), ask(), ask()];
  assert.equal(runs.length, 1);
  runs[0]?.resolve();
  await first;
  await Promise.resolve();
  assert.equal(runs.length, 2);
  runs[1]?.resolve();
  await Promise.all(later);
  assert.equal(runs.length, 2);
});

test("failed work is run again for the next caller", async () => {
  const { runs, ask } = manualWork();
  const first = ask();
  await Promise.resolve();
  runs[0]?.reject(new Error("no"));
  await assert.rejects(first, /no/);
  const second = ask();
  await Promise.resolve();
  runs[1]?.resolve();
  await second;
});
