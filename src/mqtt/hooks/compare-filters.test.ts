import assert from "node:assert/strict";
import { test } from "node:test";
import { filterIsWithin, filterReaches } from "./compare-filters.ts";

test("an invalid filter in an allow-list allows nothing", () => {
  assert.equal(filterIsWithin("own/a", "own/#/a"), false);
});

test("an invalid filter in a deny-list denies everything", () => {
  assert.equal(filterReaches("admin/a", "admin#"), true);
});
