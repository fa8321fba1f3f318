import assert from "node:assert/strict";
import { it } from "node:test";
import { SeededRandom } from "../../../foundation/base/mod.ts";
import { DeadlineHeap, type HeapItem } from "./deadline-heap.ts";

it("returns the earliest due item, by order among equals, after items were added, moved and removed (seed 1)", () => {
  const random = new SeededRandom(1);
  const heap = new DeadlineHeap();
  const items = Array.from({ length: 50 }, (_, order) => ({ deadline: Infinity, heapIndex: 0, order }));
  for (let step = 0; step < 2000; step++) {
    heap.set(items[random.below(50)] as HeapItem, random.below(5) === 0 ? Infinity : random.below(100));
    const first = items.reduce((one, other) => (other.deadline < one.deadline ? other : one));
    const now = random.below(50);
    const expected = first.deadline <= now ? first : null;
    assert.equal(heap.takeDue(now), expected);
  }
});
