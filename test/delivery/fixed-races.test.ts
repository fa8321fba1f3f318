// Histories of past faults that need a certain order of events, and therefore run with many schedules.
import assert from "node:assert/strict";
import { test } from "node:test";
import { violationsOf } from "./check-history.ts";
import type { Setup, Step } from "./history.ts";
import { runHistory } from "./run-history.ts";
import { connect, pool, publish, repeat, settle, subscribe, subscriber, wait } from "./steps.ts";

/** Runs 20 schedules, from the given schedule on. */
async function checkSchedules(
  { schedule: first = 1, ...setup }: Omit<Setup, "schedule"> & Partial<Setup>,
  steps: readonly Step[],
): Promise<void> {
  for (let schedule = first; schedule < first + 20; schedule++) {
    const trace = await runHistory({ setup: { ...setup, schedule }, steps: [...steps] });
    assert.deepEqual(violationsOf(trace), [], `schedule ${schedule}: ${trace.log.join("; ")}`);
  }
}

function run(passes: number): Step {
  return { do: "run", passes };
}

const clean = { expirySeconds: 0, cleanStart: true };
const failing: Step = { do: "store", state: "failing" };
const open: Step = { do: "store", state: "open" };

test("a will that passes an uncommitted message reaches a moving session once", async () => {
  await checkSchedules({ shards: 2, durable: true, settings: {} }, [
    connect("p", { shard: 0, expirySeconds: 0, will: { topic: "t/1", qos: 1 } }),
    ...subscriber("a", "t/+", { shard: 1 }),
    { do: "store", state: "failing" },
    connect("a", { shard: 0 }),
    publish("t/1", { qos: 2 }),
    { do: "run", passes: 8 },
    { do: "reset", client: "p" },
  ]);
});

test("a Clean Start that a later connection supersedes is not accepted without its effect", async () => {
  await checkSchedules({ shards: 2, durable: true, settings: {} }, [
    ...subscriber("p", "t/0", { shard: 0 }),
    connect("p", { shard: 1, expirySeconds: 0, cleanStart: true }),
    { do: "crashShard" },
    connect("p", { shard: 0 }),
    publish("t/0"),
  ]);
});

test("a superseded connection gets no Session Present for a session that does not exist", async () => {
  await checkSchedules({ shards: 2, durable: true, settings: {}, schedule: 868012438, broadcastAbove: 1 }, [
    connect("p", { shard: 1 }),
    { do: "crashShard" },
    connect("p", { shard: 0 }),
  ]);
});

test("the will of a superseded connection does not pass the will that a crashed shard has stored", async () => {
  await checkSchedules({ shards: 3, durable: true, settings: {} }, [
    // The second crash hits shard 1.
    { do: "crashShard" },
    ...subscriber("a", "t/+", { shard: 0 }),
    connect("b", { shard: 1, will: { topic: "t/1", qos: 1 } }),
    connect("b", { shard: 2, will: { topic: "t/0", qos: 1 } }),
    { do: "crashShard" },
    connect("b", { shard: 0, cleanStart: true }),
  ]);
});

test("QoS 0 does not pass a message that waits for a replay while the window has room", async () => {
  await checkSchedules({ shards: 2, durable: true, settings: {} }, [
    connect("p"),
    connect("a", { shard: 0 }),
    { do: "subscribe", client: "a", filter: "#", qos: 2 },
    { do: "publish", client: "a", topic: "t/1", qos: 2 },
    { do: "run", passes: 3 },
    { do: "publish", client: "a", topic: "t/0", qos: 0, retain: true },
    { do: "subscribe", client: "a", filter: "t/0", qos: 2 },
    publish("t/0"),
    publish("t/1", { qos: 0 }),
  ]);
});

test("a full store refuses nothing for a filter that a moved session has unsubscribed", async () => {
  await checkSchedules({ shards: 3, durable: true, settings: {} }, [
    connect("a", { shard: 0 }),
    ...subscriber("c", "t/0", { shard: 2 }),
    ...subscriber("p", "#"),
    { do: "store", state: "full" },
    { do: "hang", client: "c" },
    wait,
    publish("t/0"),
    settle,
    connect("p", { shard: 2 }),
    { do: "unsubscribe", client: "p", filter: "#" },
    settle,
    { do: "publish", client: "a", topic: "t/1", qos: 1 },
    settle,
  ]);
});

