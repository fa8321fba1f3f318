// Histories of past faults. Unlike a seed, they stay the same when the generator changes.
import assert from "node:assert/strict";
import { test } from "node:test";
import { violationsOf } from "./check-history.ts";
import { type Setup, type Step } from "./history.ts";
import { runHistory } from "./run-history.ts";
import { connect, pool, publish, repeat, settle, subscribe, subscriber, wait } from "./steps.ts";
import type { Delivery, Trace } from "./trace.ts";

function history(name: string, settings: Setup["settings"], steps: readonly (Step | Step[])[]): void {
  test(name, async () => {
    for (const [shards, durable] of [
      [1, false],
      [1, true],
      [2, true],
    ] as const) {
      const setup = { shards, durable, settings, schedule: 1 };
      const trace = await runHistory({ setup, steps: [connect("p"), settle, ...steps.flat()] });
      const [violation] = violationsOf(trace);
      assert.ok(violation === undefined, `${JSON.stringify([violation, setup])}\n${trace.log.join("; ")}`);
    }
  });
}

const slow = { slow: true, receiveMaximum: 1 };

history("a group keeps the jobs of a member that unsubscribes and ends its session", {}, [
  subscriber("a", pool, slow),
  repeat(20, publish("job/0")),
  settle,
  subscriber("b", pool),
  { do: "unsubscribe", client: "a", filter: pool },
  { do: "disconnect", client: "a" },
  settle,
  connect("a", { cleanStart: true }),
]);

history("a group keeps the jobs that are bound to its last member", { shared_subscription_mode: "HashTopicName" }, [
  subscriber("a", pool, slow),
  repeat(3, publish("job/0")),
  settle,
  { do: "unsubscribe", client: "a", filter: pool },
  { do: "disconnect", client: "a" },
  settle,
  subscriber("b", pool),
  wait,
]);

history("a member that unsubscribes keeps the job whose delivery a reset has hidden", {}, [
  subscriber("a", pool),
  settle,
  publish("job/0"),
  { do: "reset", client: "a" },
  settle,
  connect("a"),
  { do: "unsubscribe", client: "a", filter: pool },
  { do: "reset", client: "a" },
  subscriber("b", pool),
  wait,
]);

history("a new member gets the backlog of an offline member", {}, [
  subscriber("a", pool),
  { do: "disconnect", client: "a" },
  settle,
  repeat(20, publish("job/0")),
  settle,
  subscriber("b", pool),
  wait,
]);

history("the backlog of a slow member waits although a QoS 0 member is idle", {}, [
  subscriber("a", pool, slow),
  repeat(3, publish("job/0")),
  settle,
  { do: "subscribe", client: "p", filter: pool, qos: 0 },
  wait,
]);

history("a member that hangs with a large Receive Maximum holds a limited number of jobs", {}, [
  subscriber("a", pool, { slow: true, receiveMaximum: 65_535 }),
  subscriber("b", pool),
  repeat(300, publish("job/0")),
]);

history("a job that is too large for a member goes to another member", {}, [
  subscriber("a", pool, { smallPackets: true }),
  subscriber("b", pool),
  repeat(10, publish("job/0", { size: "large" })),
]);

history("every newest-value topic reaches a slow subscriber", { newest_value_only: ["newest/#"] }, [
  subscriber("a", "#", slow),
  repeat(6, publish("newest/0"), publish("newest/1"), settle, { do: "acknowledge", client: "a" }, settle),
]);

history("expired messages make room in a full queue", { max_in_mem_pending_messages: 12 }, [
  subscriber("a", "#"),
  { do: "disconnect", client: "a" },
  settle,
  repeat(12, publish("t/0", { expirySeconds: 2 })),
  wait,
  publish("t/1"),
]);

history("a throttled publisher loses nothing when it reconnects", { max_messages_per_second: 10 }, [
  subscriber("a", "#"),
  repeat(3, ...repeat(20, publish("t/0", { qos: 0 })), { do: "disconnect", client: "p" }, connect("p")),
]);

history("a full store accepts QoS 1 for a connected persistent subscriber", {}, [
  subscriber("a", "#"),
  { do: "store", state: "full" },
  wait,
  publish("t/0"),
  settle,
]);

history("QoS 0 does not overtake QoS 1", {}, [subscriber("a", "#"), publish("t/0"), publish("t/0", { qos: 0 })]);

