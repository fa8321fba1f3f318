import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { systemClock } from "../../../src/foundation/base/mod.ts";
import { ClusterMachines, loopbackMachines } from "../../kit/cluster-machines.ts";
import { askEtcd } from "../../kit/etcd.ts";
import { temporaryFolder } from "../../kit/mod.ts";
import { ShapedProxy } from "../../kit/shaped-proxy.ts";
import { bindAddress } from "../../kit/shaped-links.ts";
import { eventually } from "./cluster-processes.ts";
import { MqttJs } from "../kit/mqttjs-client.ts";
import { scenario } from "../kit/scenario.ts";

const persistent = { clean: false, properties: { sessionExpiryInterval: 600 } };
const portOf = (address = ""): number => Number(address.split(":")[1]);

/** How long after its eviction a node can acknowledge messages. */
const confirmationMilliseconds = 950;

async function leaseOf(etcd: string, node: number): Promise<string> {
  const response = await askEtcd({ etcd }, "kv/range", { key: btoa(`akasa/node/${node}`) });
  const [entry] = (response as { kvs: { lease: string }[] }).kvs;
  return entry?.lease ?? assert.fail("the node is not registered");
}

scenario(
  "a session that subscribes during an eviction gets every message that the evicted node acknowledges afterwards",
  async () => {
    const [site, folder] = [await loopbackMachines(3), temporaryFolder("cluster")];
    const nodes = site.machines.map(({ node }) => node);
    const etcd = site.machines[0]?.etcd ?? "";
    const etcdTarget = { host: "127.0.0.1", port: portOf(etcd) };
    // Node 0 has the subscribers, node 1 takes over, and node 2 is evicted. A link passes the higher node's proxy.
    const proxyOf = (node: number): Promise<ShapedProxy> =>
      ShapedProxy.start(systemClock, { host: bindAddress, port: portOf(nodes[node]) }, portOf(nodes[node]));
    await using toSuccessor = await proxyOf(1);
    await using toEvicted = await proxyOf(2);
    await using lateEtcd = await ShapedProxy.start(systemClock, etcdTarget);
    await using machines = await ClusterMachines.start(site, {
      folder,
      logs: join(folder, "logs"),
      leaseSeconds: 60,
      startSeconds: 240,
      settingsOf: (machine) => ({
        shards: 1,
        cluster: {
          nodes,
          node: nodes[machine] ?? "",
          etcd: [`http://${machine === 1 ? etcd : `127.0.0.1:${lateEtcd.port}`}`],
          lease_seconds: 60,
          trusted_network: true,
          ...(machine === 0 ? {} : { bind_address: bindAddress }),
        },
      }),
    });
    const connect = (node: number, options = {}): Promise<MqttJs> =>
      eventually(() => MqttJs.connected(machines.endpointOf(node), 5, options));
    const logs = (node: number, line: RegExp): Promise<void> =>
      eventually(() => assert.match(readFileSync(join(machines.logs, `node-${node}.log`), "utf8"), line));
    await using plain = await connect(0, persistent);
    await using shared = await connect(0, persistent);
    await using bystander = await connect(0, persistent);
    await using publisher = await connect(2);
    await bystander.client.subscribeAsync("other", { qos: 1 });
    const lease = await leaseOf(etcd, 2);

    toEvicted.stall();
    const subscribing = [
      plain.client.subscribeAsync("late", { qos: 1 }),
      shared.client.subscribeAsync("$share/group/late", { qos: 1 }),
    ];
    // These commits follow the subscriptions' commits, so the SUBACKs then wait only for node 2.
    for (const text of ["1", "2"]) await bystander.client.publishAsync("other", text, { qos: 1 });
    for (const proxy of [lateEtcd, toSuccessor]) proxy.stall();
    await askEtcd({ etcd }, "lease/revoke", { ID: lease });
    await logs(1, /taking over its sessions/);
    // Node 0 learns of the eviction from the new shard of node 1, and only later from etcd.
    const learnedAt = performance.now();
    lateEtcd.delayMilliseconds = 100;
    for (const proxy of [toSuccessor, lateEtcd]) proxy.resume();
    await Promise.race(subscribing);
    const waited = performance.now() - learnedAt;
    await Promise.all(subscribing);
    lateEtcd.delayMilliseconds = 0;
    let acknowledged = 0;
    for (let count = 0; count < 70; count++)
      publisher.client.publish("late", "early", { qos: 1 }, (error) => void (acknowledged += error ? 0 : 1));
    toEvicted.resume();

    await logs(2, /rejoined/);
    await using returned = await connect(2);
    await returned.client.publishAsync("late", "last", { qos: 1 });
    for (const subscriber of [plain, shared]) {
      let received = 0;
      while ((await subscriber.next()).text !== "last") received++;
      assert.ok(received >= acknowledged, `${received} of ${acknowledged} acknowledged messages have arrived`);
    }
    assert.ok(waited > confirmationMilliseconds, `the SUBACK came ${waited} ms after the news of the eviction`);
  },
  { within: 600_000 },
);
