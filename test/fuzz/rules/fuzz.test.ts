import assert from "node:assert/strict";
import { test } from "node:test";
import { run as anyAnswer } from "./any-answer.ts";
import { run as anyModule } from "./any-module.ts";

// Short runs with a fixed seed beside each build; long runs with other seeds are started with `npm run fuzz`.
const seed = 20_260_301;

test("whatever a module does, it ends, and does the same as without a meter", () => {
  assert.equal(anyModule({ seed, runs: 200 }), 200);
});

test("any result of a guest is read within its limits, or rejected", () => {
  assert.equal(anyAnswer({ seed, runs: 3000 }), 3000);
});
