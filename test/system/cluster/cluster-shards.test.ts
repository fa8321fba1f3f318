import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it, type TestContext } from "node:test";
import { Lease, silentLogger, systemClock } from "../../../src/foundation/base/mod.ts";
import { EtcdClient, localNodeInfo, Membership, slotsMax } from "../../../src/server/cluster/mod.ts";
import { SkipTest, temporaryFolder } from "../../kit/mod.ts";
import { type ClusterSite, eventually, oneMachine, startEtcd, TestCluster } from "./cluster-processes.ts";
import type { MqttJs } from "../kit/mqttjs-client.ts";

/** Ends the thread of the publisher's shard. */
const crashHook = `export default { beforePublish(message) { if (message.topic === "crash") process.exit(1); } };`;

describe("two storage nodes and a stateless node with several shards", () => {
  /** The shard count of each node at its next start. */
  const shards = [2, 2, 2];
  const hook = join(temporaryFolder("cluster-shards"), "crash.mjs");
  /** Enough sessions on each node that the kernel almost certainly assigns some to each shard. */
  const clientIds = Array.from({ length: 24 }, (_, index) => `away-${index}`);
  let cluster: TestCluster | null = null;
  let http = "";
  let reason = "";

  const at: ClusterSite["at"] = (node, argv) => {
    if (node === null) return argv;
    const settings = [`SHARDS=${shards[node]}`, "CLUSTER_STORAGE_NODES=2", "SYS_INTERVAL_SECONDS=1", `HOOKS=${hook}`];
    return ["env", ...settings.map((setting) => `AKASA_${setting}`), ...argv];
  };

  before(async () => {
    try {
      writeFileSync(hook, crashHook);
      const site = await oneMachine(3);
      ({ http } = site);
      cluster = await TestCluster.start({ ...site, at }, 10);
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

  const api = async <Body>(nodes: TestCluster, path: string): Promise<Body> => {
    const response = await fetch(`http://${http}/api/v1${path}`, { headers: { authorization: `Bearer ${nodes.key}` } });
    return (await response.json()) as Body;
  };

  const shardCounts = async (nodes: TestCluster): Promise<number[]> =>
    (await api<{ nodes: { shards: number }[] }>(nodes, "/cluster")).nodes.map((node) => node.shards);

  /** Connects all sessions, spread over the given nodes. */
  const connectAll = (nodes: TestCluster, indexes: readonly number[]): Promise<MqttJs[]> =>
    Promise.all(clientIds.map((clientId, number) => nodes.client(indexes[number % indexes.length] ?? 0, { clientId })));

  /** Queues a message for all sessions, runs the fault, and checks that each session receives the message. */
  async function survives(nodes: TestCluster, text: string, fault: () => Promise<readonly number[]>): Promise<void> {
    const publisher = await nodes.client(2);
    await publisher.client.publishAsync("queue", text, { qos: 1 });
    await publisher.client.endAsync();
    const clients = await connectAll(nodes, await fault());
    // After a kill, the previous message may be delivered again.
    for (const client of clients) while ((await client.next()).text !== text);
    await Promise.all(clients.map(({ client }) => client.endAsync()));
  }

  test("report their shards, and count and list the clients of all shards", async (nodes) => {
    await eventually(async () => assert.deepEqual(await shardCounts(nodes), [2, 2, 2]));
    const clients = await connectAll(nodes, [0, 1, 2]);
    await Promise.all(clients.map(({ client }) => client.subscribeAsync("queue", { qos: 1 })));
    const { items } = await api<{ items: { clientId: string }[] }>(nodes, "/clients?search=away-");
    assert.deepEqual(items.map(({ clientId }) => clientId).toSorted(), clientIds.toSorted());
    await using reader = await nodes.client(0, { clean: true, properties: {} });
    await reader.client.subscribeAsync("$SYS/broker/clients/connected");
    while ((await reader.next()).text !== `${clientIds.length + 1}`);
    await Promise.all(clients.map(({ client }) => client.endAsync()));
  });

  test("deliver each message of a shared subscription to one member", async (nodes) => {
    const members = await Promise.all([0, 0, 1, 1, 2, 2].map((node) => nodes.client(node)));
    const texts = Array.from({ length: 30 }, (_, index) => `${index}`);
    const received: string[] = [];
    for (const { client } of members) {
      client.on("message", (_, payload) => void received.push(payload.toString()));
      await client.subscribeAsync("$share/group/work", { qos: 1 });
    }
    await Promise.all(texts.map((text) => (members.at(-1) as MqttJs).client.publishAsync("work", text, { qos: 1 })));
    await eventually(() => assert.deepEqual(received.toSorted(), texts.toSorted()));
    await Promise.all(members.map(({ client }) => client.endAsync()));
  });

  test("keep all sessions when one shard thread of a storage node and of a stateless node crashes", (nodes) =>
    survives(nodes, "crash", async () => {
      for (const node of [0, 2]) {
        const client = await nodes.client(node, { clean: true, properties: {} });
        const closed = client.closed();
        client.client.publish("crash", "");
        await Promise.all([closed, nodes.node(node).process.line(/shard crashed/)]);
      }
      return [2, 0, 1];
    }));

  test("fail over all slots of a killed node", (nodes) =>
    survives(nodes, "failover", async () => {
      await nodes.kill(0);
      await eventually(async () => assert.deepEqual(await shardCounts(nodes), [0, 4, 2]));
      return [1, 2];
    }));

  test("keep all sessions when nodes restart with more shards and with fewer shards", (nodes) =>
    survives(nodes, "resize", async () => {
      await nodes.node(2).process.stop();
      shards.splice(0, 3, 3, 2, 1);
      await nodes.startNode(2);
      await nodes.startNode(0);
      // Node 0 has reused the slot that node 2 gave up.
      await eventually(async () => assert.deepEqual(await shardCounts(nodes), [3, 2, 1]));
      return [0, 1, 2];
    }));

  test("keep all sessions when the whole cluster is killed, and one node starts with one shard", (nodes) =>
    survives(nodes, "cold start", async () => {
      await Promise.all([0, 1, 2].map((node) => nodes.kill(node)));
      shards.fill(1);
      await nodes.startNode(0);
      return [0];
    }));
});

it("all possible slots are assigned atomically, within etcd's limit of operations", async (context) => {
  const site = await oneMachine(1);
  await using resources = new AsyncDisposableStack();
  try {
    const etcd = startEtcd(site, temporaryFolder("all-slots"));
    resources.defer(() => etcd.stop());
  } catch (error) {
    if (!(error instanceof SkipTest)) throw error;
    return context.skip(error.message);
  }
  const client = new EtcdClient({ urls: [`http://${site.etcd}`], clock: systemClock, tls: null });
  resources.defer(() => client.close());
  const list = JSON.stringify({ log: "1", nodes: [{ name: site.nodes[0], hasLeft: false }] });
  await eventually(() => client.call("/v3/kv/put", { key: btoa("akasa/list"), value: btoa(list) }));
  const services = { client, clock: systemClock, logger: silentLogger, lease: new Lease(systemClock) };
  const membership = new Membership({ ...services, about: localNodeInfo(systemClock), index: 0, leaseSeconds: 60 });
  resources.defer(() => membership.close());
  await membership.enter();
  const all = Array.from({ length: slotsMax }, (_, slot) => slot);
  const empty = await membership.read();
  assert.notEqual(await membership.assign(all, 0, empty), null);
  assert.equal((await membership.read()).slots.size, slotsMax);
  return assert.equal(await membership.assign(all, 0, empty), null);
});
