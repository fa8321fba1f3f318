import assert from "node:assert/strict";
import { test } from "node:test";
import { collectGarbage, heldBytes } from "../../../test/kit/collect-garbage.ts";
import { topicName } from "../../foundation/protocol/mod.ts";
import { Router, type RouterOptions } from "./router.ts";
import { withoutNoLocal } from "./subscription.ts";
import type { Topic } from "./topic-table.ts";
import { receivers, routeOf, subscribe, TestSubscriber } from "../../../test/fixtures/router/test-subscriber.ts";

function newRouter(copyPer: RouterOptions["copyPer"] = "session"): Router {
  return new Router({ topicCacheEntries: 64, topicLevelsMax: 20, copyPer });
}

test("a topic without subscribers has an empty route, until a client subscribes", () => {
  const router = newRouter();
  assert.deepEqual(receivers(router, "a/b"), []);
  const subscription = subscribe(router, new TestSubscriber("s"), "a/+");
  assert.deepEqual(receivers(router, "a/b"), ["s"]);
  router.unsubscribe(subscription);
  assert.deepEqual(receivers(router, "a/b"), []);
});

test("a client with several matching filters gets one copy, with the highest QoS and all identifiers", () => {
  const router = newRouter();
  const client = new TestSubscriber("s");
  subscribe(router, client, "a/b", { qos: 0, identifier: 7 });
  subscribe(router, client, "a/+", { qos: 2, identifier: 8 });
  subscribe(router, client, "#", { qos: 1 });
  subscribe(router, client, "a/#", { qos: 0, identifier: 9, retainAsPublished: true });
  const { direct } = routeOf(router, "a/b");
  assert.equal(direct.length, 1);
  assert.equal(direct[0]?.qos, 2);
  assert.equal(direct[0]?.retainAsPublished, true);
  assert.deepEqual(direct[0]?.identifiers?.toSorted(), [7, 8, 9]);
});

test("overlapping subscriptions of one client do not affect other clients", () => {
  const router = newRouter();
  const [one, two] = [new TestSubscriber("1"), new TestSubscriber("2")];
  subscribe(router, one, "a/b", { qos: 1, identifier: 1 });
  subscribe(router, two, "a/b", { qos: 0, identifier: 2 });
  subscribe(router, one, "a/#", { qos: 2, identifier: 3 });
  const { direct } = routeOf(router, "a/b");
  const entries = direct.map(({ subscriber, qos, identifiers }) => [subscriber.clientId, qos, identifiers?.toSorted()]);
  assert.deepEqual(entries.toSorted(), [
    ["1", 2, [1, 3]],
    ["2", 0, [2]],
  ]);
});

test("one copy for each subscription if that is configured", () => {
  const router = newRouter("subscription");
  const client = new TestSubscriber("s");
  subscribe(router, client, "a/b", { qos: 0, identifier: 1 });
  subscribe(router, client, "a/+", { qos: 2, identifier: 2 });
  const copies = routeOf(router, "a/b").direct.map(({ qos, identifiers }) => [qos, identifiers]);
  assert.deepEqual(copies.toSorted(), [
    [0, [1]],
    [2, [2]],
  ]);
});

test("new options of a subscription hold for the next message, merged or not", () => {
  const router = newRouter();
  const client = new TestSubscriber("s");
  const subscription = subscribe(router, client, "a/b", { qos: 0 });
  assert.equal(routeOf(router, "a/b").direct[0]?.qos, 0);
  subscribe(router, client, "a/+", { qos: 0 });
  assert.equal(routeOf(router, "a/b").direct[0]?.qos, 0);
  router.update(subscription, { qos: 1, noLocal: false, retainAsPublished: false, retainHandling: 0 }, 4);
  assert.deepEqual(
    routeOf(router, "a/b").direct.map(({ qos, identifiers }) => [qos, identifiers]),
    [[1, [4]]],
  );
});

test("what No Local leaves of overlapping subscriptions is the rest of them", () => {
  const router = newRouter();
  const client = new TestSubscriber("s");
  subscribe(router, client, "a/b", { qos: 2, noLocal: true, identifier: 1 });
  subscribe(router, client, "a/+", { qos: 1, identifier: 2 });
  const merged = routeOf(router, "a/b").direct[0];
  assert.ok(merged !== undefined);
  assert.deepEqual([merged.qos, merged.noLocal, merged.identifiers?.toSorted()], [2, true, [1, 2]]);
  const rest = withoutNoLocal(merged);
  assert.deepEqual([rest?.qos, rest?.identifiers], [1, [2]]);
  subscribe(router, client, "#", { qos: 0, identifier: 3 });
  const more = withoutNoLocal(routeOf(router, "a/b").direct[0] ?? merged);
  assert.deepEqual([more?.qos, more?.identifiers?.toSorted()], [1, [2, 3]]);
});