history("QoS 1 does not overtake QoS 0 while CONNACK waits for a commit", {}, [
  subscriber("a", "#"),
  connect("a", { will: { topic: "t/1", qos: 1 } }),
  publish("t/0", { qos: 0 }),
  publish("t/0"),
]);

history("QoS 1 does not overtake QoS 0 during a retained replay", {}, [
  publish("t/1", { retain: true }),
  connect("a"),
  settle,
  subscribe("a", "#"),
  publish("t/0", { qos: 0 }),
  publish("t/0"),
]);

history("no older value follows a newest value that has replaced a retained one", { newest_value_only: ["newest/#"] }, [
  publish("newest/0", { qos: 0, retain: true }),
  subscriber("a", "t/0", slow),
  repeat(2, publish("t/0")),
  settle,
  subscribe("a", "newest/+"),
  settle,
  publish("newest/0", { qos: 0 }),
  publish("newest/0"),
]);

history("QoS 0 passes a retained replay at the queue limit, and is not lost", { max_in_mem_pending_messages: 2 }, [
  publish("t/0", { retain: true }),
  subscriber("a", "t/1", { ...slow, expirySeconds: 0 }),
  [publish("t/1"), settle, subscribe("a", "t/0"), settle],
  [repeat(5, publish("t/0", { qos: 0 })), wait].flat(),
]);

history("a message that waits for a retained replay keeps its QoS when its subscription changes", {}, [
  publish("t/0", { retain: true }),
  subscriber("a", "t/1", { ...slow, expirySeconds: 0 }),
  publish("t/1"),
  settle,
  subscribe("a", "t/+"),
  publish("t/0"),
  settle,
  { do: "subscribe", client: "a", filter: "t/+", qos: 0 },
]);

history("no older live value follows the retained value of a second subscription", {}, [
  publish("job/0", { retain: true }),
  publish("job/1", { retain: true }),
  publish("t/1", { retain: true }),
  settle,
  subscriber("a", "#", { ...slow, expirySeconds: 0 }),
  repeat(3, publish("t/0", { retain: true })),
  settle,
  subscribe("a", "t/0"),
]);

history("a takeover counts the messages that wait for a retained replay", {}, [
  publish("t/0", { retain: true }),
  publish("t/1", { retain: true }),
  settle,
  subscriber("a", "#", { ...slow, expirySeconds: 0 }),
  repeat(3, publish("t/0")),
  settle,
  connect("a", { cleanStart: true }),
]);

history("a refusal after a subscriber's silence reaches the dropped hook", {}, [
  subscriber("a", "#", slow),
  { do: "store", state: "full" },
  wait,
  publish("t/0"),
  wait,
  wait,
]);

history(
  "a moving session loses no accepted message with `refuse`",
  { max_in_mem_pending_messages: 2, when_queue_full: "refuse" },
  [
    subscriber("a", "#"),
    connect("a", { shard: 0 }),
    repeat(15, ...repeat(3, publish("t/0")), { do: "run", passes: 2 }),
  ],
);

history("QoS 1 does not overtake a message that waits for a failing store", {}, [
  subscriber("a", "#"),
  { do: "store", state: "failing" },
  publish("t/0", { qos: 2 }),
  settle,
  publish("t/0"),
  settle,
]);

history("a job in flight returns to its group after its former member has moved", {}, [
  subscriber("a", pool, slow),
  publish("job/0"),
  settle,
  subscriber("b", pool),
  { do: "unsubscribe", client: "a", filter: pool },
  settle,
  connect("a", { ...slow, shard: 0 }),
  settle,
  connect("a", { cleanStart: true }),
]);

history("PUBREL does not wait behind the PUBACK of an unstored message", {}, [
  subscriber("p", "t/0", slow),
  { do: "subscribe", client: "p", filter: "#", qos: 2 },
  settle,
  publish("t/0", { qos: 2 }),
  publish("t/0"),
  settle,
  { do: "store", state: "full" },
  wait,
  publish("t/0"),
  settle,
]);

history("QoS 0 does not overtake a value that has replaced a QoS 2 value", { newest_value_only: ["newest/#"] }, [
  connect("a"),
  { do: "subscribe", client: "a", filter: "#", qos: 2 },
  settle,
  publish("newest/0", { qos: 2 }),
  publish("newest/0"),
  publish("t/0", { qos: 0 }),
]);

history("jobs keep their places while the worker's own queue is read from the store", {}, [
  subscriber("a", pool),
  subscribe("a", "t/0"),
  { do: "disconnect", client: "a" },
  settle,
  repeat(2, publish("job/0"), publish("t/0")),
  settle,
  connect("a", { receiveMaximum: 5 }),
]);

