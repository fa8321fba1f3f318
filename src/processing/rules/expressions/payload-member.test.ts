import assert from "node:assert/strict";
import { test } from "node:test";

import fc from "fast-check";

import { parseJson } from "../../../foundation/base/mod.ts";
import { PayloadMember } from "./payload-member.ts";

const seed = 20_261_221;

const members = [["a"], ["b"], ["a", "b"], ["b", "a", "a"]].map((keys) => new PayloadMember(keys));

const space = fc.constantFrom("", "", "", " ", "\n", "\t \r");
const number = fc.oneof(
  fc.integer(),
  fc.double({ noNaN: true, noDefaultInfinity: true }),
  fc.double({ min: -1000, max: 1000, noNaN: true }).map((value) => value.toFixed(3)),
  fc.constantFrom("-0", "0.1", "1e3", "123456789012345.6", "1234567890123456789", "01", "-", "1.", "+1", ".5"),
);
const text = fc.oneof(
  fc.constantFrom('"C"', '""', '"a b,}"', String.raw`"a\"b"`, String.raw`"\u0061"`, '"°C"', '"\u0001"', '"a'),
  fc.string({ maxLength: 5 }).map((value) => JSON.stringify(value)),
);
const key = fc.oneof(
  { weight: 9, arbitrary: fc.constantFrom('"a"', '"b"') },
  { weight: 1, arbitrary: fc.constantFrom('"c"', '""', String.raw`"\u0061"`, '"constructor"', '"__proto__"', "a") },
);

/** JSON as a text, now and then with a mistake in it. */
const { json } = fc.letrec<{ json: string }>((tie) => {
  const spaced = fc.tuple(space, tie("json"), space).map((parts) => parts.join(""));
  const member = fc.tuple(space, key, space, spaced).map(([before, name, after, value]) => {
    return `${before}${name}${after}:${value}`;
  });
  return {
    json: fc.oneof(
      { depthSize: "medium", withCrossShrink: true },
      fc.oneof(number.map(String), text, fc.constantFrom("true", "false", "null", "nul", "tru")),
      fc.array(member, { maxLength: 4 }).map((all) => `{${all.join(",")}}`),
      fc.array(spaced, { maxLength: 3 }).map((all) => `[${all.join(",")}]`),
    ),
  };
});
const object = fc
  .array(fc.tuple(key, json), { minLength: 1, maxLength: 4 })
  .map((all) => `{${all.map((parts) => parts.join(":")).join(",")}}`);
const broken = fc.tuple(object, fc.nat(60), fc.constantFrom("", ",", "}", "]", '"', ":", "0", "\0")).map(
  // A byte is missing, or another one has taken its place.
  ([whole, at, other]) => whole.slice(0, at) + other + whole.slice(at + 1),
);

function parsed(payload: string): unknown {
  try {
    return parseJson(payload);
  } catch {
    return undefined;
  }
}

test("what is found in the bytes of a payload is what parseJson finds", () => {
  let found = 0;
  const compare = (payload: string): void => {
    // As in the memory of a packet, where others follow.
    const memory = Buffer.from(`"}${payload}}]1"`);
    for (const member of members) {
      const value = member.find(memory, 2, memory.length - 4);
      if (value === undefined) continue;
      found++;
      assert.deepEqual(value, member.valueIn(parsed(payload)), `${JSON.stringify(value)} in ${payload}`);
    }
  };
  fc.assert(fc.property(fc.oneof(object, object, broken), compare), { seed, numRuns: 5000 });
  assert.ok(found > 300, `${found} were found`);
});

for (const [payload, value] of [
  ['{"machine":"press","a":21.5,"humidity":40,"ok":true}', 21.5],
  [' { "list" : [ 1 , { "a" : 2 } , [ ] , { } ] , "a" : -3 } ', -3],
  ['{"a":"hot, {very}","b":null}', "hot, {very}"],
  ['{"a":{"a":1},"a":false}', false],
] as const) {
  test(`a plain value is found without reading the payload: ${payload}`, () => {
    const bytes = Buffer.from(payload);
    assert.equal(members[0]?.find(bytes, 0, bytes.length), value);
  });
}

test("a payload that is nested very deeply is left to JSON.parse", () => {
  const payload = `{"a":1,"b":${"[".repeat(2000)}${"]".repeat(2000)}}`;
  assert.equal(members[0]?.find(Buffer.from(payload), 0, payload.length), undefined);
});