test("a DISCONNECT behind a waiting SUBSCRIBE discards the will before a takeover", async () => {
  await checkSchedules({ shards: 3, durable: true, settings: {}, schedule: 900_365 }, [
    connect("a", { expirySeconds: 0, will: { topic: "newest/1", qos: 1 } }),
    connect("b"),
    subscribe("b", "newest/+"),
    ...subscriber("a", "#", { shard: 0 }),
    { do: "close", client: "a" },
    connect("a", { ...clean, will: { topic: "newest/1", qos: 1, retain: true } }),
    subscribe("a", "t/+"),
    run(3),
    { do: "disconnect", client: "a" },
    run(2),
    connect("a", clean),
  ]);
});

test("a SUBSCRIBE that waits for the store continues when the store recovers", async () => {
  await checkSchedules({ shards: 1, durable: true, settings: {} }, [
    connect("p"),
    connect("a"),
    settle,
    failing,
    publish("t/1", { retain: true }),
    run(20),
    subscribe("a", "t/0"),
    open,
    settle,
    subscribe("a", "+/1"),
  ]);
});

test("a retained QoS 0 will does not pass the queue when a takeover interrupts its replay", async () => {
  await checkSchedules({ shards: 2, durable: true, settings: {}, schedule: 3159 }, [
    connect("a", { shard: 0 }),
    connect("b"),
    connect("p", { will: { topic: "t/1", qos: 0, retain: true } }),
    { do: "subscribe", client: "a", filter: "t/+", qos: 2 },
    { do: "publish", client: "b", topic: "t/1", qos: 0, retain: true, expirySeconds: 2 },
    ...repeat(2, publish("t/1", { qos: 2 })),
    ...subscriber("a", "t/+", { shard: 0, receiveMaximum: 1, slow: true }),
    { do: "restart" },
    connect("a", { shard: 0, receiveMaximum: 1 }),
    subscribe("a", "t/+"),
    connect("p", clean),
    publish("t/1"),
    connect("a"),
  ]);
});

test("a new subscription of a stored session gets no message ahead of a failed commit", async () => {
  await checkSchedules({ shards: 2, durable: true, settings: {}, schedule: 2006 }, [
    connect("p", { cleanStart: true }),
    connect("v3"),
    { do: "subscribe", client: "v3", filter: "t/+", qos: 2 },
    settle,
    failing,
    publish("t/1", { qos: 2 }),
    publish("job/0", { qos: 2, retain: true }),
    { do: "subscribe", client: "v3", filter: "#", qos: 2 },
    run(8),
  ]);
});

test("a failing store swaps no messages of one topic when its last stored subscriber leaves", async () => {
  await checkSchedules({ shards: 2, durable: true, settings: {} }, [
    connect("p", clean),
    ...subscriber("a", "t/0"),
    ...subscriber("b", "t/+", clean),
    failing,
    publish("t/0", { qos: 2 }),
    run(20),
    { do: "unsubscribe", client: "a", filter: "t/0" },
    wait,
    publish("t/0", { qos: 2 }),
    wait,
  ]);
});

test("a crash gives no other member a bound QoS 2 job that has been sent", async () => {
  const group = "$share/other/job/0";
  const settings = { shared_subscription_mode: "HashTopicName" } as const;
  await checkSchedules({ shards: 1, durable: true, settings }, [
    connect("p"),
    ...subscriber("w", "t/+", { receiveMaximum: 2, slow: true }),
    { do: "subscribe", client: "w", filter: group, qos: 2 },
    settle,
    ...repeat(2, publish("t/0")),
    publish("job/0", { qos: 2 }),
    settle,
    { do: "acknowledge", client: "w" },
    { do: "await", text: "w < m2" },
    { do: "crash" },
    ...subscriber("b", group),
  ]);
});

test("a shutdown right after a reconnect to another shard keeps the order of the two wills", async () => {
  await checkSchedules({ shards: 2, durable: true, settings: {} }, [
    ...subscriber("a", "#", { shard: 0 }),
    connect("b", { shard: 1, will: { topic: "t/1", qos: 1 } }),
    connect("b", { ...clean, shard: 0, will: { topic: "t/0", qos: 1 } }),
    subscribe("b", "+/1"),
    { do: "restart" },
  ]);
});