history("a retained replay, a queue and a backlog do not wait for each other", {}, [
  subscriber("a", pool, slow),
  subscribe("a", "t/0"),
  settle,
  repeat(3, publish("job/0"), publish("t/0", { retain: true })),
  settle,
  subscribe("a", "t/0"),
]);

history("a full store does not refuse a stalled subscriber's own message under No Local", {}, [
  connect("a", slow),
  { do: "subscribe", client: "a", filter: "t/0", qos: 1, noLocal: true },
  settle,
  { do: "store", state: "full" },
  wait,
  publish("t/0"),
  repeat(2, wait),
  { do: "publish", client: "a", topic: "t/0", qos: 1 },
  settle,
]);

history("a QoS 0 job keeps its turn while the backlog is read", { max_in_mem_pending_messages: 2 }, [
  subscriber("a", pool, { slow: true, receiveMaximum: 5 }),
  repeat(6, publish("job/0"), settle),
  publish("job/0", { qos: 0 }),
  repeat(2, publish("job/0")),
]);

history("a job and the member's own copy of the message have the same turn", {}, [
  connect("a"),
  { do: "subscribe", client: "a", filter: pool, qos: 0 },
  { do: "subscribe", client: "a", filter: "#", qos: 2 },
  settle,
  repeat(2, publish("job/0", { qos: 2 })),
]);

const bound = { shared_subscription_mode: "HashTopicName", max_in_db_pending_messages: 0 } as const;

history(
  "the only worker's bound job does not pass another group's backlog",
  { ...bound, max_in_mem_pending_messages: 2, when_queue_full: "refuse" },
  [
    subscriber("a", "$share/other/job/0", slow),
    subscribe("a", "$share/other/job/1"),
    settle,
    repeat(4, publish("job/0"), settle),
    { do: "acknowledge", client: "a" },
    settle,
    publish("job/1"),
  ],
);

history("a will that has waited for a retained replay does not age", { max_in_mem_pending_messages: 4 }, [
  publish("job/0", { retain: true }),
  subscriber("a", "t/0", slow),
  connect("p", { will: { topic: "t/1", qos: 0 } }),
  repeat(3, publish("t/0")),
  settle,
  subscribe("a", "+/1"),
  settle,
  connect("p"),
  repeat(8, publish("t/1")),
  repeat(2, wait),
]);

test("a job that its member cannot receive does not circle between two shards", async () => {
  for (const topic of ["job/0", "job/1"]) {
    const steps: Step[] = [
      connect("p"),
      ...subscriber("a", pool, { shard: 0, smallPackets: true }),
      ...subscriber("b", pool, { ...slow, smallPackets: true }),
      ...subscriber("c", pool, { ...slow, shard: 0 }),
      { do: "disconnect", client: "c" },
      settle,
      ...repeat(2, publish(topic), publish(topic, { size: "large" }), settle),
      connect("a", { shard: 0, smallPackets: true }),
    ];
    const setup = { shards: 2, durable: false, settings: bound, schedule: 1 };
    assert.deepEqual(violationsOf(await runHistory({ setup, steps })), []);
  }
});

for (const shards of [1, 2])
  test(`a crash does not restore a session after an acknowledged Clean Start (${shards} shards)`, async () => {
    const clean = connect("a", { cleanStart: true, expirySeconds: 0 });
    const steps: Step[] = [...subscriber("a", "t/0"), clean, subscribe("a", "t/1"), { do: "crash" }];
    for (let schedule = 1; schedule <= 4; schedule++) {
      const { connections } = await runHistory({ setup: { shards, durable: true, settings: {}, schedule }, steps });
      assert.equal(connections.at(-1)?.sessionPresent, false);
    }
  });

test("the retained value of a broadcast does not pass a new subscriber's older live message", async () => {
  const retained = publish("t/0", { retain: true });
  const steps = [
    connect("p"),
    ...subscriber("a", "t/0"),
    retained,
    connect("b"),
    settle,
    subscribe("b", "t/0"),
    publish("t/0", { qos: 0 }),
    retained,
  ];
  for (let schedule = 1; schedule <= 8; schedule++) {
    const setup = { shards: 1, durable: true, settings: {}, schedule, broadcastAbove: 1 };
    assert.deepEqual(violationsOf(await runHistory({ setup, steps })), []);
  }
});

