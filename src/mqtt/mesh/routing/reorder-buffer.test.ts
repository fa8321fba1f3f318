import assert from "node:assert/strict";
import { test } from "node:test";
import { ReorderBuffer } from "./reorder-buffer.ts";

/** Each name is a publisher's letter, followed by the entry that its message waits for. */
function filled(...names: string[]) {
  const buffer = new ReorderBuffer();
  const released: string[] = [];
  for (const name of names) {
    buffer.add({ after: Number(name[1]), publisherId: name.charAt(0), bytes: 1, run: () => released.push(name) });
  }
  return { buffer, released };
}

test("a message does not wait for the later entry of another publisher", () => {
  const { buffer, released } = filled("a7", "b2", "c5", "b2");
  buffer.deliveredUpTo(6);
  assert.deepEqual([released, buffer.bytes], [["b2", "b2", "c5"], 1]);
});

test("a callback follows the messages that are waiting, and precedes later ones", () => {
  const { buffer, released } = filled("a7", "b2");
  buffer.afterWaiting(() => released.push("callback"));
  buffer.add({ after: 8, publisherId: "a", bytes: 1, run: () => released.push("a8") });
  buffer.giveUp();
  assert.deepEqual(released, ["b2", "a7", "callback", "a8"]);
});

test("a message that would overtake a waiting message of its publisher fails an assertion", () => {
  const { buffer } = filled("a7");
  assert.equal(buffer.mustWait(0, "b"), false);
  assert.throws(() => buffer.mustWait(0, "a"), /nothing overtakes/);
});

test("a release up to a position leaves the later records waiting for their entries", () => {
  const { buffer, released } = filled("a7", "b2");
  buffer.afterWaiting(() => released.push("first callback"));
  const { position } = buffer;
  const add = (name: string): void =>
    buffer.add({ after: 7, publisherId: name, bytes: 1, run: () => released.push(name) });
  add("a");
  buffer.afterWaiting(() => released.push("second callback"));
  buffer.releaseBefore(position);
  assert.deepEqual([released.splice(0), buffer.bytes], [["b2", "a7", "first callback"], 1]);
  assert.equal(buffer.mustWait(2, "b"), true);
  add("c");
  buffer.deliveredUpTo(7);
  assert.deepEqual([released, buffer.isEmpty], [["a", "second callback", "c"], true]);
});
