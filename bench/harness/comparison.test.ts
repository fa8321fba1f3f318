import assert from "node:assert/strict";
import { test } from "node:test";
import { compare } from "./comparison.ts";

test("pairs that all differ by the same factor leave no doubt about it", () => {
  const { ratio, low, high } = compare([2, 4, 8], [1, 2, 4]) ?? assert.fail();
  for (const value of [ratio, low, high]) assert.ok(Math.abs(value - 2) < 1e-9, String(value));
});

test("the more the pairs differ, the wider is the interval, and it holds the ratio", () => {
  const calm = compare([1.1, 0.9, 1, 1.05], [1, 1, 1, 1]) ?? assert.fail();
  const noisy = compare([2, 0.5, 1, 1.5], [1, 1, 1, 1]) ?? assert.fail();
  for (const { ratio, low, high } of [calm, noisy]) assert.ok(low < ratio && ratio < high);
  assert.ok(noisy.high / noisy.low > calm.high / calm.low);
});

test("one pair is no comparison", () => {
  assert.equal(compare([1], [1]), null);
});