/** The worker `w` is offline on shard 0, and has two groups and a subscription of its own. */
const absentWorker: Step[] = [
  connect("w", { shard: 0 }),
  ...["$share/other/job/0", "$share/other/job/1", "t/+"].map((filter) => subscribe("w", filter)),
  settle,
  { do: "disconnect", client: "w" },
  settle,
];

function handoff(name: string, settings: Setup["settings"], steps: readonly (Step | Step[])[]): void {
  for (const durable of [false, true])
    test(`${name} (${durable ? "durable" : "in memory"})`, async () => {
      for (let schedule = 1; schedule <= 8; schedule++) {
        const setup = { shards: 3, durable, settings, schedule };
        const trace = await runHistory({ setup, steps: [connect("p"), ...steps.flat()] });
        assert.deepEqual(violationsOf(trace), [], `schedule ${schedule}: ${trace.log.join("; ")}`);
      }
    });
}

handoff("another publisher's QoS 0 job does not reorder a backlog that moves", { queue_qos0_messages: true }, [
  connect("a"),
  absentWorker,
  ["job/0", "t/0", "job/0", "job/1"].map((topic) => publish(topic)),
  settle,
  { do: "publish", client: "a", topic: "job/0", qos: 0 },
  settle,
  connect("w"),
]);

handoff("moved jobs keep their turns when a member of another group returns a job", {}, [
  subscriber("a", "$share/other/job/0", { slow: true }),
  repeat(3, publish("job/0")),
  settle,
  absentWorker,
  [publish("job/1"), publish("t/0"), settle],
  [{ do: "disconnect", client: "a" }, settle],
  connect("w", { receiveMaximum: 1 }),
]);

history("a job that is too large for a slow member goes to another member without delay", {}, [
  subscriber("a", pool, { ...slow, smallPackets: true }),
  [publish("job/0"), settle],
  subscriber("b", pool),
  repeat(5, publish("job/0", { size: "large" })),
  wait,
]);

for (const shard of [1, 2]) {
  handoff(`on a full store, a will precedes its client's next message for a subscriber on shard ${shard}`, {}, [
    [settle, connect("a", { expirySeconds: 0, will: { topic: "t/1", qos: 1, retain: true } })],
    subscriber("c", "#", { shard: 0 }),
    [{ do: "store", state: "full" }, wait, connect("c", { shard })],
    connect("a", { expirySeconds: 0, shard: 0, will: { topic: "t/0", qos: 1 } }),
    { do: "publish", client: "a", topic: "t/1", qos: 1 },
    connect("a", { expirySeconds: 0 }),
    { do: "publish", client: "a", topic: "t/0", qos: 1 },
  ]);
}

history("a will keeps QoS 2 on a full store", {}, [
  connect("a", { expirySeconds: 0, will: { topic: "t/0", qos: 2 } }),
  [connect("b"), { do: "subscribe", client: "b", filter: "t/0", qos: 2 }, settle],
  [{ do: "store", state: "full" }, wait, { do: "close", client: "a" }, settle],
]);

function retainedByA(topic: string): Step {
  return { do: "publish", client: "a", topic, qos: 1, retain: true };
}

handoff("the retained value of a client's next connection replaces the values of the previous one", {}, [
  [connect("a", { shard: 1, expirySeconds: 0 }), settle],
  [2, 0, 1, 2].flatMap((shard): Step[] => [
    // This commit is running while the next change waits.
    retainedByA("t/1"),
    { do: "run", passes: 1 },
    retainedByA("t/0"),
    connect("a", { shard, expirySeconds: 0 }),
    retainedByA("t/0"),
    settle,
    ...subscriber("b", "t/0", { cleanStart: true }),
    { do: "unsubscribe", client: "b", filter: "t/0" },
    settle,
  ]),
]);

test("no retained message follows the DISCONNECT of a shutdown", async () => {
  const steps: Step[] = [
    connect("a"),
    connect("p"),
    { do: "publish", client: "a", topic: "t/0", qos: 0, retain: true },
    subscribe("a", "t/+"),
    publish("t/0"),
    { do: "run", passes: 2 },
    { do: "restart" },
  ];
  for (const schedule of [1, 2, 3, 503]) {
    const setup = { shards: 1, durable: true, settings: {}, schedule, broadcastAbove: 1 };
    assert.deepEqual(violationsOf(await runHistory({ setup, steps })), []);
  }
});

