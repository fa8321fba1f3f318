import assert from "node:assert/strict";
import { test } from "node:test";
import { noRuleCounts } from "../../mqtt/hooks/mod.ts";
import type { ListenerStats } from "../shard/mod.ts";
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

test("a listener and a limit that several shards report appear once, and a flag of one shard counts", () => {
  const idle = emptyStats();
  const certificates = [{ file: "a.pem", daysLeft: 9 }];
  const listener = {
    name: "mqtts",
    pendingHandshakes: 1,
    failedHandshakes: {} as ListenerStats["failedHandshakes"],
    certificates,
  };
  const gauges = { ...idle.gauges, listeners: [listener], refusals: ["memory"] };
  const shards = [false, true, false].map((storeRefuses) => ({ ...idle, gauges: { ...gauges, storeRefuses } }));
  const listeners = [{ ...listener, pendingHandshakes: 3 }];
  assert.deepEqual(sumStats(shards).gauges, { ...gauges, storeRefuses: true, listeners });
});

test("the longest step of a broker is the longest step of any shard", () => {
  const shards = [7, 5].map((longest) => ({ ...emptyStats(), steps: { clients: { longest, long: 1 } } }));
  assert.deepEqual(sumStats(shards).steps, { clients: { longest: 7, long: 2 } });
});
