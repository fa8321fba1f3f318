import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";

import { Expressions } from "./expressions.ts";
import { MessageNames } from "./message-names.ts";

const seed = 20_261_220;
const expressions = new Expressions();

function namesOf(payload: string): MessageNames {
  const bytes = Buffer.from(payload);
  const content = { payload: bytes, payloadMemory: bytes, payloadBytes: bytes.length };
  const head = { topic: "a/b", ...content, qos: 1, retain: false } as const;
  return new MessageNames({ ...head, properties: {}, publisherId: "c" }, { at: 0, userName: "u" });
}

function outcomeOf(text: string, payload: string): unknown {
  try {
    return expressions.compile(text).evaluate(namesOf(payload));
  } catch (error) {
    return error instanceof Error ? error.message.split("\n")[0] : error;
  }
}

const key = fc.constantFrom("a", "b", "a", "b", "constructor", "toString");
const value = fc.oneof(
  fc.tuple(key, key).map(([outer, inner]) => `payload.${outer}.${inner}`),
  key.map((name) => `payload.${name}`),
  fc.constantFrom("topic", "text", "clientId", "userName", "payload"),
);
const constant = fc.constantFrom("0", "1", "-1", "1.5", "1.0", "'a/b'", "'1'", "9007199254740993", "true");
const operator = fc.constantFrom("==", "!=", "<", "<=", ">", ">=");
const { condition } = fc.letrec<{ condition: string }>((tie) => ({
  condition: fc.oneof(
    { depthSize: "small", withCrossShrink: true },
    fc.tuple(value, operator, constant).map((parts) => parts.join(" ")),
    value,
    fc.tuple(tie("condition"), fc.constantFrom("&&", "||"), tie("condition")).map((parts) => `(${parts.join(" ")})`),
    tie("condition").map((inner) => `!(${inner})`),
  ),
}));
const scalar = fc.oneof(fc.constantFrom(0, 1, -1, 1.5, "a/b", "1", true, false, null), fc.constant([1]));
const number = fc.constantFrom(0, 1, 1.5, -1);
const reading = fc.record({ a: fc.oneof(number, fc.record({ a: number, b: scalar })), b: number });
const payloads = fc.oneof(
  { weight: 9, arbitrary: fc.oneof(reading, fc.dictionary(key, scalar)).map((map) => JSON.stringify(map)) },
  { weight: 1, arbitrary: fc.constantFrom("", "1", "null", "[]", "no JSON", '{"a":1e999}', '{"__proto__":{"a":1}}') },
);

test("a shortcut gives what the whole language gives, errors included", () => {
  const counts = { values: 0, errors: 0 };
  const compare = (text: string, payload: string): void => {
    // A choice is none of the expressions that have a shortcut.
    const expected = outcomeOf(`true ? (${text}) : (${text})`, payload);
    const found = outcomeOf(text, payload);
    // What is wrong with the expression itself is told with its own text.
    if (typeof found === "string" && found.includes("column")) return;
    counts[typeof found === "boolean" ? "values" : "errors"]++;
    assert.deepEqual(found, expected, `${text} with ${payload}`);
  };
  fc.assert(fc.property(condition, payloads, compare), { seed, numRuns: 3000 });
  assert.ok(counts.values > 200 && counts.errors > 200, JSON.stringify(counts));
});
