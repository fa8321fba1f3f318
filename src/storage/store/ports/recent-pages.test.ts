import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import type { ForwardedEntry } from "../writer/read-forwarded.ts";
import { unpackValues } from "../packed-values.ts";
import { RecentPages } from "./recent-pages.ts";

const limits = { entriesMax: 4, bytesMax: 1000 };

function entry(number: number, value: Buffer = Buffer.from(String(number))): ForwardedEntry {
  return { shardIndex: 1, number, value };
}

test("a shard that keeps up gets several batches in one page", () => {
  const pages = new RecentPages(limits);
  for (const number of [1, 3, 4]) pages.add([entry(number)]);
  assert.deepEqual(pages.take(1)?.numbers, [3, 4]);
});

test("the messages of a shard that lags far are not kept in memory", () => {
  const pages = new RecentPages(limits);
  for (let number = 1; number <= 7; number++) pages.add([entry(number, Buffer.alloc(1024 * 1024))]);
  assert.equal(pages.take(1), null);
});

test("a reader that alternates between memory and the database gets every message once, in order", () => {
  const step = fc.oneof(fc.record({ batch: fc.array(fc.nat(2), { minLength: 1, maxLength: 9 }) }), fc.nat(5));
  const check = fc.property(fc.array(step, { maxLength: 60, size: "max" }), (steps) => {
    const pages = new RecentPages(limits);
    // The first message was stored before the shard attached.
    const unread = [1];
    let [last, taken] = [1, 0];
    for (const each of steps) {
      if (typeof each !== "number") {
        const numbers = each.batch.map((gap) => (last += 1 + gap));
        unread.push(...numbers);
        pages.add(numbers.map((number) => entry(number)));
        continue;
      }
      const page = pages.take(taken);
      const expected = unread.splice(0, page?.numbers.length ?? each);
      taken = expected.at(-1) ?? taken;
      if (page === null) continue;
      assert.deepEqual([page.numbers, unpackValues(page.values).map(String)], [expected, expected.map(String)]);
      assert.ok(expected.length <= limits.entriesMax);
    }
  });
  fc.assert(check, { seed: 1, numRuns: 300 });
});
