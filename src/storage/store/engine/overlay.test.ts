import assert from "node:assert/strict";
import { test } from "node:test";
import { allKeys, entriesOf, firstKey } from "./database.ts";
import { EntryList } from "./entries.ts";
import { Overlay, pageSnapshot } from "./overlay.ts";
import { RecentChanges } from "./recent-changes.ts";

const keyOf = (number: number): Buffer => Buffer.of(1, number >> 8, number & 255);

/** A checkpoint of 3,000 entries, of which the first ones have been deleted since. */
function afterDeleting(count: number) {
  const [stored, deletions, table] = [new EntryList(), new EntryList(), new RecentChanges()];
  for (let number = 0; number < 3000; number++) stored.put(keyOf(number), Buffer.from("value"));
  for (let number = 0; number < count; number++) deletions.delete(keyOf(number));
  table.apply(deletions.bytes);
  const checkpoint = pageSnapshot({ bytes: stored.bytes, count: stored.count, next: null });
  return { checkpoint, overlay: new Overlay(checkpoint, { tables: [table], generation: 0 }) };
}

test("finding the first key skips deleted entries in a few reads", async (context) => {
  const { checkpoint, overlay } = afterDeleting(2000);
  const read = context.mock.method(checkpoint, "read");
  assert.deepEqual(await firstKey(overlay, allKeys), keyOf(2000));
  assert.equal(read.mock.callCount(), 3);
});

test("a read keeps its byte limit after it has skipped deleted entries", async () => {
  const page = await afterDeleting(1).overlay.read({ ...allKeys, limit: Infinity, bytesMax: 1 });
  assert.deepEqual(entriesOf(page), [[keyOf(1), Buffer.from("value")]]);
  assert.deepEqual(page.next, keyOf(2));
});
