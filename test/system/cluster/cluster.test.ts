import assert from "node:assert/strict";
import { after, before, describe, it, type TestContext } from "node:test";
import { SkipTest } from "../../kit/mod.ts";
import { type ClusterSite, oneMachine, TestCluster, type TestNode } from "./cluster-processes.ts";
import { MqttJs } from "../kit/mqttjs-client.ts";

describe("three nodes", () => {
  let cluster: TestCluster | null = null;
  let site: ClusterSite | null = null;
  let reason = "";

  before(async () => {
    try {
      site = await oneMachine(4);
      cluster = await TestCluster.start(site, 10, 3);
    } catch (error) {
      if (!(error instanceof SkipTest)) throw error;
      reason = error.message;
    }
  });
  after(() => cluster?.[Symbol.asyncDispose]());

  const test = (name: string, body: (nodes: TestCluster) => Promise<void>): void =>
    void it(name, async (context: TestContext) => {
      const nodes = cluster;
      if (nodes === null) context.skip(reason);
      else await nodes.inTime(() => body(nodes));
    });

  test("are one broker: a queue that was written at one node is read at another, in order", async (nodes) => {
    const away = await nodes.client(0, { clientId: "away" });
    await away.client.subscribeAsync("queue/#", { qos: 1 });
    await away.client.endAsync();
    const publisher = await nodes.client(1);
    for (let index = 0; index < 50; index++) await publisher.client.publishAsync("queue/a", `${index}`, { qos: 1 });
    const back = await nodes.client(2, { clientId: "away" });
    await expectInOrder(back, 50);
    await end(publisher, back);
  });

  test("deliver to subscribers of other nodes, and know the same retained messages", async (nodes) => {
    const publisher = await nodes.client(0);
    await publisher.client.publishAsync("kept/a", "retained", { qos: 1, retain: true });
    const subscriber = await nodes.client(1);
    await subscriber.client.subscribeAsync(["live/#", "kept/#"], { qos: 0 });
    assert.equal((await subscriber.next()).text, "retained");
    const other = await nodes.client(2);
    await other.client.publishAsync("live/a", "now", { qos: 0 });
    assert.equal((await subscriber.next()).text, "now");
    await end(publisher, subscriber, other);
  });

  test("close the old connection of a client that comes to another node", async ({ nodes }) => {
    const [a, b] = nodes as [TestNode, TestNode];
    const first = await MqttJs.connected(a, 5, { clientId: "twice" });
    const closed = first.closed();
    const second = await MqttJs.connected(b, 5, { clientId: "twice" });
    await closed;
    await end(second);
  });

  test("lose nothing that was acknowledged when one is killed: its client fails over to another", async (nodes) => {
    const client = await nodes.client(0, { clientId: "survivor" });
    await client.client.subscribeAsync("before/#", { qos: 1 });
    await client.client.endAsync();
    const publisher = await nodes.client(0);
    for (let index = 0; index < 20; index++) await publisher.client.publishAsync("before/a", `${index}`, { qos: 1 });
    const closed = publisher.closed();
    await nodes.kill(0);
    await closed;
    const back = await nodes.client(1, { clientId: "survivor" });
    await expectInOrder(back, 20);
    let [gone, ...others] = await nodes.sessionsOf();
    // The node that is asked looks at the others now and then.
    while (gone?.length !== 0 || new Set(others.flat()).size < 3) [gone, ...others] = await nodes.sessionsOf();
    assert.deepEqual(new Set(others.flat()), new Set([0, 1, 2]));
    await end(back);
  });

  test("take a node back that has returned, with its sessions", async (nodes) => {
    await nodes.startNode(0);
    const publisher = await nodes.client(2);
    await publisher.client.publishAsync("before/b", "later", { qos: 1 });
    const back = await nodes.client(0, { clientId: "survivor" });
    assert.equal((await back.next()).text, "later");
    await end(publisher, back);
  });

  test("give a node with an empty disk what it lacks, though the log has it no longer", async (nodes) => {
    const client = await nodes.client(1, { clientId: "copied" });
    await client.client.subscribeAsync("copy/#", { qos: 1 });
    await client.client.endAsync();
    const publisher = await nodes.client(2);
    for (let index = 0; index < 20; index++) await publisher.client.publishAsync("copy/a", `${index}`, { qos: 1 });
    await nodes.kill(1);
    await nodes.loseData(1);
    await nodes.startNode(1);
    const back = await nodes.client(1, { clientId: "copied" });
    await expectInOrder(back, 20);
    await end(publisher, back);
  });

  test("let a node that hung for too long join again, without its clients", async (nodes) => {
    const { process } = nodes.node(2);
    const client = await nodes.client(2, { clientId: "hung", keepalive: 0 });
    await client.client.subscribeAsync("hung/#", { qos: 1 });
    const closed = client.closed();
    await process.pause();
    const elsewhere = await nodes.client(0, { clientId: "hung" });
    process.signal("SIGCONT");
    await process.line(/node was evicted; disconnecting/);
    await closed;
    const publisher = await nodes.client(2);
    await publisher.client.publishAsync("hung/a", "found", { qos: 1 });
    assert.equal((await elsewhere.next()).text, "found");
    await end(publisher, elsewhere);
  });

  test("come back one by one after all were killed together, with what was acknowledged", async (nodes) => {
    const client = await nodes.client(1, { clientId: "powerless" });
    await client.client.subscribeAsync("power/#", { qos: 1 });
    await client.client.endAsync();
    const publisher = await nodes.client(2);
    await publisher.client.publishAsync("power/a", "kept", { qos: 1 });
    await end(publisher);
    await Promise.all([0, 1, 2].map((index) => nodes.kill(index)));
    // The others still count as running, and do not come before this one listens.
    await nodes.startNode(0);
    const back = await nodes.client(0, { clientId: "powerless" });
    assert.equal((await back.next()).text, "kept");
    await Promise.all([1, 2].map((index) => nodes.startNode(index)));
    await end(back);
  });

  test("add a fourth node and remove one permanently, while clients lose nothing", async (nodes) => {
    const [, second = "", , fourth = ""] = site?.nodes ?? [];
    const [away, live] = [await nodes.client(1, { clientId: "away" }), await nodes.client(0)];
    await away.client.subscribeAsync("grow/#", { qos: 1 });
    await away.client.endAsync();
    await live.client.subscribeAsync("grow/live", { qos: 1 });
    const refused = await nodes.launch(3).finished;
    assert.match(refused.output + refused.errors, /is not in this cluster.*akasa cluster join/);
    assert.match(await nodes.command("join", fourth), new RegExp(`node: "${fourth}"`));
    await nodes.startNode(3);
    const publisher = await nodes.client(3);
    for (let index = 0; index < 20; index++) await publisher.client.publishAsync("grow/a", `${index}`, { qos: 1 });
    assert.match(await nodes.command("leave", second), /took over its sessions/);
    assert.equal((await nodes.node(1).process.finished).exitCode, 0);
    const back = await nodes.client(3, { clientId: "away" });
    await expectInOrder(back, 20);
    await publisher.client.publishAsync("grow/live", "same connection", { qos: 1 });
    assert.equal((await live.next()).text, "same connection");
    const names = (await nodes.sessionsOf()).flat().toSorted();
    assert.deepEqual(names, [0, 1, 2, 3]);
    await end(publisher, back, live);
  });
});

/** The next messages are numbers, from 0 on. */
async function expectInOrder(client: MqttJs, count: number): Promise<void> {
  const texts = (await client.receive(count)).map(({ text }) => Number(text));
  assert.deepEqual(texts, [...texts.keys()]);
}

async function end(...clients: readonly MqttJs[]): Promise<void> {
  await Promise.all(clients.map(({ client }) => client.endAsync()));
}
