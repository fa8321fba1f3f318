import assert from "node:assert/strict";
import { describe, it } from "node:test";
import fc from "fast-check";

import { parseJson } from "../../../foundation/base/mod.ts";
import { Expressions } from "./expressions.ts";
import { MessageNames } from "./message-names.ts";
import { payloadOf } from "./plain-value.ts";
import { setMembers } from "./set-members.ts";

const expressions = new Expressions();

/** The result as a payload. The shortcut that searches the bytes must agree with the full parser. */
function evaluate(expression: string, text: string): unknown {
  const payload = Buffer.from(text);
  const message = { topic: "a", payload, payloadBytes: payload.length, retain: false, properties: {}, publisherId: "" };
  const [parsed, searched] = [{}, { payloadMemory: payload }].map((more) =>
    payloadOf(expressions.compile(expression).evaluate(new MessageNames({ ...message, qos: 0, ...more }, { at: 0 }))),
  );
  assert.equal(searched, parsed);
  return parsed;
}

describe("a number that a double cannot hold", () => {
  const payload = `{"n":1767225600123456789,"next":1767225600123456790,"huge":123456789012345678901234567890,
    "pi":3.14159265358979323846,"tenth":0.10000000000000001,"list":[1,1767225600123456789]}`;
  for (const [expression, result] of [
    ["payload.n", "1767225600123456789"],
    ["{'a': [payload.huge, payload.?pi]}", '{"a":[123456789012345678901234567890,3.14159265358979323846]}'],
    ["'n' + string(payload.n)", "n1767225600123456789"],
    ["payload.n == 1767225600123456789 && payload.n != 1767225600123456790 && payload.n != payload.next", "true"],
    ["payload.n < payload.next && 0 < payload.n && payload.n >= 1.5 && payload.n > 1u && payload.pi > 3", "true"],
    ["payload.tenth == 0.1 && payload.tenth in [0.1] && payload.n != 'a' && payload.n != null", "true"],
    ["payload.n in [1767225600123456789] && 1767225600123456789 in payload.list && payload.n in payload.list", "true"],
    ["payload.next in payload.list", "false"],
    ["payload.list == [1, 1767225600123456789] && payload.list.exists(x, x == payload.n)", "true"],
    ["[payload.n + 1, payload.next - payload.n, payload.n % 10]", "[1767225600123456790,1,9]"],
    [
      "[payload.n * 10, -payload.n, abs(-payload.n)]",
      "[17672256001234567890,-1767225600123456789,1767225600123456789]",
    ],
    ["[payload.n / 1000000000, payload.pi * 2, 1.0 - payload.tenth]", "[1767225600.1234567,6.283185307179586,0.9]"],
    ["[round(payload.pi, 2), floor(payload.pi), ceil(payload.pi), int(payload.pi)]", "[3.14,3,4,3]"],
    ["[round(payload.n), double(payload.n)]", "[1767225600123456789,1767225600123456800]"],
    ["[int(payload.n) / 1000000, string(uint(payload.n))]", '[1767225600123,"1767225600123456789"]'],
    ["type(payload.n) == double && type(payload.list) == list && !has(payload.n.text)", "true"],
    ["bytes(text).json().n", "1767225600123456789"],
    ["(1 + 0.5) * 2", "3"],
  ] as const) {
    it(`works in ${expression}`, () => assert.equal(evaluate(expression, payload), result));
  }
});

describe("random JSON numbers (seed 36)", () => {
  const options = { seed: 36, numRuns: 500 };
  const number = fc.stringMatching(/^-?(0|[1-9]\d{0,12}\d{0,12}\d{0,12})(\.\d{1,12}\d{0,12})?([eE][+-]?\d{1,3})?$/);

  /** The same text for equal values, such as 1.50 and 15e-1. */
  function normalized(text: string): string {
    const [, sign = "", whole = "", fraction = "", exponent = 0] = /^(-?)(\d+)\.?(\d*)(?:e(.+))?$/i.exec(text) ?? [];
    const digits = (whole + fraction).replace(/^0+/, "");
    const magnitude = Number(exponent) + digits.length - fraction.length;
    return digits === "" ? "0" : `${sign}0.${digits.replace(/0+$/, "")}e${magnitude}`;
  }

  it("keep their value in expressions, at any depth", () => {
    const property = fc.property(number, fc.constantFrom("", " ", "\r\n"), (text, space) => {
      const payload = `{"a":${space}${text},"b":[{"c":[${space}${text}]}],"d":"${text}"}`;
      for (const expression of ["payload.a", "payload.b[0].c[0]", "string(payload.a)", "payload.d"]) {
        assert.equal(normalized(String(evaluate(expression, payload))), normalized(text));
      }
      assert.equal(normalized(JSON.stringify(parseJson(space + text))), normalized(text));
    });
    fc.assert(property, options);
  });

  it("keep their text when another key is set", () => {
    const property = fc.property(number, fc.json(), (text, other) => {
      const kept = `"a":${text},"b":[${text},{"old":${other}}]`;
      const payload = `{ "ol\\u0064" : ${other} , ${kept} }\n`;
      const parsed = JSON.parse(payload) as object;
      assert.equal(
        setMembers(payload, parsed, [
          ["old", "1"],
          ["new", "2"],
        ]),
        `{"old":1,${kept},"new":2}`,
      );
      assert.equal(setMembers(payload, parsed, [["new", "2"]]), `{"ol\\u0064":${other},${kept},"new":2}`);
    });
    fc.assert(property, options);
  });
});
