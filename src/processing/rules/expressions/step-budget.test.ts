import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { Expressions } from "./expressions.ts";
import { MessageNames } from "./message-names.ts";

const a = Array.from({ length: 8000 }, () => 1);
const b = [...a.map(() => 0), 1];
const map = Object.fromEntries(a.map((_, index) => [`k${index}`, 0]));
const large = { a, b, map, words: a.map(() => ""), long: "a".repeat(50_000), needle: `${"a".repeat(20_000)}b` };
const small = { a: [1], b: [1], map: {}, words: [], long: "a", needle: "b" };

function namesOf(value: object, textBytesMax = 262_144): MessageNames {
  const payload = Buffer.from(JSON.stringify(value));
  const head = { topic: "a", qos: 0, retain: false, properties: {}, publisherId: "c" } as const;
  return new MessageNames({ ...head, payload, payloadBytes: payload.length }, { at: 0, textBytesMax });
}

describe("the step limit of an expression", () => {
  const expressions = new Expressions();
  for (const text of [
    "cel.bind(b, payload.b, payload.a.all(x, x in b))",
    "cel.bind(b, [payload.b], payload.a.all(x, b == b)) || true",
    "payload.a.all(x, payload.map != {})",
    "payload.a.all(x, size(payload.map) > 0)",
    "payload.a.all(x, size(payload.b + [x]) > 0)",
    "payload.a.all(x, payload.long <= payload.long)",
    "payload.a.all(x, !payload.long.matches('b$'))",
    "payload.a.map(x, x / sum(payload.b))",
    "payload.a.map(x, payload)",
    "payload.words.join(payload.long)",
    "payload.long.lastIndexOf(payload.needle)",
  ]) {
    it(`stops ${text}, and evaluates the next message`, () => {
      const { evaluate } = expressions.compile(text);
      assert.throws(() => evaluate(namesOf(large)), /needs more than 5242880 steps/);
      assert.doesNotThrow(() => evaluate(namesOf(small)));
    });
  }

  it("allows a loop over the longest list of a payload", () => {
    const { evaluate } = expressions.compile("payload.all(x, x >= 0 && x < size(payload))");
    assert.equal(evaluate(namesOf(Array.from({ length: 100_000 }, () => 1))), true);
  });

  it("grows with max_text_bytes", () => {
    const { evaluate } = expressions.compile("payload.a.all(x, x in payload.b)");
    const payload = { a: a.slice(0, 700), b };
    assert.throws(() => evaluate(namesOf(payload)), /raise max_text_bytes/);
    assert.equal(evaluate(namesOf(payload, 1_000_000)), true);
  });
});
