import assert from "node:assert/strict";
import { test } from "node:test";
import { allow } from "./hook-verdict.ts";
import { readVerdict } from "./read-verdict.ts";

test("allow from an authenticate hook is an error", () => {
  assert.throws(() => readVerdict("authenticate", allow), /use true or accept\(\)/);
});
