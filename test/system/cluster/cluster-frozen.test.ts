import assert from "node:assert/strict";
import { after, before, describe, it, type TestContext } from "node:test";
import type { IClientOptions } from "mqtt";
import { SkipTest } from "../../kit/mod.ts";
import { oneMachine, TestCluster } from "./cluster-processes.ts";
import type { MqttJs } from "../kit/mqttjs-client.ts";

/**
 * So long that no failover can help a test. The simulation checks how quickly clients connect, because that time
 * depends on the load of this machine.
 */
const leaseSeconds = 60;

const clean: IClientOptions = { clean: true, properties: { sessionExpiryInterval: 0 } };

async function textsOf(subscriber: MqttJs, count: number): Promise<string[]> {
  return (await subscriber.receive(count)).map(({ text }) => text);
}

describe("three nodes, of which one is frozen", () => {
  let cluster: TestCluster | null = null;
  let reason = "";

  before(async () => {
    try {
      cluster = await TestCluster.start(await oneMachine(3), leaseSeconds);
    } catch (error) {
      if (!(error instanceof SkipTest)) throw error;
      reason = error.message;
    }
  });
  after(() => cluster?.[Symbol.asyncDispose]());

  const test = (name: string, body: (nodes: TestCluster) => Promise<void>): void =>
    void it(name, async (context: TestContext) => {
      const nodes = cluster;
      if (nodes === null) return context.skip(reason);
      try {
        return await nodes.inTime(() => body(nodes));
      } finally {
        for (const process of [nodes.etcd, nodes.node(2).process]) process.signal("SIGCONT");
      }
    });

  test("create and move sessions, which get the messages that the frozen node accepts later", async (nodes) => {
    await using old = await nodes.client(0, { clientId: "mover" });
    await old.client.subscribeAsync("data/#", { qos: 2 });
    await using frozen = await nodes.client(2, clean);
    await nodes.node(2).process.pause();
    const early = frozen.client.publishAsync("data/a", "early", { qos: 2 });

    await using moved = await nodes.client(1, { clientId: "mover" });
    await using created = await nodes.client(0, { clientId: "created" });
    // The SUBACK waits for the frozen node.
    const subscribed = created.client.subscribeAsync("fresh", { qos: 1 });
    await using healthy = await nodes.client(0, clean);
    await healthy.client.publishAsync("data/a", "healthy", { qos: 2 });
    assert.deepEqual(await textsOf(moved, 1), ["healthy"]);

    const fresh = frozen.client.publishAsync("fresh", "fresh", { qos: 1 });
    nodes.node(2).process.signal("SIGCONT");
    await Promise.all([early, fresh, subscribed]);
    await frozen.client.publishAsync("data/a", "late", { qos: 2 });
    assert.deepEqual(await textsOf(moved, 2), ["early", "late"]);
    assert.deepEqual(await textsOf(created, 1), ["fresh"]);
  });

  test("keep the retained status of a client that has left the frozen node", async (nodes) => {
    const will = { topic: "status", payload: Buffer.from("offline"), qos: 1, retain: true } as const;
    await using older = await nodes.client(2, { ...clean, clientId: "device", will });
    await using witness = await nodes.client(2, clean);
    const closed = older.closed();
    await nodes.node(2).process.pause();
    await using newer = await nodes.client(0, { ...clean, clientId: "device" });
    await newer.client.publishAsync("status", "online", { qos: 1, retain: true });
    await newer.client.subscribeAsync(["status", "end"], { qos: 1 });
    nodes.node(2).process.signal("SIGCONT");
    await closed;
    await witness.client.publishAsync("end", "end", { qos: 1 });
    assert.deepEqual(await textsOf(newer, 2), ["online", "end"]);
  });

  test("accept clean sessions and deliver QoS 0 without a quorum", async (nodes) => {
    await Promise.all([nodes.etcd.pause(), nodes.node(2).process.pause()]);
    await using subscriber = await nodes.client(0, clean);
    await subscriber.client.subscribeAsync("live", { qos: 0 });
    await using publisher = await nodes.client(1, clean);
    await publisher.client.publishAsync("live", "now", { qos: 0 });
    assert.deepEqual(await textsOf(subscriber, 1), ["now"]);
  });
});