test("No Local on all of a client's subscriptions leaves nothing for itself", () => {
  const router = newRouter();
  const client = new TestSubscriber("s");
  const alone = subscribe(router, client, "a/b", { noLocal: true });
  assert.equal(withoutNoLocal(alone), null);
  subscribe(router, client, "a/+", { noLocal: true });
  const [merged] = routeOf(router, "a/b").direct;
  assert.ok(merged !== undefined);
  assert.equal(withoutNoLocal(merged), null);
});

test("one subscription's merged copy does not grow when the route is rebuilt", () => {
  const router = newRouter();
  const client = new TestSubscriber("s");
  subscribe(router, client, "a/b", { identifier: 1 });
  subscribe(router, client, "a/+", { identifier: 2 });
  for (let round = 0; round < 3; round++) {
    assert.equal(routeOf(router, "a/b").direct[0]?.identifiers?.length, 2);
    subscribe(router, new TestSubscriber(`other ${round}`), "a/b");
  }
});

test("a shared and an ordinary subscription are independent: both give a copy", () => {
  const router = newRouter();
  const client = new TestSubscriber("s");
  subscribe(router, client, "a/b");
  subscribe(router, client, "$share/g/a/b");
  subscribe(router, client, "$share/h/a/+");
  const { direct, shared } = routeOf(router, "a/b");
  assert.equal(direct.length, 1);
  assert.deepEqual(shared.map(({ shareName }) => shareName).toSorted(), ["g", "h"]);
});

test("groups of the same name with different filters are different groups", () => {
  const router = newRouter();
  const [one, two] = [new TestSubscriber("1"), new TestSubscriber("2")];
  const first = subscribe(router, one, "$share/g/a");
  const second = subscribe(router, two, "$share/g/+");
  const third = subscribe(router, two, "$share/g/a");
  assert.notEqual(first.group, second.group);
  assert.equal(first.group, third.group);
});

test("a group without members is gone", () => {
  const router = newRouter();
  const subscription = subscribe(router, new TestSubscriber("s"), "$share/g/a");
  assert.equal(routeOf(router, "a").shared.length, 1);
  router.unsubscribe(subscription);
  assert.equal(routeOf(router, "a").shared.length, 0);
});

test("subscriptions are counted, and shared subscriptions also separately", () => {
  const router = newRouter();
  const client = new TestSubscriber("s");
  const subscriptions = ["a", "#", "$share/g/a"].map((filter) => subscribe(router, client, filter));
  assert.deepEqual([router.subscriptionCount, router.sharedSubscriptionCount], [3, 1]);
  for (const subscription of subscriptions) router.unsubscribe(subscription);
  assert.deepEqual([router.subscriptionCount, router.sharedSubscriptionCount], [0, 0]);
});

test("routes of thousands of subscribers to many topics push each other out, so that memory is bounded", () => {
  const router = new Router({ topicCacheEntries: 65_536, topicLevelsMax: 20, copyPer: "session" });
  for (let index = 0; index < 5000; index++) subscribe(router, new TestSubscriber(`device${index}`), "orders/#");
  const monitor = new TestSubscriber("monitor");
  subscribe(router, monitor, "#");
  // 40 KB for each of them, and 16 MB for all.
  for (let index = 0; index < 1000; index++) routeOf(router, `orders/${index}`);
  assert.ok(router.topics.size <= 450, `${router.topics.size} topics`);
  assert.equal(receivers(router, "orders/0").length, 5001);
});

test("a filter of many levels takes little memory for each of them", () => {
  const router = newRouter();
  const client = new TestSubscriber("s");
  collectGarbage();
  const before = process.memoryUsage().heapUsed;
  for (let index = 0; index < 200; index++) subscribe(router, client, `${index}${"/a".repeat(126)}/+`);
  collectGarbage();
  const perLevel = (process.memoryUsage().heapUsed - before) / 200 / 128;
  assert.ok(perLevel < 120, `${perLevel} bytes`);
});

for (const [what, filterOf] of [
  ["plain", (index: number) => `devices/${index}/state`],
  ["long", (index: number) => `${index}${"\u0101".repeat(10_000)}`],
  ["with a wildcard", (index: number) => `devices/${index}/+`],
  ["with many levels", (index: number) => `${index}${"/a".repeat(126)}/+`],
  ["shared", (index: number) => `$share/group ${index}/devices/${index}`],
] as const) {
  test(`subscriptions that are ${what} take no more memory than they count, and count nothing when gone`, () => {
    const router = newRouter();
    const client = new TestSubscriber("s");
    collectGarbage();
    const before = process.memoryUsage().heapUsed;
    // The total must be far larger than what V8's compiler allocates meanwhile.
    const all = Array.from({ length: filterOf(0).length < 100 ? 16_000 : 1000 }, (_, index) =>
      subscribe(router, client, Buffer.from(filterOf(index)).toString()),
    );
    collectGarbage();
    const taken = process.memoryUsage().heapUsed - before;
    assert.ok(taken < router.subscriptionBytes, `${taken} bytes taken, ${router.subscriptionBytes} counted`);
    for (const subscription of all) router.unsubscribe(subscription);
    assert.equal(router.subscriptionBytes, 0);
  });
}

