import assert from "node:assert/strict";
import { test } from "node:test";
import { noRuleCounts } from "../../mqtt/hooks/mod.ts";
import { countersOf, emptyStats, sumStats } from "./sum-stats.ts";

test("of a shard that is gone the counters stay, and what went up and down is gone with it", () => {
  const reading = emptyStats();
  const statistics = { ...reading.statistics, messagesPublished: 3, willBytes: 311, queuedBytes: 5, clients: 2 };
  const left = countersOf({ ...reading, statistics });
  assert.deepEqual(left.statistics, { ...reading.statistics, messagesPublished: 3 });
});

test("a rule that exists on only one shard keeps its counts in the sum", () => {
  const without = emptyStats();
  const rules = { added: { ...noRuleCounts(), passed: 3 } };
  const withRule = { ...without, hooks: { ...without.hooks, rules } };
  assert.deepEqual(sumStats([withRule, without]).hooks.rules, rules);
  assert.deepEqual(sumStats([without, withRule]).hooks.rules, rules);
});
