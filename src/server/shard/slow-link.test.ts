import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { test } from "node:test";
import { delayedPublish } from "../../processing/builtins/mod.ts";
import { LinkState, type ShardEnd, timeouts } from "../../mqtt/mesh/mod.ts";
import { testFolder } from "../../../test/fixtures/store/journal-kind.ts";
import { DurableCluster } from "../../../test/fixtures/shard/durable-cluster.ts";
import { tickMilliseconds } from "./ticker.ts";

const large = randomBytes(1_500_000);

/** The shard that shard 1 sees on another node. */
const remote = 2;

/** Two publishers, and a subscriber behind a link whose window is much smaller than a large payload. */
async function slowLink(filter = "a") {
  const stack = new AsyncDisposableStack();
  const folder = stack.use(testFolder()).path;
  const cluster = stack.use(await DurableCluster.start({ folder, shards: 2, seed: 5, leaseMilliseconds: 60_000 }));
  const state = new LinkState();
  state.setLoad(0, 50_000);
  let progress = 0;
  Object.assign(cluster.network.carrier(1), { isDistributed: true, progress: () => ++progress, stateOf: () => state });
  cluster.crash(0);
  await cluster.replace();
  const elapse = async (steps: number, milliseconds = 5): Promise<void> => {
    for (let step = 0; step < steps; step++) await cluster.advance(milliseconds / 1000);
  };
  const [publisher, bystander, subscriber] = [cluster.stream(1), cluster.stream(1), cluster.stream(remote)];
  for (const [name, client] of Object.entries({ publisher, bystander, subscriber })) client.connect(name);
  subscriber.subscribe(filter, { qos: 0 });
  await cluster.settled();
  state.confirm(cluster.clock.now());
  for (const client of [publisher, bystander, subscriber]) client.take();
  return {
    cluster,
    state,
    elapse,
    publisher,
    bystander,
    subscriber,
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}

/** A slow link whose window is full until `open` is called. Small messages still fit into the second window. */
async function fullLink(filter = "a") {
  const site = await slowLink(filter);
  const carrier = site.cluster.network.carrier(1);
  const waiting = carrier.waiting.bind(carrier);
  carrier.waiting = (shard) => waiting(shard) + 60_000;
  return { ...site, open: () => void (carrier.waiting = waiting) };
}

function sizesAt({ subscriber }: Awaited<ReturnType<typeof slowLink>>) {
  return subscriber.take().map((packet) => packet.type === "publish" && packet.payload.length);
}

for (const [kind, filter, change] of [
  ["message", "a", {}],
  ["retained message", "a", { retain: true, qos: 1 }],
  ["message for a shared group", "$share/g/a", {}],
] as const) {
  test(`a large ${kind} that waits for a link delays only its publisher`, async () => {
    await using site = await fullLink(filter);
    site.publisher.publish("a", large, { ...change, properties: { contentType: "image/png" } });
    site.publisher.publish("a", "next");
    site.publisher.disconnect();
    await site.elapse(2);
    site.bystander.subscribe("b", { qos: 0 });
    site.bystander.publish("a", "other");
    await site.elapse(1);
    assert.deepEqual([site.bystander.take()[0]?.type, site.subscriber.take().length], ["suback", 1]);
    site.open();
    await site.elapse(30);
    const first = site.subscriber.inbox.shift();
    assert.ok(first?.type === "publish" && large.equals(first.payload));
    assert.deepEqual([first.properties.contentType, ...site.subscriber.words()], ["image/png", "next qos0"]);
  });
}

test("a waiting paced message from the server does not delay the messages of clients", async () => {
  await using site = await fullLink();
  const report = site.cluster.actions[1]?.publish({ topic: "a", payload: large, qos: 1, paced: true });
  await site.elapse(2);
  site.bystander.publish("a", "other");
  await site.elapse(1);
  site.open();
  await site.elapse(30);
  assert.deepEqual([sizesAt(site), await report], [[5, large.length], { outcome: "matched" }]);
});

const flowOutput = [
  { topic: "a", payload: "1", qos: 1 },
  { topic: "a", payload: large, qos: 1 },
  { topic: "a", payload: "333", qos: 1 },
] as const;

test("a waiting message from a flow delays only the later messages of that flow", async () => {
  await using site = await fullLink();
  const taken = site.cluster.actions[1]?.publishInOrder(flowOutput, () => assert.fail(), { mayWait: () => true });
  await site.elapse(2);
  site.bystander.publish("a", "other");
  await site.elapse(1);
  site.open();
  await site.elapse(30);
  assert.deepEqual([sizesAt(site), await taken], [[1, 5, large.length, 3], 3]);
});

test("a flow's batch that cannot wait any longer is neither sent nor confirmed", async () => {
  await using site = await fullLink();
  const carrier = site.cluster.network.carrier(remote);
  carrier.hold(1);
  let isRunning = true;
  const taken = site.cluster.actions[1]?.publishInOrder(flowOutput, () => assert.fail(), { mayWait: () => isRunning });
  await site.elapse(3);
  isRunning = false;
  await site.elapse(2);
  assert.equal(await taken, 1);
  site.open();
  carrier.release(1);
  await site.elapse(2);
  assert.deepEqual(sizesAt(site), [1]);
});

test("a flow's large message is not confirmed if its wait ends while it is in transit", async () => {
  await using site = await slowLink();
  site.cluster.network.carrier(remote).hold(1);
  const taken = site.cluster.actions[1]?.publishInOrder(flowOutput.slice(0, 2), () => assert.fail(), {
    mayWait: () => false,
  });
  await site.elapse(2, 100);
  assert.equal(await taken, 1);
});

test("delayed messages are dropped if their sender loses its access while they wait for a link", async () => {
  await using site = await fullLink();
  let revoked = "";
  site.cluster.shards[1]?.hooks.use([{ name: "delayed", hooks: delayedPublish() }]);
  site.cluster.shards[1]?.delayed.start({ allows: ({ publisherId }) => publisherId !== revoked, release() {} });
  site.cluster.network.carrier(remote).hold(1);
  for (const payload of [large, "333"]) site.publisher.publish("$delayed/1/a", payload);
  site.bystander.publish("$delayed/1/a", large.subarray(1));
  await site.elapse(13, 100);
  revoked = "publisher";
  site.open();
  site.cluster.network.carrier(remote).release(1);
  await site.elapse(80, 20);
  assert.deepEqual(sizesAt(site), [large.length - 1]);
});

test("a waiting delayed message delays only the later delayed messages of its publisher", async () => {
  await using site = await fullLink();
  site.cluster.shards[1]?.hooks.use([{ name: "delayed", hooks: delayedPublish() }]);
  site.cluster.shards[1]?.delayed.start();
  site.publisher.publish("$delayed/1/a", large);
  site.publisher.publish("$delayed/1/a", "333");
  site.bystander.publish("$delayed/1/a", "other");
  await site.elapse(70, 20);
  site.open();
  await site.elapse(30, 20);
  assert.deepEqual(sizesAt(site), [5, large.length, 3]);
});

test("a large delayed message does not use the link before it is due", async () => {
  await using site = await fullLink();
  site.cluster.shards[1]?.hooks.use([{ name: "delayed", hooks: delayedPublish() }]);
  site.publisher.publish("$delayed/60/a", large);
  site.publisher.publish("a", "next");
  await site.elapse(2);
  assert.deepEqual(site.subscriber.words(), ["next qos0"]);
});

test("a burst of small messages waits at its publisher while the link is full", async () => {
  await using site = await slowLink();
  site.cluster.network.carrier(remote).hold(1);
  for (let index = 0; index < 20; index++) {
    site.publisher.publish("a", large.subarray(0, 20_000));
    await site.elapse(1);
  }
  site.bystander.publish("b", "", { qos: 1 });
  await site.elapse(1);
  const inTransit = site.cluster.network.carrier(1).waiting(remote);
  assert.deepEqual(site.bystander.words(), ["puback #1 0x10"]);
  site.cluster.network.carrier(remote).release(1);
  await site.elapse(10);
  assert.ok(inTransit < 130_000, `${inTransit}`);
  assert.equal(site.subscriber.take().length, 20);
});

/** A client with a Keep Alive of one second, whose large message waits until the test releases the link. */
async function waitingPublisher({ cluster, elapse }: Awaited<ReturnType<typeof slowLink>>) {
  const client = cluster.stream(1);
  client.connect("camera", { keepAlive: 1 });
  await cluster.settled();
  client.take();
  client.publish("a", large);
  await elapse(1);
  return client;
}

test("a PINGREQ behind a waiting message gets exactly one PINGRESP, within half of the Keep Alive", async () => {
  await using site = await fullLink();
  const client = await waitingPublisher(site);
  await site.elapse(8, 100);
  assert.deepEqual(client.take(), []);
  client.publish("a", "before");
  client.send({ type: "pingreq" });
  client.publish("a", "after");
  await site.elapse(4, 100);
  assert.deepEqual(client.take(), [{ type: "pingresp" }]);
  site.open();
  await site.elapse(40);
  assert.equal(site.subscriber.inbox.shift()?.type, "publish");
  assert.deepEqual([site.subscriber.words(), client.take()], [["before qos0", "after qos0"], []]);
});

test("a publisher gets PINGRESPs unasked only while a full link keeps its input from being read", async () => {
  await using site = await fullLink();
  const client = await waitingPublisher(site);
  client.publish("a", large.subarray(0, 100_000));
  await site.elapse(8, 100);
  assert.deepEqual([client.take(), site.bystander.take()], [[{ type: "pingresp" }], []]);
  site.open();
  await site.elapse(40);
  client.take();
  await site.elapse(8, 100);
  assert.deepEqual([site.subscriber.take().length, client.take()], [2, []]);
});

test("the publisher of a large message continues when the receiving node fails", async () => {
  await using site = await fullLink();
  site.publisher.publish("a", large, { qos: 1 });
  await site.elapse(2);
  assert.deepEqual(site.publisher.words(), []);
  site.cluster.crash(remote);
  await site.elapse(2);
  assert.equal(site.publisher.take()[0]?.type, "puback");
});

test("one large message is in transit at a time, and other messages pass before the next", async () => {
  await using site = await slowLink();
  site.cluster.network.carrier(remote).hold(1);
  for (let count = 0; count < 3; count++) site.publisher.publish("a", large);
  await site.elapse(5, 100);
  site.bystander.publish("a", "other");
  await site.elapse(1);
  const inTransit = site.cluster.network.carrier(1).waiting(remote);
  site.cluster.network.carrier(remote).release(1);
  await site.elapse(30);
  assert.ok(inTransit < large.length * 1.02, `${inTransit}`);
  assert.deepEqual(sizesAt(site), [large.length, 5, large.length, large.length]);
});

/** Holds the batches for the remote shard for eight seconds, like a large frame that makes progress. */
async function behindLargeFrame({ cluster, state, elapse }: Awaited<ReturnType<typeof slowLink>>, act: () => void) {
  cluster.network.carrier(remote).hold(1);
  act();
  for (let step = 0; step < 80; step++) {
    state.transferring(cluster.clock.now());
    await elapse(1, 100);
  }
}

for (const [qos, type] of [
  [1, "puback"],
  [2, "pubrec"],
] as const) {
  test(`a large QoS ${qos} message is acknowledged only after it has crossed a slow link`, async () => {
    await using site = await slowLink();
    await behindLargeFrame(site, () => {
      site.publisher.publish("a", large, { qos });
      site.bystander.publish("b", "", { qos });
    });
    const early = [site.publisher.take(), site.bystander.take()[0]?.type];
    site.cluster.network.carrier(remote).release(1);
    await site.elapse(2);
    assert.deepEqual([...early, site.publisher.take()[0]?.type, sizesAt(site)], [[], type, type, [large.length]]);
  });
}

/** Publishes a large message in each way. Returns a function that takes the responses so far. */
const largePublishers: Record<string, (site: Awaited<ReturnType<typeof slowLink>>) => () => unknown[]> = {
  client({ publisher }) {
    publisher.publish("a", large, { qos: 1 });
    return () => publisher.words();
  },
  request({ cluster }) {
    const outcomes: string[] = [];
    void cluster.actions[1]?.publish({ ...flowOutput[1], paced: true }).then(({ outcome }) => outcomes.push(outcome));
    return () => outcomes.splice(0);
  },
  flow({ cluster }) {
    const counts: number[] = [];
    void cluster.actions[1]
      ?.publishInOrder(flowOutput.slice(0, 2), () => assert.fail(), { mayWait: () => true })
      .then((count) => counts.push(count));
    return () => counts.splice(0);
  },
};

for (const [kind, confirmation, refusal] of [
  ["client", "puback #1", "disconnect 0x9c"],
  ["request", "matched", "refused"],
  ["flow", 2, 1],
] as const) {
  for (const end of ["the link recovers", "the other node fails", "its node is cut off"] as const) {
    test(`a ${kind} whose large message stalls in transit gets a response when ${end}`, async (t) => {
      await using site = await slowLink();
      const { network, journals } = site.cluster;
      network.carrier(remote).hold(1);
      const responses = largePublishers[kind]?.(site) ?? assert.fail();
      await site.elapse(2, 100);
      Object.assign(network.carrier(1), {
        progress: () => (network.carrier(1).waiting(remote) < large.length ? site.cluster.clock.now() : 0),
      });
      await site.elapse(25, 100);
      site.bystander.send({ type: "pingreq" });
      const early = responses();
      if (end === "the link recovers") network.carrier(remote).release(1);
      else if (end === "the other node fails") site.cluster.crash(remote);
      else t.mock.getter(journals[1] ?? assert.fail(), "state", () => "cut_off");
      await site.elapse(12, 100);
      const late = responses();
      t.mock.restoreAll();
      if (end === "its node is cut off") network.carrier(remote).release(1);
      assert.deepEqual([early, late], [[], [end === "its node is cut off" ? refusal : confirmation]]);
      assert.deepEqual(site.bystander.take(), [{ type: "pingresp" }]);
    });
  }
}

for (const retain of [false, true]) {
  for (const isLost of [false, true]) {
    test(`a resent large QoS 2 message arrives once (retain: ${retain}, lost by the link: ${isLost})`, async (t) => {
      await using site = await slowLink();
      const device = await site.cluster.persistent(1, "device");
      if (isLost) t.mock.method(site.cluster.network.carrier(1), "send", () => {});
      device.publish("a", large, { qos: 2, packetId: 7, retain });
      await site.elapse(4);
      site.cluster.crash(1);
      const resumed = await site.cluster.persistent(await site.cluster.replace(), "device");
      resumed.publish("a", large, { qos: 2, packetId: 7, retain, dup: true });
      await site.elapse(4);
      assert.deepEqual([resumed.take().at(-1)?.type, sizesAt(site)], ["pubrec", [large.length]]);
    });
  }
}

test("a SUBACK waits behind a large frame, and times out only when the frame stops moving", async () => {
  await using site = await slowLink();
  await behindLargeFrame(site, () => site.bystander.subscribe("b", { qos: 0 }));
  assert.deepEqual(site.bystander.take(), []);
  await site.elapse(11, 100);
  site.cluster.network.carrier(remote).release(1);
  assert.equal(site.bystander.take()[0]?.type, "suback");
});

test("a client is not connected twice while its claim is behind a large frame", async () => {
  await using site = await slowLink();
  const second = site.cluster.stream(1);
  await behindLargeFrame(site, () => second.connect("subscriber"));
  assert.deepEqual(second.words(), []);
  site.cluster.network.carrier(remote).release(1);
  await site.elapse(2);
  assert.deepEqual([site.subscriber.words(), second.words()], [["disconnect 0x8e"], ["connack"]]);
});

test("a shard ticks once per heartbeat, as the timeouts of the mesh assume", () => {
  assert.equal(tickMilliseconds, timeouts.heartbeat);
});

test("a node that may have been evicted acknowledges nothing until its membership is confirmed", async () => {
  await using site = await slowLink();
  await site.elapse(10, 100);
  site.publisher.publish("unknown", "", { qos: 1 });
  site.bystander.publish("a", "live");
  await site.elapse(3, 100);
  assert.deepEqual([site.publisher.words(), site.subscriber.words()], [[], ["live qos0"]]);
  site.state.confirm(site.cluster.clock.now());
  await site.elapse(2, 100);
  assert.deepEqual(site.publisher.words(), ["puback #1 0x10"]);
});

/** Lets shard 1 see the end of the remote shard, whose link has worked until then. */
function endRemote({ cluster }: Awaited<ReturnType<typeof slowLink>>, end: ShardEnd): void {
  const carrier = cluster.network.carrier(1);
  const { onGone } = carrier;
  carrier.onGone = (shard) => onGone(shard, end);
  cluster.crash(remote);
}

for (const filter of ["c", "$share/g/c"]) {
  test(`a persistent SUBACK for ${filter} waits until the confirmation of an evicted node has expired`, async () => {
    await using site = await slowLink();
    const device = await site.cluster.persistent(1, "device");
    device.take();
    endRemote(site, "evicted");
    device.subscribe(filter, { qos: 1 });
    site.bystander.subscribe("b", { qos: 1 });
    await site.elapse(10, 95);
    assert.deepEqual([device.words(), site.bystander.take()[0]?.type], [[], "suback"]);
    await site.elapse(1, 100);
    assert.equal(device.take()[0]?.type, "suback");
  });
}

test("subscribeClient waits for a persistent session until an evicted node's confirmation has expired", async () => {
  await using site = await slowLink();
  await site.cluster.persistent(1, "device");
  endRemote(site, "evicted");
  const codes: unknown[] = [];
  void site.cluster.actions[1]?.subscribeClient("device", "c", { qos: 1 }).then((code) => codes.push(code));
  await site.elapse(10, 95);
  assert.deepEqual(codes, []);
  await site.elapse(2, 100);
  assert.deepEqual(codes, [1]);
});

test("a persistent SUBACK does not wait for a shard that has reported its end", async () => {
  await using site = await slowLink();
  const device = await site.cluster.persistent(1, "device");
  device.take();
  endRemote(site, "stopped");
  device.subscribe("c", { qos: 1 });
  await site.elapse(2);
  assert.equal(device.take()[0]?.type, "suback");
});

test("a persistent SUBACK of a new shard waits for nodes that were evicted just before it started", async () => {
  await using site = await slowLink();
  const { network } = site.cluster;
  const add = network.add.bind(network);
  network.add = () => Object.assign(add(), { isDistributed: true });
  site.cluster.crash(1);
  const device = await site.cluster.persistent(await site.cluster.replace(), "device");
  device.take();
  device.subscribe("c", { qos: 1 });
  await site.elapse(5, 100);
  assert.deepEqual(device.words(), []);
  await site.elapse(6, 100);
  assert.equal(device.take()[0]?.type, "suback");
});
