// For each exception of the model, a history that breaks a promise unless that exception applies.
import type { Exception } from "./exceptions.ts";
import type { History, Setup, Step } from "./history.ts";
import { connect, pool, publish, repeat, settle, subscribe, subscriber, wait } from "./steps.ts";

/** The publisher `p` is connected at the start. The default setup has a store and one shard. */
function history(setup: Partial<Setup>, ...steps: readonly (Step | Step[])[]): History {
  return {
    setup: { shards: 1, durable: true, settings: {}, schedule: 1, ...setup },
    steps: [connect("p"), settle, ...steps.flat()],
  };
}

function subscriberAt(qos: number, client: string, filter: string, expirySeconds?: number): Step[] {
  const options = expirySeconds === undefined ? {} : { expirySeconds };
  return [connect(client, options), { do: "subscribe", client, filter, qos }, settle];
}

function leave(client: string): Step[] {
  return [{ do: "disconnect", client }, settle];
}

function crashAfter(text: string): Step[] {
  return [{ do: "await", text }, { do: "crash" }];
}

const slow = { slow: true, receiveMaximum: 1 };
const failing: Step = { do: "store", state: "failing" };
const full: Step[] = [{ do: "store", state: "full" }, wait];
const absent = [...subscriber("a", "t/+"), ...leave("a")];
const qos0 = publish("t/0", { qos: 0 });
const will = { topic: "t/1", qos: 1 };
const newest = { newest_value_only: ["newest/#"] };
const queuesQos0 = { queue_qos0_messages: true };

