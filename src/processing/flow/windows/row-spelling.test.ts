// Which rows prove, by their columns alone, that two results have the same key if they have the same row.
import assert from "node:assert/strict";
import { it } from "node:test";

import { isSpelledAlike, ownerOf, spellingOf } from "./row-spelling.ts";

/** The key, the values of the row key, and the tenant. A key that is a string is the topic too. */
type Result = readonly [key: unknown, texts: readonly string[], tenant?: string];

function spelled([key, texts, tenant]: Result): string {
  const topic = typeof key === "string" ? key : "topic";
  return spellingOf(ownerOf(tenant, JSON.stringify(key)), { tenant, topic }, texts);
}

const cases: readonly (readonly [name: string, one: Result, other: Result, isAlike: boolean])[] = [
  ["a column with the key", ["a/1", ["a/1"]], ["b/2", ["b/2"]], true],
  ["a list in a column", [[1, 2], ["[1,2]"]], [[3], ["[3]"]], true],
  ["a key that equals another column by chance", [7, ["7", "7"]], [8, ["7", "8"]], true],
  ["keys in different columns", [7, ["7", "8"]], [8, ["7", "8"]], false],
  ["keys in no column", [7, ["a"]], [8, ["a"]], false],
  ["the variable level of a topic", ["m/1/power", ["1"]], ["m/2/power", ["2"]], true],
  ["two variable levels", ["north/1", ["1", "north"]], ["south/2", ["2", "south"]], true],
  ["one of two variable levels", ["north/1", ["1"]], ["south/1", ["1"]], false],
  ["levels in different columns", ["a/b", ["a", "b"]], ["b/a", ["a", "b"]], false],
  ["a level in different places", ["m/1", ["1"]], ["1/m", ["1"]], false],
  ["the key and the tenant", ["a", ["a", "north"], "north"], ["b", ["b", "south"], "south"], true],
  ["the key, and a tenant or null", ["a", ["a", "north"], "north"], ["b", ["b", "null"]], true],
  ["the key without its tenant", ["a", ["a"], "north"], ["a", ["a"], "south"], false],
  ["the key of a tenant and of none", ["a", ["a"], "north"], ["a", ["a"]], false],
];

for (const [name, one, other, isAlike] of cases) {
  it(`rows with ${name} ${isAlike ? "determine" : "do not determine"} their key`, () => {
    const [first, second] = [spelled(one), spelled(other)];
    assert.deepEqual([isSpelledAlike(first, second), isSpelledAlike(second, first)], [isAlike, isAlike]);
  });
}