test("adding and removing a million subscriptions leaks no memory", () => {
  const router = newRouter();
  const client = new TestSubscriber("s");
  let rounds = 0;
  const round = (): void => {
    rounds++;
    const subscriptions = Array.from({ length: 20_000 }, (_, index) =>
      subscribe(router, client, index % 2 === 0 ? `dev/${rounds}/${index}/+` : `dev/${rounds}/${index}`),
    );
    for (const subscription of subscriptions) router.unsubscribe(subscription);
  };
  round();
  collectGarbage();
  const before = process.memoryUsage().heapUsed;
  for (let count = 0; count < 10; count++) round();
  collectGarbage();
  const grown = process.memoryUsage().heapUsed - before;
  assert.ok(grown < 1_000_000, `${grown} bytes more`);
});

test("a filter does not keep in memory a longer one that began like it and is gone", () => {
  const router = newRouter();
  const client = new TestSubscriber("s");
  collectGarbage();
  const before = process.memoryUsage().heapUsed;
  for (let index = 0; index < 100; index++) {
    const first = `a level with a name of some length ${index}`;
    // Read from bytes, as filters are: a text that was put together would not be in one piece.
    const long = subscribe(router, client, Buffer.from(`${first}/${"x".repeat(60_000)}/+`).toString());
    subscribe(router, client, `${first}/+`);
    router.unsubscribe(long);
  }
  collectGarbage();
  const taken = process.memoryUsage().heapUsed - before;
  assert.ok(taken < 1_000_000, `${taken} bytes for a hundred short filters`);
});

test("a topic that a client has an alias for keeps neither a route nor other names in memory forever", () => {
  const router = newRouter();
  const client = new TestSubscriber("s");
  for (let index = 0; index < 1000; index++) subscribe(router, client, `+/${index}/#`, { identifier: index + 1 });
  for (let index = 0; index < 1000; index++) subscribe(router, client, `+/+/${index}`, { identifier: index + 1 });
  for (let index = 0; index < 1000; index++) subscribe(router, new TestSubscriber(`${index}`), "#");
  const topicOf = (name: string): Topic => {
    const topic = router.topics.findName(topicName(name));
    router.route(topic);
    return topic;
  };
  const before = heldBytes();
  const aliases = Array.from({ length: 1000 }, (_, index) => {
    const topic = topicOf(`${index}/7/8`);
    topic.aliased();
    for (let other = 0; other < 10; other++) topicOf(`${"x".repeat(1600)}/${index}/${other}`);
    return topic;
  });
  const taken = heldBytes() - before;
  assert.ok(taken < 2_000_000, `${taken} bytes for a thousand topics`);
  for (const topic of aliases) assert.equal(router.route(topic).direct.length, 1001);
  assert.equal(aliases[0]?.bytes.toString(), "0/7/8");
});

test("of the copies for several identifiers, the copy with the highest QoS is first", () => {
  const router = newRouter("identifier");
  const client = new TestSubscriber("s");
  subscribe(router, client, "#", { qos: 0, identifier: 1 });
  subscribe(router, client, "a/#", { qos: 2, identifier: 2 });
  subscribe(router, client, "a/b", { qos: 1, identifier: 3 });
  assert.deepEqual(
    routeOf(router, "a/b").direct.map(({ qos }) => qos),
    [2, 1, 0],
  );
});

test("a flood of new topics is routed without replacing the cached topics", () => {
  const router = newRouter();
  const find = (name: string): Topic => router.topics.findName(topicName(name));
  const flood = (first: number): void => {
    for (let index = first; index < first + 500; index++) assert.deepEqual(receivers(router, `a/${index}`), ["s"]);
  };
  subscribe(router, new TestSubscriber("s"), "a/+");
  router.topics.onTick();
  flood(0);
  const cached = router.topics.page(0, 100, () => true).names;
  flood(500);
  assert.deepEqual(router.topics.page(0, 100, () => true).names, cached);
  router.topics.onTick();
  assert.equal(find("a/new"), find("a/new"));
});

test("an expensive route is cached during a flood of new topics", () => {
  const router = newRouter();
  for (let index = 0; index < 100; index++)
    subscribe(router, new TestSubscriber(`${index}`), index < 50 ? "a/b" : "a/+");
  router.topics.onTick();
  for (let index = 0; index < 500; index++) routeOf(router, `other/${index}`);
  assert.equal(routeOf(router, "a/b"), routeOf(router, "a/b"));
});