test("a shutdown keeps the order of two wills while the old connection's input waits for a rate limit", async () => {
  const will = { topic: "t/1", qos: 1 };
  await checkSchedules({ shards: 2, durable: true, settings: { max_messages_per_second: 10 } }, [
    ...subscriber("a", "t/1"),
    connect("p", { will, expirySeconds: 0 }),
    settle,
    ...repeat(25, publish("t/0", { qos: 0 })),
    connect("p", { ...clean, will, shard: 1 }),
    run(20),
    { do: "restart" },
  ]);
});

test("former members with stored messages do not unsubscribe the next member of their group", async () => {
  const leaveWithJobs = (client: string): Step[] => [
    ...subscriber(client, pool, { receiveMaximum: 1, slow: true }),
    subscribe(client, "t/+"),
    ...repeat(3, publish("job/0")),
    settle,
    { do: "unsubscribe", client, filter: pool },
    { do: "disconnect", client },
    settle,
  ];
  await checkSchedules({ shards: 1, durable: true, settings: {} }, [
    connect("p"),
    ...leaveWithJobs("a"),
    ...leaveWithJobs("c"),
    publish("t/0"),
    ...subscriber("b", pool),
    wait,
    publish("job/0"),
  ]);
});

test("a DISCONNECT that is read after a takeover discards a delayed will", async () => {
  await checkSchedules({ shards: 3, durable: true, settings: {}, schedule: 2_010_659 }, [
    connect("c", clean),
    connect("d", { shard: 2, will: { topic: "t/0", qos: 0, delaySeconds: 2 } }),
    subscribe("c", "t/+"),
    { do: "subscribe", client: "d", filter: "#", qos: 2 },
    run(1),
    { do: "disconnect", client: "d" },
    connect("d"),
    failing,
    wait,
  ]);
});

test("a refused 3.1.1 client that has disconnected loses no QoS 0 message that waits for its rate limit", async () => {
  const from = (qos: number): Step => ({ do: "publish", client: "v3", topic: "t/0", qos });
  await checkSchedules({ shards: 1, durable: true, settings: { max_messages_per_second: 10 } }, [
    ...subscriber("a", "t/0"),
    { do: "disconnect", client: "a" },
    ...subscriber("b", "t/0", clean),
    connect("v3", clean),
    { do: "store", state: "full" },
    wait,
    from(1),
    ...repeat(30, from(0)),
    { do: "disconnect", client: "v3" },
    run(20),
    open,
  ]);
});

test("a client does not resume a session without an expiry interval that a shard's crash has ended", async () => {
  const will = { topic: "t/1", qos: 1 };
  await checkSchedules({ shards: 2, durable: true, settings: {}, schedule: 2_020_235 }, [
    ...subscriber("a", "#", { shard: 0 }),
    { do: "crashShard" },
    connect("a", { will }),
    connect("a", { expirySeconds: 0, will }),
    run(5),
    { do: "crashShard" },
    connect("p", { shard: 1 }),
    publish("t/0", { qos: 2 }),
    connect("a", { shard: 0 }),
  ]);
});

test("a shutdown right after two takeovers keeps the order of the wills", async () => {
  const will = (topic: string) => ({ topic, qos: 1, retain: true });
  // Seed 371742835 of the variant `takeovers`.
  await checkSchedules({ shards: 2, durable: true, settings: {}, schedule: 371_742_921 }, [
    connect("c", { shard: 0 }),
    subscribe("c", "#"),
    connect("b", { ...clean, shard: 0, window: 2 }),
    connect("b", { shard: 1, expirySeconds: 0, window: 1, will: will("t/0") }),
    connect("b", { ...clean, shard: 0, window: 2, will: will("t/1") }),
    { do: "subscribe", client: "b", filter: "#", qos: 2 },
    { do: "restart" },
  ]);
});

for (const shards of [1, 2, 3]) {
  for (const [kind, session] of Object.entries({ clean, persistent: {} })) {
    test(`a shutdown keeps the order of four wills behind waiting input (${kind}, shards: ${shards})`, async () => {
      await checkSchedules({ shards, durable: true, settings: { max_messages_per_second: 10 } }, [
        ...subscriber("a", "t/+"),
        ...[0, 1, 2, 3].flatMap((shard) => [
          connect("p", { ...session, shard, will: { topic: `t/${shard}`, qos: 1 } }),
          ...repeat(15, publish("job/0", { qos: 0 })),
          run(20),
        ]),
        { do: "restart" },
      ]);
    });
  }
}