test("a crash just after a reconnect does not repeat a queued QoS 0 message", async () => {
  const steps: Step[] = [
    connect("p"),
    ...subscriber("a", "t/+", { shard: 0 }),
    { do: "disconnect", client: "a" },
    publish("t/0", { qos: 0 }),
    connect("a", { shard: 0 }),
    { do: "run", passes: 5 },
    { do: "crash", shards: 1 },
  ];
  const settings = { queue_qos0_messages: true, max_queue_cache_bytes: 0 };
  for (const schedule of [1, 2, 3, 868_397_110])
    assert.deepEqual(
      violationsOf(await runHistory({ setup: { shards: 3, durable: true, settings, schedule }, steps })),
      [],
    );
});

test("a will may arrive before its client notices that the broker has closed the connection", async () => {
  const steps: Step[] = [
    connect("b"),
    subscribe("b", "t/+"),
    { do: "store", state: "failing" },
    settle,
    connect("v3", { expirySeconds: 0, cleanStart: true, will: { topic: "t/1", qos: 1, retain: true } }),
    { do: "publish", client: "v3", topic: "t/0", qos: 2 },
    { do: "store", state: "open" },
    { do: "crash" },
  ];
  const setup = { shards: 1, durable: true, settings: {}, schedule: 587_013_099, broadcastAbove: 1 };
  assert.deepEqual(violationsOf(await runHistory({ setup, steps })), []);
});

history(
  "with queue_qos0_messages, a QoS 0 job follows a clean worker's other groups",
  { max_inflight_shared: 1, queue_qos0_messages: true },
  [
    subscriber("a", "$share/other/job/0", { expirySeconds: 0, slow: true }),
    subscribe("a", "$share/other/job/1"),
    settle,
    repeat(2, publish("job/0")),
    settle,
    publish("job/0", { qos: 0 }),
    publish("job/1", { qos: 0 }),
    settle,
  ],
);

history("a QoS 0 message that is queued anyway does not pass a stalled replay", { queue_qos0_messages: true }, [
  ["job/0", "job/1"].map((topic) => publish(topic, { retain: true })),
  settle,
  subscriber("a", "#", slow),
  publish("t/0"),
  publish("t/1", { qos: 0 }),
  wait,
  { do: "close", client: "a" },
]);

test("a job that expires between two shards is dropped", async () => {
  const steps: Step[] = [
    connect("p"),
    ...subscriber("a", pool, { slow: true }),
    publish("job/0", { expirySeconds: 2 }),
    ...subscriber("b", pool, { shard: 0 }),
    { do: "store", state: "failing" },
    { do: "close", client: "a" },
    wait,
  ];
  const setup = { shards: 2, durable: true, settings: {}, schedule: 1 };
  assert.deepEqual(violationsOf(await runHistory({ setup, steps })), []);
});

test("a status may wait behind the expiring messages of a client's absence", async () => {
  const steps: Step[] = [
    connect("p", { will: { topic: "t/1", qos: 0 } }),
    ...subscriber("a", "t/+"),
    { do: "disconnect", client: "a" },
    settle,
    ...repeat(3, publish("t/0", { expirySeconds: 100 })),
    connect("a", slow),
    settle,
    publish("t/1", { qos: 0 }),
  ];
  const setup = { shards: 1, durable: true, settings: {}, schedule: 1 };
  const trace = await runHistory({ setup, steps });
  assert.deepEqual(violationsOf(trace), []);
  trace.suspended = "statusFollowsInheritedQueue";
  assert.deepEqual(
    violationsOf(trace).map(({ rule }) => rule),
    ["late"],
  );
});

test("the reference broker reports a resent packet with another identifier", async () => {
  const steps = [connect("p"), ...subscriber("a", "#", slow), publish("t/0"), settle, connect("a")];
  const trace = await runHistory({ setup: { shards: 1, durable: true, settings: {}, schedule: 1 }, steps });
  assert.deepEqual(violationsOf(trace), []);
  Object.assign(trace.deliveries[1] as Delivery, { packetId: 2 });
  assert.deepEqual(
    violationsOf(trace).map(({ rule }) => rule),
    ["duplicate"],
  );
});

