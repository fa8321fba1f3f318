import assert from "node:assert/strict";
import { test } from "node:test";
import { Judge } from "./judge.ts";

function judged(numbers: readonly number[], { qos = 2, isGroup = false } = {}): Judge {
  const judge = new Judge("one", { isGroup });
  for (const number of numbers) judge.take({ topic: "a", number, qos });
  return judge;
}

test("the history checker finds lost messages", () => {
  assert.deepEqual(judged([0, 1, 2]).missing(new Map([["a", 3]])), []);
  assert.deepEqual(judged([0, 1]).missing(new Map([["a", 4]])), ["one: a 2 3 is missing"]);
  assert.deepEqual(judged([]).missing(new Map([["b", 1]])), ["one: b 0 is missing"]);
  // Nobody was promised that what was not acknowledged stays away.
  assert.deepEqual(judged([0, 1]).missing(new Map([["a", 1]])), []);
});

test("the history checker finds duplicates at QoS 2, and allows them at QoS 1", () => {
  assert.deepEqual(judged([0, 1, 0]).faults, ["one: a 0 came again"]);
  assert.deepEqual(judged([0, 1, 2, 1, 2, 3], { qos: 1 }).faults, []);
  assert.deepEqual(judged([1, 0, 1], { isGroup: true }).faults, ["one: a 1 came again"]);
});

test("the history checker finds reordered messages, except in shared groups", () => {
  const early = judged([0, 2, 1]);
  assert.deepEqual(early.faults, ["one: a 2 came before 1"]);
  assert.deepEqual(early.missing(new Map([["a", 3]])), []);
  assert.deepEqual(judged([0, 2, 1], { isGroup: true }).faults, []);
  assert.equal(judged([0, 2, 1, 1]).count, 3);
});