test("a failing store lets no message pass a committed entry that its shard has not read yet", async () => {
  const from = (client: string, topic: string, qos: number): Step => ({ do: "publish", client, topic, qos });
  // Shrunk from seed 134340469 of the variant `failures`.
  await checkSchedules({ shards: 2, durable: true, settings: {}, schedule: 134_340_578 }, [
    connect("a", { ...clean, receiveMaximum: 2 }),
    connect("b", { shard: 0, expirySeconds: 0 }),
    connect("c", { shard: 0 }),
    connect("v3", { shard: 0 }),
    connect("d"),
    subscribe("b", "#"),
    { do: "subscribe", client: "c", filter: "t/0", qos: 2 },
    { do: "subscribe", client: "d", filter: "t/+", qos: 2 },
    run(3),
    { do: "subscribe", client: "a", filter: "#", qos: 2 },
    from("c", "t/1", 2),
    { do: "publish", client: "c", topic: "job/0", qos: 2, expirySeconds: 2 },
    run(28),
    from("a", "job/1", 1),
    run(2),
    { do: "publish", client: "a", topic: "t/1", qos: 1, expirySeconds: 2 },
    run(2),
    failing,
    from("v3", "t/1", 1),
    from("v3", "job/1", 2),
    run(1),
  ]);
});

test("after the store has recovered, a message follows the entry that earlier messages have passed", async () => {
  await checkSchedules({ shards: 2, durable: true, settings: {} }, [
    ...subscriber("d", "t/+"),
    ...subscriber("a", "#", clean),
    // The window holds the third message back until the recovery.
    connect("p", { ...clean, window: 2 }),
    settle,
    failing,
    publish("t/1", { qos: 2 }),
    publish("job/1"),
    publish("job/0"),
    wait,
    open,
  ]);
});

test("a message that has passed an uncommitted entry may wait for the window until after the commit", async () => {
  await checkSchedules({ shards: 2, durable: true, settings: {} }, [
    ...subscriber("d", "t/+"),
    ...subscriber("a", "#", { ...clean, slow: true, receiveMaximum: 1 }),
    connect("p", clean),
    publish("job/1"),
    settle,
    failing,
    publish("t/1", { qos: 2 }),
    publish("job/0"),
    wait,
    open,
  ]);
});

test("the will of leftover input keeps its place while it waits for a change of its retained message", async () => {
  // Shrunk from seed 770000201 of the variant `failures`.
  await checkSchedules({ shards: 3, durable: true, settings: {}, schedule: 770_000_832 }, [
    connect("a", { shard: 0 }),
    connect("w"),
    subscribe("w", "t/+"),
    connect("c", { ...clean, shard: 2, will: { topic: "t/1", qos: 1, retain: true, delaySeconds: 2 } }),
    { do: "publish", client: "a", topic: "t/1", qos: 1, retain: true },
    connect("c", { will: { topic: "t/1", qos: 1 } }),
    connect("c", clean),
  ]);
});

test("a will follows the will of an earlier connection that waits on another shard", async () => {
  // Shrunk from seed 770000201 of the variant `failures`.
  await checkSchedules({ shards: 3, durable: true, settings: {}, schedule: 770_000_679 }, [
    connect("a", { shard: 0 }),
    connect("w", { shard: 1 }),
    subscribe("w", "t/+"),
    connect("c", { ...clean, shard: 2, will: { topic: "t/1", qos: 1, retain: true, delaySeconds: 2 } }),
    { do: "settle" },
    { do: "publish", client: "a", topic: "t/1", qos: 1, retain: true },
    connect("c", { shard: 1, will: { topic: "t/1", qos: 1 } }),
    connect("c", { ...clean, shard: 1 }),
  ]);
});

const sessionEnds = { "an expiry of 0": [clean, {}], "a Clean Start": [{}, { cleanStart: true }] } as const;

for (const [name, [first, second]] of Object.entries(sessionEnds)) {
  test(`after ${name}, a publisher that misses its CONNACK resends nothing of its old session`, async () => {
    // Shrunk from seed 365826315 of the variant `plain`.
    await checkSchedules({ shards: 1, durable: true, settings: {}, schedule: 365_826_500 }, [
      connect("a", { expirySeconds: 2, window: 5 }),
      connect("b", first),
      { do: "subscribe", client: "a", filter: "t/+", qos: 2 },
      settle,
      { do: "publish", client: "b", topic: "t/0", qos: 2 },
      connect("b", second),
      run(3),
      run(8),
      { do: "crash" },
    ]);
  });
}
