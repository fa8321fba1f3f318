// Plants a reordering of two jobs just outside the condition of each exception, and expects the model to notice it.
import assert from "node:assert/strict";
import { test } from "node:test";
import { violationsOf } from "./check-history.ts";
import type { Setup, Step } from "./history.ts";
import { runHistory } from "./run-history.ts";
import { connect, pool, publish, repeat, settle, subscribe, subscriber, wait } from "./steps.ts";

/** Exchanges the last two jobs that the worker `a` gets in a correct history. */
function notices(name: string, options: Partial<Setup>, ...steps: readonly (Step | Step[])[]): void {
  test(`the model notices reordered jobs ${name}`, async () => {
    const setup = { shards: 1, durable: true, settings: {}, schedule: 1, ...options };
    const trace = await runHistory({ setup, steps: [connect("p"), settle, ...steps.flat()] });
    assert.deepEqual(violationsOf(trace), []);
    const { deliveries } = trace;
    const [older, newer] = deliveries.filter(({ connection }) => connection.options.client === "a").slice(-2);
    assert.ok(older !== undefined && newer !== undefined, trace.log.join("; "));
    deliveries[deliveries.indexOf(older)] = { ...newer, at: older.at };
    deliveries[deliveries.indexOf(newer)] = { ...older, at: newer.at };
    assert.deepEqual(
      violationsOf(trace).map(({ rule }) => rule),
      ["job-order"],
    );
  });
}

const [first, second] = ["$share/other/job/0", "$share/other/job/1"];
const slow = { slow: true, receiveMaximum: 1 };
const roundRobin = { shared_subscription_mode: "round_robin" } as const;
const jobs = [...repeat(6, publish("job/0")), settle];
const bothJobs = [publish("job/0"), publish("job/1"), settle];
const inBothGroups = [...subscriber("a", first), subscribe("a", second), settle];
const failing: Step = { do: "store", state: "failing" };

function leave(client: string): Step[] {
  return [{ do: "disconnect", client }, settle];
}

notices("beside a member that stays", { settings: roundRobin }, subscriber("a", pool), subscriber("b", pool), jobs);

notices("beside an offline member", {}, subscriber("b", pool), leave("b"), subscriber("a", pool), jobs);

notices(
  "that a leaving member never had",
  {},
  subscriber("b", pool, slow),
  publish("job/0"),
  subscriber("a", pool, slow),
  jobs,
  leave("b"),
);

notices("that waited before the worker joined", {}, subscriber("b", pool), leave("b"), jobs, subscriber("a", pool));

notices(
  "that waited for the worker to join on another shard",
  { shards: 2 },
  subscriber("b", pool, { shard: 0 }),
  connect("a"),
  leave("b"),
  jobs,
  subscribe("a", pool),
);

notices(
  "beside an idle member on another shard",
  { shards: 2, settings: roundRobin },
  subscriber("a", pool),
  subscriber("b", pool, { shard: 0 }),
  jobs,
);

notices(
  "of an offline worker whose groups have no other member",
  { shards: 2 },
  inBothGroups,
  leave("a"),
  bothJobs,
  connect("a"),
);

notices(
  "of two groups whose only member is sticky",
  { settings: { shared_subscription_mode: "sticky" } },
  inBothGroups,
  bothJobs,
);

notices(
  "of which one is large, if all members accept it",
  {},
  subscriber("a", pool),
  publish("job/0"),
  publish("job/0", { size: "large" }),
);

notices("while the store is full", {}, subscriber("a", pool), { do: "store", state: "full" }, wait, jobs);

notices("while commits fail", {}, subscriber("a", pool), failing, jobs);

notices("that are no wills, while commits fail between shards", { shards: 2 }, subscriber("a", pool), failing, jobs);

const reset: Step = { do: "reset", client: "a" };
const hiddenJobs = [publish("job/0"), publish("job/1"), reset, settle, connect("a")];

/** The member `b` stays connected, and has no room for another job. */
function busyMember(filter: string): Step[] {
  return [...subscriber("b", filter, slow), publish("job/0"), settle];
}

for (const [name, steps] of Object.entries({
  "of another group": [...busyMember(first), ...inBothGroups, ...hiddenJobs],
  "at QoS 2": [
    ...busyMember(pool),
    connect("a"),
    { do: "subscribe", client: "a", filter: pool, qos: 2 },
    settle,
    publish("job/0"),
    publish("job/1", { qos: 2 }),
    reset,
    settle,
    connect("a"),
  ] satisfies Step[],
})) {
  test(`a worker resumes a job ${name} before an older job that it gave back after a reset`, async () => {
    const setup = { shards: 1, durable: false, settings: {}, schedule: 1 };
    const trace = await runHistory({ setup, steps: [connect("p"), settle, ...steps] });
    const received = trace.deliveries.filter(({ connection }) => connection.options.client === "a");
    assert.deepEqual(
      received.map(({ topic, dup }) => ({ topic, dup })),
      [
        { topic: "job/1", dup: true },
        { topic: "job/0", dup: false },
      ],
    );
    assert.deepEqual(violationsOf(trace), []);
  });
}

notices("that a worker resumes after a reset", {}, inBothGroups, hiddenJobs);

notices(
  "that a worker resumes beside an offline member",
  {},
  subscriber("b", first),
  leave("b"),
  inBothGroups,
  hiddenJobs,
);

notices("that a worker resumes beside a member of another group", {}, busyMember(pool), inBothGroups, hiddenJobs);

notices("that a worker gave back together after a reset", {}, busyMember(pool), subscriber("a", pool), hiddenJobs);

test("a job that overflows the only connected member's queue does not return to it out of order", async () => {
  const settings = {
    shared_subscription_mode: "HashClientId",
    max_in_mem_pending_messages: 4,
    max_in_db_pending_messages: 6,
    when_queue_full: "drop_oldest",
    queue_qos0_messages: true,
  } as const;
  const steps = [
    [connect("p"), ...subscriber("b", first), ...leave("b")],
    [...subscriber("a", first, { receiveMaximum: 5 }), subscribe("a", second), subscribe("a", "t/0"), settle],
    [...repeat(4, publish("t/0")), publish("job/1"), publish("job/0"), publish("job/0", { qos: 0 })],
    [publish("t/0", { qos: 0 }), publish("job/1"), publish("t/0"), publish("job/0", { qos: 0 })],
  ].flat();
  const trace = await runHistory({ setup: { shards: 1, durable: false, settings, schedule: 1 }, steps });
  assert.deepEqual(violationsOf(trace), []);
  const isDropped = trace.drops.some(({ client, message }) => client === "a" && message?.qos === 0);
  assert.ok(isDropped, trace.log.join("; "));
});

test("a worker resumes a queued job before an older job that it gave back at a disconnect", async () => {
  const steps = [
    [connect("p"), ...busyMember(first), connect("a"), subscribe("a", second)],
    [{ do: "subscribe", client: "a", filter: first, qos: 2 } as const, settle],
    [publish("job/0", { qos: 2 }), publish("job/1"), { do: "close", client: "a" } as const, settle, connect("a")],
  ].flat();
  let isReordered = false;
  for (let schedule = 1; schedule <= 50 && !isReordered; schedule++) {
    const trace = await runHistory({ setup: { shards: 1, durable: true, settings: {}, schedule }, steps });
    assert.deepEqual(violationsOf(trace), []);
    const topics = trace.deliveries
      .filter(({ connection }) => connection.options.client === "a")
      .map(({ topic }) => topic);
    isReordered = topics.join() === "job/1,job/0";
  }
  assert.ok(isReordered, "no schedule lets the disconnect precede the commit");
});