test("a client can connect after a crash that follows the handoff of its overfull queue", async () => {
  const steps: Step[] = [
    connect("p"),
    ...subscriber("a", "t/+", { receiveMaximum: 2, slow: true }),
    ...repeat(3, publish("t/0")),
    settle,
    { do: "crash" },
    connect("a", { shard: 2 }),
    subscribe("a", "#"),
    { do: "crash" },
  ];
  const settings = { max_in_mem_pending_messages: 2, max_in_db_pending_messages: 0 };
  for (let schedule = 1; schedule <= 12; schedule++) {
    const trace = await runHistory({ setup: { shards: 3, durable: true, settings, schedule }, steps });
    assert.deepEqual(violationsOf(trace), [], `schedule ${schedule}`);
  }
});

test("a will follows its client's retained will, which waits for another shard's change", async () => {
  const steps: Step[] = [
    ...subscriber("a", "t/0", { expirySeconds: 0 }),
    connect("b", { expirySeconds: 0, will: { topic: "t/0", qos: 1, retain: true } }),
    connect("p"),
    ...repeat(4, publish("t/0", { retain: true })),
    settle,
    connect("b", { will: { topic: "t/0", qos: 2 } }),
    { do: "close", client: "b" },
  ];
  for (let schedule = 1; schedule <= 20; schedule++) {
    const trace = await runHistory({ setup: { shards: 2, durable: true, settings: {}, schedule }, steps });
    assert.deepEqual(violationsOf(trace), [], `schedule ${schedule}`);
  }
});

history("a long series on the topic of a will keeps its order behind a restored queue", {}, [
  subscriber("a", "t/+", slow),
  [...repeat(4, publish("t/1")), settle, { do: "restart" }],
  [connect("a", slow), connect("p", { will: { topic: "t/0", qos: 0 } }), settle],
  repeat(30, publish("t/0", { qos: 0 })),
]);

test("a full store refuses messages for a session that moves between shards", async () => {
  const moves = [0, 1, 0, 1].flatMap((shard): Step[] => [
    connect("a", { shard, slow: true }),
    ...repeat(6, publish("t/0"), { do: "run", passes: 1 }),
  ]);
  const steps: Step[] = [connect("p"), ...subscriber("a", "t/+"), { do: "store", state: "full" }, settle, ...moves];
  for (let schedule = 1; schedule <= 10; schedule++) {
    const setup = { shards: 2, durable: true, settings: {}, schedule };
    const trace = await runHistory({ setup, steps: [...steps, settle, { do: "restart" }] });
    assert.deepEqual(violationsOf(trace), [], `schedule ${schedule}`);
  }
});

test("a job that crosses shards while the last member leaves follows the older jobs", async () => {
  const steps: Step[] = [
    connect("p"),
    ...subscriber("a", pool, slow),
    ...repeat(2, publish("job/0")),
    settle,
    { do: "unsubscribe", client: "a", filter: pool },
    publish("job/0"),
  ];
  for (let schedule = 1; schedule <= 20; schedule++) {
    const trace = await runHistory({ setup: { shards: 2, durable: false, settings: {}, schedule }, steps });
    assert.deepEqual(violationsOf(trace), [], `schedule ${schedule}`);
  }
});

history("the jobs of a group that its member has left count towards its window", { max_inflight_shared: 3 }, [
  subscriber("a", pool, { slow: true }),
  [subscribe("a", "$share/other/job/0"), settle, ...repeat(3, publish("job/1")), settle],
  [{ do: "unsubscribe", client: "a", filter: pool }, wait, { do: "crash" }],
  [connect("a", { slow: true }), connect("p"), settle, publish("job/0")],
]);

const falsifications: Record<string, (trace: Trace, first: Delivery) => unknown> = {
  lost: ({ deliveries }) => deliveries.shift(),
  duplicate: ({ deliveries }, first) => deliveries.push({ ...first }),
  order: ({ deliveries }) => deliveries.push(...deliveries.splice(0, 1)),
  unexpected: ({ changes }) => changes.pop(),
  "dropped-queue_full": ({ deliveries, drops }, { message, at }) => {
    deliveries.shift();
    drops.push({ client: "a", reason: "queue_full", count: 1, message, at });
  },
};

for (const [rule, falsify] of Object.entries(falsifications)) {
  test(`the reference broker reports a falsified trace as ${rule}`, async () => {
    const setup = { shards: 1, durable: false, settings: {}, schedule: 1 };
    const trace = await runHistory({
      setup,
      steps: [connect("p"), ...subscriber("a", "#"), ...repeat(2, publish("t/0"))],
    });
    falsify(trace, trace.deliveries[0] as Delivery);
    assert.deepEqual(new Set(violationsOf(trace).map((violation) => violation.rule)), new Set([rule]));
  });
}
