import assert from "node:assert/strict";
import { test } from "node:test";
import { HashedNumbers } from "./hashed-numbers.ts";
import { hashOf } from "./linked-table.ts";
import { assertBrief, observeReads } from "../../../../test/kit/count-work.ts";

test("numbers are found by the text that they were added with, in their order", () => {
  const numbers = new HashedNumbers();
  const counts = Array.from({ length: 10_000 }, (_, index) => numbers.add(`user${index % 5000}`, index));
  assert.deepEqual([counts[0], counts[5000]], [0, 1]);
  for (const user of [0, 7, 4999]) assert.deepEqual(numbers.of(`user${user}`), [user, user + 5000]);
  assert.deepEqual(numbers.of("nobody"), []);
});

test("a number that was taken is gone, also after others have come", () => {
  const numbers = new HashedNumbers();
  for (const number of [1, 2, 3]) numbers.add("a", number);
  assert.equal(
    numbers.take("a", (number) => number < 3),
    2,
  );
  for (let index = 0; index < 1000; index++) numbers.add(`other${index}`, index);
  assert.deepEqual(numbers.of("a"), [1, 3]);
  assert.equal(
    numbers.take("a", (number) => number === 2),
    null,
  );
});

test("texts with the same hash get each other's numbers", () => {
  const texts = ["text1462789", "text1679192"];
  const [one, other] = texts.map(hashOf);
  assert.equal(one, other);
  const numbers = new HashedNumbers();
  for (const [index, text] of texts.entries()) numbers.add(text, index);
  for (const text of texts) assert.deepEqual(numbers.of(text), [0, 1]);
});

test("no number takes long to add, however many there are", () => {
  let reads = 0;
  using _ = observeReads(() => reads++);
  const numbers = new HashedNumbers();
  for (let index = 0; index < 20_000; index++) {
    reads = 0;
    assertBrief(() => numbers.add(`user${index}`, index));
    // Without any read, the entries would be objects, which cause long garbage collections.
    assert.ok(reads > 0 && reads < 200, `number ${index} took ${reads} reads`);
  }
});
