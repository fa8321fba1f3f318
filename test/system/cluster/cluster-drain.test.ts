import assert from "node:assert/strict";
import type { IClientOptions, IDisconnectPacket } from "mqtt";
import { eventually, oneMachine, TestCluster } from "./cluster-processes.ts";
import { MqttJs } from "../kit/mqttjs-client.ts";
import { scenario } from "../kit/scenario.ts";

/** The kinds of client: protocol version, and whether the session is persistent. */
const kinds = [
  [4, false],
  [4, true],
  [5, false],
  [5, true],
] as const;

type Kind = (typeof kinds)[number];

/** The node that serves the HTTP API. */
const drained = 2;

function connect(cluster: TestCluster, node: number, name: string, [version, isPersistent]: Kind): Promise<MqttJs> {
  const clientId = `${name}-${version}-${isPersistent}`;
  const options: IClientOptions = {
    clientId,
    clean: !isPersistent,
    will: { topic: "wills", payload: Buffer.from(clientId), qos: 2, retain: false },
    ...(version === 5 && isPersistent ? { properties: { sessionExpiryInterval: 3600 } } : {}),
  };
  return eventually(() => MqttJs.connected(cluster.node(node), version, options));
}

/** Connects one client of each kind to the drained node. `moved` resolves when all have reconnected to node 0. */
async function returningClients(cluster: TestCluster, name: string) {
  const clients = await Promise.all(kinds.map((kind) => connect(cluster, drained, name, kind)));
  const disconnects: IDisconnectPacket[] = [];
  const moved = kinds.map(async (kind, at) => {
    const before = clients[at] as MqttJs;
    before.client.on("disconnect", (packet) => void disconnects.push(packet));
    await before.closed();
    return connect(cluster, 0, name, kind);
  });
  return { disconnects, moved: Promise.all(moved) };
}

scenario(
  "a drain and SIGTERM move clients to other nodes, and only clients that do not reconnect trigger their will",
  async () => {
    const site = await oneMachine(3);
    const at: typeof site.at = (node, argv) =>
      node === null ? argv : ["env", `AKASA_SHARDS=${node === drained ? 2 : 1}`, ...argv];
    await using cluster = await TestCluster.start({ ...site, at }, 10);
    const readiness = async (): Promise<number> => (await fetch(`http://${site.http}/health/ready`)).status;
    await cluster.inTime(async () => {
      await using watcher = await cluster.client(1);
      await watcher.client.subscribeAsync("wills", { qos: 2 });

      const first = await returningClients(cluster, "drain");
      assert.match(await eventually(() => cluster.command("drain", "--rate", "10")), /has no clients/);
      const survivors = await first.moved;
      assert.equal(first.disconnects.length, 2);
      for (const { reasonCode, properties } of first.disconnects) {
        assert.equal(reasonCode, 0x9c);
        assert.ok(site.mqtt.slice(0, drained).includes(properties?.serverReference ?? ""));
      }
      assert.equal(await readiness(), 503);
      await assert.rejects(MqttJs.connected(cluster.node(drained), 5));
      await eventually(async () => assert.match(await cluster.command("status"), / draining /));

      await cluster.command("drain", "--cancel");
      assert.equal(await readiness(), 200);

      const second = await returningClients(cluster, "stop");
      await Promise.all(kinds.map((kind) => connect(cluster, drained, "absent", kind)));
      await cluster.node(drained).process.stop();
      survivors.push(...(await second.moved));
      const wills = await watcher.receive(kinds.length, 60_000);
      const expected = kinds.map(([version, isPersistent]) => `absent-${version}-${isPersistent}`);
      assert.deepEqual(wills.map(({ text }) => text).toSorted(), expected);
      await survivors[0]?.client.publishAsync("wills", "end", { qos: 2 });
      assert.equal((await watcher.next()).text, "end");
      await Promise.all(survivors.map(({ client }) => client.endAsync()));
    });
  },
  { within: 200_000 },
);
