import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { performance } from "node:perf_hooks";
import { it, type TestContext } from "node:test";

import { temporaryFolder } from "../../../../test/kit/mod.ts";
import { beginLoadAttempt } from "./load-attempt.ts";

/** An attempt that is not ended stands for a kill. */
function setUp(t: TestContext) {
  const folder = temporaryFolder("load-attempt");
  const now = { start: 0, mebibytes: 0 };
  t.mock.method(process, "constrainedMemory", () => now.mebibytes * 2 ** 20);
  t.mock.method(process.memoryUsage, "rss", () => 100_000_000);
  t.mock.getter(performance, "timeOrigin", () => now.start);
  const load = (start: number, mebibytes = 256, digest = "first") => {
    Object.assign(now, { start, mebibytes });
    return beginLoadAttempt(join(folder, "model.onnx"), digest, 1000);
  };
  return { folder, load };
}

it("after two kills, only that model is refused, and only at that limit", (t) => {
  const { load } = setUp(t);
  for (const start of [1, 1, 2, 2]) load(start);
  load(3, 256, "second")();
  load(3, 300);
  assert.throws(() => load(4), /too little memory.*limit of 256 MiB/);
});

it("a clean stop clears an earlier kill", (t) => {
  const { folder, load } = setUp(t);
  load(1);
  load(2)();
  assert.deepEqual(readdirSync(folder), []);
});

it("kills with ample memory are not recorded", (t) => {
  const { folder, load } = setUp(t);
  for (const start of [1, 2, 3]) load(start, 512);
  assert.deepEqual(readdirSync(folder), []);
});
