import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { completeSettings, targetProblem } from "../../processing/flow/sinks/mod.ts";

describe("the target of a SQL flow", () => {
  const values = { a: "payload.a" };
  for (const [given, message] of [
    [{}, /values: required/],
    [{ values, max_columns: 5 }, /max_columns: requires `create: true`/],
    [{ values, unknown_fields: "ignore" }, /unknown_fields: requires `all_fields`/],
    [{ values, expand_lists: true }, /expand_lists: requires `all_fields`/],
    [{ values, type_conflicts: "split" }, /type_conflicts: requires `all_fields`/],
    [{ values, upsert: ["b"] }, /upsert: expected columns of `values`/],
    [{ values, upsert: ["a", "A"] }, /listed twice/],
    [{ values, newest_by: "a" }, /newest_by: requires `upsert`/],
    [{ values, upsert: ["a"], newest_by: "A" }, /newest_by: cannot be a column of `upsert`/],
    [{ values, upsert: ["a"], newest_by: "b" }, /newest_by: expected a column of `values`/],
    [{ values: { all_fields: "1" }, all_fields: "payload" }, /cannot be combined/],
  ] as const) {
    it(`rejects ${JSON.stringify(given)}`, () => {
      const { target } = completeSettings("postgresql", { connection: {}, target: { table: "t", ...given } });
      assert.match(targetProblem("postgresql", target) ?? "", message);
    });
  }
});
