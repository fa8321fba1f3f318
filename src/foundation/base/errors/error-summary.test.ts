import assert from "node:assert/strict";
import { test } from "node:test";
import { errorSummary, errorSummaryWithStack } from "./error-summary.ts";

test("a summary with a stack omits message lines that look like frames", () => {
  const text = errorSummaryWithStack(new RangeError("first\n    at SECRET"));
  assert.match(text, /^RangeError\n {4}at .*error-summary\.test\.ts/);
  assert.doesNotMatch(text, /SECRET/);
});

test("a summary omits thrown values and free-form codes", () => {
  assert.equal(errorSummary("SECRET"), "a thrown string");
  assert.equal(errorSummary(Object.assign(new Error("x"), { code: "SECRET" })), "Error");
});
