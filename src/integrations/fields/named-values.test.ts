import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { replacesKey } from "./named-values.ts";

describe("a named value", () => {
  const cases = [
    ["null", "payload", "id", true],
    ["int(payload.id) + 1", "payload", "id", true],
    ["payload.?id.orValue(0)", "payload", "id", true],
    [`item["a-b"] + item[?'c']`, "item", "a-b", true],
    ["payload.color.x * 2", "payload", "color_x", true],
    ["up.data.id * 2", "up.?data.orValue({})", "id", true],
    ["id", "payload", "id", false],
    ["payload.id", "payload", "Id", false],
    ["payload.id", "item", "id", false],
    ["payload.idle", "payload", "id", false],
    ["payload.inner.id", "payload", "id", false],
    ["item.?payload.id", "payload", "id", false],
    ["payload.size()", "payload", "size", false],
    ["'payload.id'", "payload", "id", false],
    ["has(payload.id)", "payload", "id", false],
    ["payload.id", "size > 9 ? payload : item", "id", false],
  ] as const;
  for (const [expression, allFields, key, expected] of cases) {
    it(`${expression} ${expected ? "replaces" : "keeps"} the key ${key} of ${allFields}`, () => {
      assert.equal(replacesKey(expression, allFields)(key, 1, 2), expected);
    });
  }

  it("replaces a key that has an equal value", () => {
    const replaces = replacesKey("id", "payload");
    assert.ok(replaces("id", 7, 7n) && replaces("id", "a", "a") && replaces("id", null, undefined));
    assert.ok(!replaces("id", "7", 7) && !replaces("id", 2n ** 60n, 2n ** 60n + 1n));
  });
});
