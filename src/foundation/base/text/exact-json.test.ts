import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { ExactNumber, parseJson, stringifyJson } from "./exact-json.ts";

describe("exact JSON", () => {
  it("reads a number as a double if no digit is lost", () => {
    const text = "[9007199254740991,0.30000000000000004,1e+300,21.0]";
    assert.deepEqual(parseJson(text), JSON.parse(text));
  });

  it("keeps the digits of all other numbers", () => {
    for (const text of ["9007199254740992", "-9007199254740993", "0.10000000000000001", "1e400", "-1.5E-400"]) {
      assert.deepEqual(parseJson(text), new ExactNumber(text));
    }
  });

  it("does not take digits in strings and keys for numbers", () => {
    const text = String.raw`{"a\\":"\":1e400,","1e400":"12345678901234567890","__proto__":[1e400]}`;
    assert.equal(stringifyJson(parseJson(text)), text);
  });

  it("rejects invalid JSON with a long number", () => {
    assert.throws(() => parseJson("{12345678901234567890:1}"), SyntaxError);
  });

  it("writes a bigint as a number", () => {
    assert.equal(stringifyJson({ a: [2n ** 64n] }), '{"a":[18446744073709551616]}');
  });
});
