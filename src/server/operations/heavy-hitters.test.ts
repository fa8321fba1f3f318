import assert from "node:assert/strict";
import { test } from "node:test";
import { SeededRandom } from "../../foundation/base/mod.ts";
import { HeavyHitters } from "./heavy-hitters.ts";

test("the busiest of a hundred thousand names are found, within the error that is promised", () => {
  const random = new SeededRandom(5);
  const found = new HeavyHitters();
  const right = new Map<string, number>();
  let sum = 0;
  for (let index = 0; index < 200_000; index++) {
    // A fifth is of ten names; the others come twice on average.
    const name = random.below(5) === 0 ? `busy ${random.below(10)}` : `quiet ${random.below(80_000)}`;
    found.add(name, 1);
    right.set(name, (right.get(name) ?? 0) + 1);
    sum++;
  }
  const top = found.sums().slice(0, 10);
  assert.deepEqual(
    top.map(({ name }) => name).toSorted(),
    Array.from({ length: 10 }, (_, index) => `busy ${index}`),
  );
  assert.ok(found.error <= sum / 1000, `${found.error} of ${sum}`);
  for (const { name, count } of top) {
    const truth = right.get(name) ?? 0;
    assert.ok(count <= truth && count >= truth - found.error, `${name}: ${count} of ${truth}`);
  }
});
