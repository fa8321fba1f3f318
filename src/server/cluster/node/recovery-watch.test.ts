import assert from "node:assert/strict";
import { test } from "node:test";
import { supersedes } from "./recovery-watch.ts";

function recovered(log: string, replaces: readonly string[], time: number): Parameters<typeof supersedes>[0] {
  return { log, recovery: { replaces, time, node: "a", lost: [] } };
}

for (const [name, newer, older] of [
  ["a recovery wins against the original cluster", recovered("2", ["1"], 5), { log: "1" }],
  ["the higher number wins, whatever the clocks say", recovered("3", ["1", "2"], 1), recovered("4", ["1"], 9)],
  ["the later of two recoveries with the same number wins", recovered("2", ["1"], 6), recovered("3", ["1"], 5)],
  ["a recovery without etcd's data wins against its source", recovered("4", ["3"], 1), recovered("3", ["1", "2"], 5)],
] as const) {
  test(name, () => assert.deepEqual([supersedes(newer, older), supersedes(older, newer)], [true, false]));
}

test("a recovery stops neither its own cluster nor an unrelated cluster at a lost address", () => {
  const own = recovered("3", ["1", "2"], 5);
  for (const other of [own, { log: "7" }, recovered("8", ["7"], 1)]) assert.equal(supersedes(own, other), false);
});
