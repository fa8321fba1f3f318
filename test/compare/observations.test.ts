import assert from "node:assert/strict";
import { it } from "node:test";
import { covers, type Observation, worseObservations } from "./observations.ts";

function isWorse(here: Observation | null, there: Observation): boolean {
  return worseObservations(new Map(here === null ? [] : [["x", here]]), new Map([["x", there]])).length > 0;
}

it("one more missing message is worse, and one fewer is not", () => {
  const verdicts = [4, 5, 6].map((value) => isWorse({ kind: "count", value }, { kind: "count", value: 5 }));
  assert.deepEqual(verdicts, [false, false, true]);
});

it("only a far longer delay is worse", () => {
  const verdicts = [5, 30].map((value) => isWorse({ kind: "seconds", value }, { kind: "seconds", value: 1 }));
  assert.deepEqual(verdicts, [false, true]);
});

it("an exit code may not change in either direction", () => {
  const verdicts = ["0", "1", "2"].map((value) => isWorse({ kind: "fact", value }, { kind: "fact", value: "1" }));
  assert.deepEqual(verdicts, [true, false, true]);
});

it("a response may gain fields, but not lose them", () => {
  assert.equal(isWorse({ kind: "fields", value: ["a", "b"] }, { kind: "fields", value: ["a"] }), false);
  assert.equal(isWorse({ kind: "fields", value: ["b"] }, { kind: "fields", value: ["a"] }), true);
});

it("a count that the candidate lacks is worse", () => {
  assert.equal(isWorse(null, { kind: "count", value: 0 }), true);
});

it("an intended difference covers only its own case, up to its limit", () => {
  const intended = { scenario: /^s$/, reference: /^r$/, observation: /^o$/, here: 1, gain: "" };
  const difference = { scenario: "s", reference: "r", observation: "o", here: 1, there: 0 };
  assert.equal(covers(intended, difference), true);
  for (const change of [
    { here: 2 },
    { here: "not observed" },
    { scenario: "x" },
    { reference: "x" },
    { observation: "x" },
  ])
    assert.equal(covers(intended, { ...difference, ...change }), false);
});
