import assert from "node:assert/strict";
import { test } from "node:test";
import { type HistoryOptions, runHistory } from "./cluster/history.ts";
import { isWillLate } from "./cluster/status-devices.ts";

async function record(options: HistoryOptions) {
  const lines: string[] = [];
  return { count: await runHistory({ ...options, onLine: (line) => void lines.push(line) }), lines };
}

// The same in every run. `node test/sim/cluster/main.ts` tries as many as one likes.
const seed = 20_260_104;

test(`a simulated cluster keeps its promises while links, log and nodes fail (seeds from ${seed})`, async () => {
  for (let history = 0; history < 3; history++) assert.ok((await runHistory({ seed: seed + history })) > 0);
});

test(`the same if nodes reach each other and not the log (seed ${seed})`, async () => {
  assert.ok((await runHistory({ seed, faults: ["no-log"] })) > 0);
});

test(`the same if a node dies before the last one is replaced (seed ${seed})`, async () => {
  assert.ok((await runHistory({ seed, faults: ["apart-then-power", "kill"], deathsOverlap: true })) > 0);
});

test(`a simulated cluster with several shards per node loses no message (seeds from ${seed})`, async () => {
  assert.ok((await runHistory({ seed, shards: [2, 2, 2] })) > 0);
  assert.ok((await runHistory({ seed: seed + 1, shards: [3, 1, 2] })) > 0);
});

test("a shard that stops for a failback takes further messages of a waiting publisher (seed 781638554)", async () => {
  assert.ok((await runHistory({ seed: 781_638_554, shards: [2, 1, 2] })) > 0);
});

test(`no message is lost if one or both nodes of a handoff crash (seeds from ${seed})`, async () => {
  for (let history = 0; history < 2; history++) {
    assert.ok((await runHistory({ seed: seed + history, faults: ["handoff-crash"], deathsOverlap: true })) > 0);
  }
});

test(`a paused node does not affect the clients of other nodes (seed ${seed})`, async () => {
  const { lines } = await record({ seed, faults: ["pause"] });
  assert.ok(lines.some((line) => /probe-\d+-mover .* gets connack present/.test(line)));
});

for (const [fault, event] of [
  ["long-down", /copying a snapshot/],
  ["interrupted-copy", /killed during a snapshot copy/],
  ["apart-until-eviction", /has subscribed during an eviction/],
  ["drain", /has drained \d+ clients/],
  ["mixed-versions", /raised the versions/],
  ["full-etcd", /disarmed its NOSPACE alarm/],
  ["full-etcd-then-power", /disarmed its NOSPACE alarm/],
] as const) {
  test(`a simulated cluster recovers from the fault ${fault} without losing a message (seed ${seed})`, async () => {
    const { count, lines } = await record({ seed, faults: [fault] });
    assert.ok(count > 0);
    assert.ok(lines.some((line) => event.test(line)));
  });
}

test(`a seed gives the same history again (seed ${seed})`, async () => {
  const options: HistoryOptions = { seed, faults: ["flaky-log", "broken-link", "kill"] };
  // At the same time, so that each also has the other's work between its events.
  const [one, other] = await Promise.all([record(options), record(options)]);
  assert.ok(one.lines.length > 1000);
  assert.deepEqual(one, other);
});

test("a failback that waits for a full log does not keep other nodes from joining (seed 880049)", async () => {
  assert.ok((await runHistory({ seed: 880_049, deathsOverlap: true })) > 0);
});

test("a node without a quorum does not confirm a session whose start is not committed (seed 910120)", async () => {
  assert.ok((await runHistory({ seed: 910_120, deathsOverlap: true })) > 0);
});

test("a joining node whose watch is silent does not keep etcd full (seed 950402)", async () => {
  assert.ok((await runHistory({ seed: 950_402 })) > 0);
});

test("only a will that an evicted node sends may follow the status of a later connection", () => {
  const online = { publisher: "online", isFromEvictedNode: false };
  const will = { publisher: "offline", isFromEvictedNode: false };
  const evictedWill = { ...will, isFromEvictedNode: true };
  assert.equal(isWillLate([will, online]), false);
  assert.equal(isWillLate([online, evictedWill]), false);
  assert.equal(isWillLate([online, will]), true);
  assert.equal(isWillLate([online, evictedWill, will]), true);
  assert.equal(isWillLate([evictedWill, online, will]), true);
  assert.equal(isWillLate([{ ...online, isFromEvictedNode: true }, will]), true);
});
