import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ExactNumber } from "../../foundation/base/mod.ts";
import { flattenFields, type FlattenOptions } from "./flatten-fields.ts";

function fieldsOf(value: unknown, options?: FlattenOptions): unknown {
  const flat = flattenFields(value, options);
  return flat.ok ? [...flat.fields] : flat.reason;
}

describe("flattenFields", () => {
  it("joins nested keys with an underscore", () => {
    assert.deepEqual(fieldsOf({ color: { x: 1, hsv: new Map([[7n, 2]]) } }), [
      ["color_x", 1],
      ["color_hsv_7", 2],
    ]);
  });

  it("keeps every value that is not a map with keys", () => {
    const values = { a: [{ b: 1 }], c: {}, d: null, e: new ExactNumber("1e400"), f: Buffer.of(1), g: new Date(0) };
    assert.deepEqual(fieldsOf(values), Object.entries(values));
  });

  it("expands lists by position, at any depth", () => {
    assert.deepEqual(fieldsOf({ a: [1, null, [2], { b: [3] }], none: [] }, { expand_lists: true }), [
      ["a_0", 1],
      ["a_1", null],
      ["a_2_0", 2],
      ["a_3_b_0", 3],
    ]);
  });

  it("does not expand a list of more than 1000 elements", () => {
    const samples = Array.from({ length: 1001 }, () => 0);
    assert.match(String(fieldsOf({ samples }, { expand_lists: true })), /more than 1000 elements: "samples"/);
  });

  it("treats __proto__ as an ordinary key", () => {
    assert.deepEqual(fieldsOf(JSON.parse('{"__proto__":1}')), [["__proto__", 1]]);
  });

  it("reports a collision, and names the key only in the reason", () => {
    const summary = "all_fields: two keys have the same name after flattening";
    assert.deepEqual(flattenFields({ a_b: 1, a: { b: 2 } }), { ok: false, reason: `${summary}: "a_b"`, summary });
  });

  it("rejects a value that is not a map", () => {
    for (const value of [null, 21, "ON", [1]]) assert.match(String(fieldsOf(value)), /expected a map/);
  });

  it("rejects unbounded nesting", () => {
    const deep: unknown = JSON.parse(`${'{"":'.repeat(2000)}1${"}".repeat(2000)}`);
    assert.match(String(fieldsOf(deep)), /longer than 1024/);
  });
});