export const historyOf: Record<Exception, History> = {
  passesWindow: history({}, subscriber("a", "#", slow), repeat(2, publish("t/0")), qos0, settle),
  passesFailingStore: history({}, subscriberAt(2, "a", "#"), failing, publish("t/0", { qos: 2 }), settle, qos0, settle),
  passesFullQueue: history(
    { durable: false, settings: { max_queued_bytes_per_session: 1024 } },
    subscriber("a", "t/+", slow),
    repeat(4, publish("t/1")),
    [connect("p", { will: { topic: "t/0", qos: 0 } }), settle, { do: "close", client: "p" }, settle],
  ),
  passesInbox: history(
    { shards: 2 },
    [connect("p", { will: { topic: "t/1", qos: 0 }, expirySeconds: 0 }), ...subscriber("a", "#")],
    [failing, publish("t/0", { qos: 2 }), { do: "close", client: "p" }, wait],
  ),
  passesUndoneDrop: history(
    {},
    [...absent, publish("t/0", { size: "large" }), publish("t/0"), settle],
    [connect("a", { smallPackets: true }), ...crashAfter("a < m1")],
  ),
  replayListsNewValue: history(
    {},
    ["job/0", "job/1", "t/1"].map((topic) => publish(topic, { retain: true })),
    [settle, ...subscriber("a", "#", slow), publish("t/0"), publish("t/1", { retain: true }), settle],
  ),
  replayListsUncommitted: history(
    { shards: 2 },
    [connect("b"), connect("a"), subscribe("b", "#"), publish("t/1", { retain: true }), { do: "run", passes: 20 }],
    [qos0, failing, subscribe("a", "#"), publish("t/0", { retain: true }), { do: "run", passes: 20 }],
    { do: "publish", client: "a", topic: "t/1", qos: 0, retain: true },
  ),
  newestTakesPlace: history(
    { settings: newest },
    subscriber("a", "#", slow),
    ["t/0", "newest/0", "t/1", "newest/0"].map((topic) => publish(topic)),
    settle,
  ),
  newestTakesTurn: history(
    { settings: { max_inflight_shared: 1, ...newest } },
    subscriber("a", pool, { expirySeconds: 0, slow: true }),
    [subscribe("a", "#"), settle, ...repeat(2, publish("job/0")), settle],
    [publish("job/0"), publish("newest/0", { qos: 0 }), publish("t/1"), publish("newest/0", { qos: 0 }), settle],
    { do: "disconnect", client: "a" },
  ),
  jobPassesStoreFault: history(
    { shards: 2 },
    [connect("p", { will: { topic: "job/1", qos: 0 }, expirySeconds: 0 }), ...subscriber("a", pool)],
    [failing, publish("job/0", { qos: 2 }), { do: "close", client: "p" }, wait],
  ),
  jobPassesReplay: history(
    {},
    [publish("job/0", { retain: true }), ...subscriber("a", pool, slow), subscribe("a", "t/0"), settle],
    [publish("t/0"), settle, subscribe("a", "job/0"), settle],
    [publish("job/0", { qos: 0 }), publish("job/1", { qos: 0 }), settle],
  ),
  jobChangesMember: history(
    {},
    [...subscriber("a", pool, slow), publish("job/0"), settle],
    [...subscriber("b", pool), publish("job/0"), settle, connect("a", { cleanStart: true })],
  ),
  jobWaitsAtOtherMember: history(
    { shards: 2, settings: { shared_subscription_mode: "round_robin" } },
    [...subscriber("a", pool, slow), ...subscriber("b", pool, { ...slow, shard: 0 })],
    [...repeat(6, publish("job/0")), settle, { do: "resume", client: "b" }, wait],
  ),
  jobsWaitApart: history(
    { shards: 2 },
    [...subscriber("b", "$share/other/job/0", { shard: 0 }), ...leave("b")],
    [...subscriber("a", "$share/other/job/0"), subscribe("a", "$share/other/job/1"), settle, ...leave("a")],
    [...repeat(2, publish("job/0"), publish("job/1")), settle, connect("a")],
  ),
  jobJoinsLeftover: history(
    { shards: 2 },
    [...subscriber("a", pool, { shard: 0 }), ...leave("a"), ...repeat(40, publish("job/0")), settle],
    [connect("a", { ...slow, shard: 1 }), settle, ...leave("a"), connect("b", { shard: 1 })],
    [{ do: "publish", client: "b", topic: "job/0", qos: 1 }, settle, connect("p", { shard: 0 }), publish("job/0")],
    settle,
  ),
  jobCrossesJoin: history(
    { shards: 2 },
    [...subscriber("a", pool), ...leave("a"), publish("job/0", { qos: 2 })],
    [subscribe("p", pool), publish("job/0", { qos: 2 })],
  ),
  jobIsBound: history(
    { settings: { shared_subscription_mode: "sticky" } },
    [...subscriber("a", "$share/other/job/0"), subscribe("a", "$share/other/job/1"), settle, ...leave("a")],
    [...repeat(2, publish("job/0")), settle, connect("a", slow), ...subscriber("b", "$share/other/job/1")],
    [publish("job/1"), settle],
  ),
  jobPassesLargeJob: history({}, subscriber("a", pool, { ...slow, smallPackets: true }), [
    ...repeat(2, publish("job/0")),
    publish("job/0", { size: "large" }),
    settle,
    connect("a"),
  ]),
  jobOfOtherShard: history(
    { shards: 2 },
    [...subscriber("a", "$share/other/job/0", slow), subscribe("a", "$share/other/job/1"), settle],
    [...repeat(3, publish("job/0"), publish("job/1")), settle, connect("a", { ...slow, shard: 0 })],
    [publish("job/1"), { do: "run", passes: 12 }, publish("job/0"), connect("a", slow), publish("job/1")],
  ),
  crashRepeatsWill: history(
    {},
    [connect("p", { will: { topic: "t/1", qos: 0 } }), ...subscriber("a", "#"), { do: "close", client: "p" }],
    [...crashAfter("a < m0"), connect("a"), settle],
  ),
  crashUndoesRouting: history(
    {},
    [...subscriberAt(0, "a", "#"), publish("t/0", { qos: 2 })],
    [...crashAfter("a < m0"), connect("a"), settle],
  ),
  crashRepeatsInbox: history(
    { shards: 2, settings: queuesQos0, schedule: 3 },
    [...subscriberAt(0, "a", "#"), ...subscriber("b", "#"), publish("t/0", { qos: 2 })],
    crashAfter("p < pubrec"),
  ),
  crashRepeatsQueuedQos0: history({ settings: queuesQos0 }, absent, qos0, settle, failing, [
    publish("t/1", { retain: true }),
    wait,
    connect("a"),
    wait,
    { do: "crash" },
  ]),
  crashUndoesAssignment: history(
    {},
    [...subscriberAt(2, "a", pool), ...leave("a"), publish("job/0", { qos: 2 }), settle],
    [connect("b", { expirySeconds: 0 }), { do: "subscribe", client: "b", filter: pool, qos: 2 }],
    crashAfter("b < m0"),
  ),
  crashUndoesEnd: history({}, absent, connect("a", { expirySeconds: 2 }), crashAfter("a < connack"), wait),
  crashUndoesLongerExpiry: history(
    {},
    [...subscriber("a", "#", { expirySeconds: 2 }), ...leave("a"), failing, publish("t/1", { retain: true }), settle],
    [connect("a"), ...crashAfter("a < connack"), wait],
  ),
  revivedSession: history(
    {},
    [...absent, failing, connect("a", { cleanStart: true, expirySeconds: 0 }), ...crashAfter("a < connack")],
    [connect("p"), publish("t/0"), settle],
  ),
  willLosesQos2: history(
    {},
    [connect("b", { expirySeconds: 0, will: { topic: "t/0", qos: 2 } }), ...subscriberAt(2, "a", "#")],
    [failing, publish("t/1", { retain: true }), settle, { do: "close", client: "b" }, wait],
  ),
  statusFollowsInheritedQueue: history(
    {},
    [...absent, ...repeat(3, publish("t/0")), settle, { do: "restart" }, connect("a", slow)],
    [connect("p", { will }), settle, publish("t/1", { qos: 0 }), wait],
  ),
  responseFollowsUnstored: history({}, subscriber("a", "t/0", slow), full, publish("t/0"), settle, [
    { do: "store", state: "open" },
    publish("t/1"),
    settle,
  ]),
  replayFollowsUnstored: history(
    {},
    [publish("t/1", { retain: true }), ...subscriber("a", "t/0", slow), connect("b"), settle],
    [...full, publish("t/0"), settle, { do: "store", state: "open" }, subscribe("p", "+/1"), settle],
    [{ do: "publish", client: "b", topic: "job/1", qos: 1 }, settle],
  ),
  missesUnsubscribe: history(
    { shards: 3, settings: { shared_subscription_mode: "sticky" }, schedule: 8 },
    [...subscriber("a", pool, slow), ...repeat(2, publish("job/0")), settle],
    [
      { do: "unsubscribe", client: "a", filter: pool },
      { do: "run", passes: 10 },
    ],
    [publish("job/0"), settle, ...subscriber("b", pool)],
  ),
  heldAtTakeover: history(
    { shards: 3, settings: { max_queue_cache_bytes: 0 } },
    [...subscriber("b", pool, slow), ...subscriber("a", pool), subscribe("a", "t/0"), settle, ...leave("a")],
    [publish("t/0"), publish("job/0"), publish("job/0"), settle],
    [connect("a"), { do: "run", passes: 2 }, connect("a", slow), { do: "resume", client: "b" }, wait],
  ),
  waitsAtSmallMember: history({}, subscriber("a", pool, { ...slow, smallPackets: true }), [
    publish("job/0"),
    publish("job/0", { size: "large" }),
    settle,
    ...subscriber("b", pool),
    wait,
  ]),
};
