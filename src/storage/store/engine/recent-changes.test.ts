import assert from "node:assert/strict";
import { test } from "node:test";
import { type Random, SeededRandom } from "../../../foundation/base/mod.ts";
import { queuedKey } from "../events/store-keys.ts";
import { EntryList, keyAt, valueAt, valueLength } from "./entries.ts";
import { noNode, RecentChanges } from "./recent-changes.ts";

type Change = [key: string, value: string | null];

function changesIn(table: RecentChanges): Change[] {
  const changes: Change[] = [];
  for (let node = table.next(noNode); node !== noNode; node = table.next(node)) {
    const at = table.entryOf(node);
    const value = valueLength(table.bytes, at) < 0 ? null : String(valueAt(table.bytes, at));
    changes.push([keyAt(table.bytes, at).toString("hex"), value]);
  }
  return changes;
}

/** Changes runs of consecutive keys, as queues do. Returns the last change of each key, in key order. */
function changeQueues(table: RecentChanges, random: Random): Change[] {
  const model = new Map<string, string | null>();
  for (let run = 0; run < 200; run++) {
    const [session, first, deletes] = [random.below(5), random.below(500), random.below(3) === 0];
    const batch = new EntryList();
    for (let sequence = first; sequence < first + 10; sequence++) {
      const key = queuedKey(session, sequence);
      model.set(key.toString("hex"), deletes ? null : `${run}`);
      if (deletes) batch.delete(key);
      else batch.put(key, Buffer.from(`${run}`));
    }
    table.apply(batch.bytes);
  }
  return [...model].toSorted(([one], [other]) => (one < other ? -1 : 1));
}

test("a table has the last change of each key in key order, also after it is reused (seed 1)", () => {
  const [table, random] = [new RecentChanges(), new SeededRandom(1)];
  for (let use = 0; use < 5; use++) {
    const expected = changeQueues(table, random);
    assert.deepEqual(changesIn(table), expected);
    for (const [key] of expected) assert.ok(table.find(Buffer.from(key, "hex")) >= 0);
    table.clear(Infinity);
  }
});

test("a clone keeps its changes when its table is reused (seed 2)", () => {
  const [table, random] = [new RecentChanges(), new SeededRandom(2)];
  const expected = changeQueues(table, random);
  const clone = table.clone();
  table.clear(Infinity);
  changeQueues(table, random);
  assert.deepEqual(changesIn(clone), expected);
});
