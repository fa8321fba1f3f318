import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { temporaryFolder } from "../../kit/mod.ts";
import { type ClusterSite, oneMachine, TestCluster } from "./cluster-processes.ts";
import { scenario } from "../kit/scenario.ts";

const hanging = `export const hooks = {
  beforePublish({ topic }) {
    if (topic === "hang") for (;;);
  },
};`;

scenario(
  "a node whose hook never returns replaces its shard, and its sessions have what was acknowledged meanwhile",
  async () => {
    const module = join(temporaryFolder("cluster-hooks"), "hanging.mjs");
    writeFileSync(module, hanging);
    const at: ClusterSite["at"] = (node, argv) => (node === null ? argv : ["env", `AKASA_HOOKS=${module}`, ...argv]);
    await using nodes = await TestCluster.start({ ...(await oneMachine(3)), at }, 10);
    await nodes.inTime(async () => {
      await using publisher = await nodes.client(0);
      await using held = await nodes.client(1, { clientId: "held", keepalive: 0 });
      await held.client.subscribeAsync("news", { qos: 2 });
      const closed = held.closed();
      await held.client.publishAsync("hang", "");
      await publisher.client.publishAsync("news", "meanwhile", { qos: 2 });
      await nodes.node(1).process.line(/shard is unresponsive/);
      await closed;
      await publisher.client.publishAsync("news", "afterwards", { qos: 2 });
      await using back = await nodes.client(2, { clientId: "held" });
      const messages = await back.receive(2);
      assert.deepEqual(
        messages.map(({ text }) => text),
        ["meanwhile", "afterwards"],
      );
      await using _ = await nodes.client(1);
    });
  },
  { within: 180_000 },
);
