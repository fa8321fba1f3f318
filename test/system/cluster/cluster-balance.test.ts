import assert from "node:assert/strict";
import { eventually, oneMachine, TestCluster } from "./cluster-processes.ts";
import { MqttJs } from "../kit/mqttjs-client.ts";
import { scenario } from "../kit/scenario.ts";

scenario(
  "a drain spreads its clients over the other nodes, and a rebalance brings them back at the given rate",
  async () => {
    const site = await oneMachine(3);
    const at: typeof site.at = (node, argv) => (node === 0 ? ["env", "AKASA_SHARDS=2", ...argv] : argv);
    await using cluster = await TestCluster.start({ ...site, at }, 30);
    using clients = new DisposableStack();
    const nodes = new Map<string, number>();
    let moves = 0;
    let followsReference = true;
    const follow = async (clientId: string, node: number): Promise<void> => {
      const { client } = await cluster.client(node, { clientId });
      clients.defer(() => void client.end(true));
      nodes.set(clientId, node);
      client.on("disconnect", ({ properties }) => {
        moves++;
        void follow(clientId, followsReference ? site.mqtt.indexOf(properties?.serverReference ?? "") : node);
      });
    };
    const expectCounts = (...counts: readonly number[]): Promise<void> =>
      eventually(() =>
        assert.deepEqual(
          [0, 1, 2].map((node) => [...nodes.values()].filter((each) => each === node).length),
          counts,
        ),
      );
    const expectReady = (): Promise<void> =>
      eventually(async () => assert.equal((await cluster.command("status")).match(/ running +yes/g)?.length, 3));

    await cluster.inTime(async () => {
      await expectReady();
      for (let number = 0; number < 12; number++) {
        await follow(`device-${number}`, 2);
        // MQTT 3.1.1 clients in between get no reference, and must not use up a node's turn.
        await eventually(() => MqttJs.connected(cluster.node(2), 4));
      }
      await cluster.command("drain");
      await expectCounts(6, 6, 0);
      await eventually(async () => assert.match(await cluster.command("status"), / draining /));
      assert.match(await cluster.command("rebalance"), /finished; clients moved: 0/);
    });
    await cluster.inTime(async () => {
      await cluster.command("drain", "--cancel");
      await expectReady();
      const since = performance.now();
      assert.match(
        await cluster.command("rebalance", "--rate", "1"),
        /finished; clients moved: 4 of 4 disconnected\n$/,
      );
      assert.ok(performance.now() - since >= 4000);
      await expectCounts(4, 4, 4);
      assert.equal(moves, 12 + 4);
    });
    await cluster.inTime(async () => {
      // With 4, 4 and 6 clients, one client is disconnected. It ignores the reference, and returns to its node.
      followsReference = false;
      for (const clientId of ["extra-1", "extra-2"]) await follow(clientId, 2);
      assert.match(await cluster.command("rebalance"), /moved: 0 of 1 disconnected\n.*Server Reference/);
      await expectCounts(4, 4, 6);
    });
    await cluster.inTime(async () => {
      // The nodes that gave up clients still accept new clients, which take a minute to move at this rate.
      const others = await Promise.all(Array.from({ length: 90 }, () => cluster.client(0)));
      clients.dispose();
      const state = async (): Promise<string> => {
        const headers = { authorization: `Bearer ${cluster.key}` };
        return (await fetch(`http://${site.http}/api/v1/cluster/rebalance`, { headers })).text();
      };
      assert.match(await cluster.command("rebalance", "--rate", "1", "--no-wait"), /is running/);
      await cluster.kill(1);
      await eventually(async () => assert.match(await state(), /"aborted"/));
      assert.match(await cluster.command("rebalance", "--cancel"), /was cancelled/);
      for (const { client } of others) client.end(true);
    });
  },
  { within: 300_000 },
);
