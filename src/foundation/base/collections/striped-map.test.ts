import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { StripedMap } from "./striped-map.ts";

interface Entry {
  readonly key: string;
  readonly value: number;
}

function filled(size: number): StripedMap<Entry> {
  const map = new StripedMap<Entry>(({ key }) => key);
  for (let index = 0; index < size; index++) map.add({ key: `key ${index}`, value: index });
  return map;
}

type Step = { readonly kind: "set" | "delete"; readonly key: number };

// Around the size at which it becomes many Maps.
const sizes = fc.constantFrom(0, 3, 4090, 4095, 4096, 4097, 6000);
const step: fc.Arbitrary<Step> = fc.record({ kind: fc.constantFrom("set", "delete"), key: fc.nat(6100) });
const steps = fc.array(step, { maxLength: 40 });

test("it holds what a Map would hold, whatever its size", () => {
  fc.assert(
    fc.property(sizes, steps, (size, history) => {
      const map = filled(size);
      const model = new Map(Array.from({ length: size }, (_, index) => [`key ${index}`, index]));
      for (const [index, { kind, key }] of history.entries()) {
        const entry = { key: `key ${key}`, value: index };
        if (kind === "delete") assert.equal(map.delete(entry), model.delete(entry.key));
        else map.add(entry);
        if (kind === "set") model.set(entry.key, index);
        assert.equal(map.get(entry.key)?.value, model.get(entry.key));
        assert.equal(map.size, model.size);
        assert.equal(map.isEmpty, model.size === 0);
      }
      const entries = Array.from(map.values(), (entry) => [entry.key, entry.value] as const);
      assert.equal(entries.length, model.size);
      assert.deepEqual(new Map(entries), model);
    }),
    { seed: 1, numRuns: 100 },
  );
});

test("a walk meets once what stays, though entries come and go meanwhile", () => {
  fc.assert(
    fc.property(sizes, fc.array(steps, { maxLength: 30 }), (size, rounds) => {
      const map = filled(size);
      const staying = new Set(Array.from({ length: size }, (_, index) => `key ${index}`));
      const met = new Map<string, number>();
      let round = 0;
      for (const { key } of map.values()) {
        met.set(key, (met.get(key) ?? 0) + 1);
        for (const change of rounds[round++] ?? []) {
          const entry = { key: `key ${change.key}`, value: -1 };
          if (change.kind === "delete") staying.delete(entry.key);
          if (change.kind === "delete") map.delete(entry);
          else map.add(entry);
        }
      }
      for (const key of staying) assert.equal(met.get(key), 1, key);
    }),
    { seed: 1, numRuns: 100 },
  );
});

test("it is empty when everything was deleted, also after it was large", () => {
  const map = filled(10_000);
  for (let index = 0; index < 10_000; index++) {
    assert.equal(map.isEmpty, false);
    map.delete({ key: `key ${index}`, value: 0 });
  }
  assert.equal(map.isEmpty, true);
  assert.equal(map.size, 0);
});

test("a walk from page to page meets once what stays, though entries come and go and the table splits meanwhile", () => {
  fc.assert(
    fc.property(sizes, fc.integer({ min: 50, max: 900 }), fc.array(steps, { maxLength: 12 }), (size, limit, rounds) => {
      const map = filled(size);
      const staying = new Set(Array.from({ length: size }, (_, index) => `key ${index}`));
      const met = new Map<string, number>();
      let key: string | null = null;
      let round = 0;
      do {
        const page = map.after(key, limit, ({ value }) => value % 7 !== 3);
        assert.ok(page.entries.length <= limit);
        for (const entry of page.entries) met.set(entry.key, (met.get(entry.key) ?? 0) + 1);
        for (const { kind, key: number } of rounds[round++] ?? []) {
          const entry = { key: `key ${number}`, value: -1 };
          staying.delete(entry.key);
          if (kind === "delete") map.delete(entry);
          else map.add(entry);
        }
        key = page.next;
      } while (key !== null);
      for (const each of staying) assert.equal(met.get(each) ?? 0, Number(each.slice(4)) % 7 === 3 ? 0 : 1, each);
    }),
    { seed: 1, numRuns: 20 },
  );
});

/** The stripe in which the table has a key. */
function stripeOf(key: string): number {
  let hash = 0x811c9dc5;
  for (let at = 0; at < key.length; at++) hash = Math.imul(hash ^ key.charCodeAt(at), 0x01000193);
  return (hash ^ (hash >>> 16)) & 1023;
}

test("a walk from page to page comes to its end even if thousands of entries are in one stripe", () => {
  const map = new StripedMap<Entry>(({ key }) => key);
  for (let value = 0; map.size < 2100; value++) {
    const key = value.toString(36);
    if (stripeOf(key) === 7) map.add({ key, value });
  }
  const { entries, next } = map.after(null, 4000);
  const keys = entries.map(({ key }) => key);
  assert.equal(keys.length, 2100);
  assert.deepEqual(keys, keys.toSorted(), "they are in several stripes");
  assert.deepEqual(map.after(next, 4000), { entries: [], next: null });
});
