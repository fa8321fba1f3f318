import assert from "node:assert/strict";
import { eventually, oneMachine, TestCluster } from "./cluster-processes.ts";
import { DefaultClients } from "../kit/default-clients.ts";
import { EdgeBridge } from "../flows/edge-bridge.ts";
import { scenario } from "../kit/scenario.ts";

scenario(
  "default clients continue after a lost quorum, and no acknowledged message is missing",
  async () => {
    await using cluster = await TestCluster.start(await oneMachine(1), 5);
    const node = cluster.node(0);
    // The commands exit if their first connection fails.
    await (await cluster.client(0)).client.endAsync();
    await using probe = await cluster.client(0, { clean: true, properties: { sessionExpiryInterval: 0 } });
    await using clients = new DefaultClients(node);
    await using bridge = await EdgeBridge.start(node);
    await Promise.all([clients.expectWorking(), bridge.expectWorking()]);
    // A paused member commits nothing, like a member without a majority.
    await cluster.etcd.pause();
    try {
      // These messages wait for their commit, and the later ones are refused.
      clients.publish(5);
      bridge.publish(5);
      await eventually(() => assert.rejects(probe.client.publishAsync("nobody", "", { qos: 1 }), { code: 0x83 }));
      clients.publish(25);
      bridge.publish(25);
      clients.cutReaders();
      await node.process.line(/(?=.*client refused).*the session cannot be stored now/);
    } finally {
      cluster.etcd.signal("SIGCONT");
    }
    await Promise.all([clients.expectWorking(), bridge.expectWorking()]);
  },
  { within: 200_000 },
);
