import assert from "node:assert/strict";
import { test } from "node:test";
import { digitsInUse, numberedNames } from "./numbered-names.ts";

test("a fleet keeps its padding however far it grows", () => {
  assert.equal(digitsInUse("m-", 1200, numberedNames("m-", 999, 3)), 3);
  assert.equal(digitsInUse("m-", 20_000, numberedNames("m-", 1200, 3)), 3);
  assert.equal(digitsInUse("m-", 500, numberedNames("m-", 1000, 4)), 4);
});

test("unrelated users do not change the padding", () => {
  assert.equal(digitsInUse("m-", 1200, ["m-test", "m-837492", "x-1"]), 4);
  assert.equal(digitsInUse("m-", 1200, ["m-7", ...numberedNames("m-", 100, 3)]), 3);
});
