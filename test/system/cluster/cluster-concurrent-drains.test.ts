import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { makeApiKey } from "../../../src/admin/http/mod.ts";
import { ClusterMachines, loopbackMachines } from "../../kit/cluster-machines.ts";
import { freePorts, temporaryFolder } from "../../kit/mod.ts";
import { eventually } from "./cluster-processes.ts";
import { MqttJs } from "../kit/mqttjs-client.ts";
import { scenario } from "../kit/scenario.ts";

scenario(
  "of two simultaneous drains that would cost the quorum, one is refused until the other is cancelled",
  async () => {
    const folder = temporaryFolder("concurrent-drains");
    const site = await loopbackMachines(3);
    const http = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
    const { key, line } = makeApiKey("test", "admin");
    await using machines = await ClusterMachines.start(site, {
      folder,
      logs: join(folder, "logs"),
      ownEtcd: true,
      leaseSeconds: 60,
      startSeconds: 180,
      settingsOf: (node) => {
        const keys_file = join(folder, `${node}`, "keys");
        writeFileSync(keys_file, line);
        return {
          listeners: { mqtt: { addr: site.machines[node]?.mqtt ?? "" }, http: { addr: http[node] ?? "", keys_file } },
        };
      },
    });
    const drain = async (node: number, method: "POST" | "DELETE"): Promise<boolean> => {
      const headers = { authorization: `Bearer ${key}`, "content-type": "application/json" };
      const response = await fetch(`http://${http[node]}/api/v1/cluster/drain`, { method, headers, body: "{}" });
      await response.text();
      return response.ok;
    };
    await using bystander = await eventually(() => MqttJs.connected(machines.endpointOf(2), 5, { keepalive: 0 }));
    // Both drains are refused until all members are healthy.
    const accepted = await eventually(async () => {
      const results = await Promise.all([drain(0, "POST"), drain(1, "POST")]);
      assert.ok(results.includes(true));
      return results;
    });
    assert.notEqual(accepted[0], accepted[1]);

    assert.ok(await drain(accepted.indexOf(true), "DELETE"));
    await eventually(async () => assert.ok(await drain(accepted.indexOf(false), "POST")));
    await bystander.client.publishAsync("news", "still connected", { qos: 1 });
  },
  { within: 400_000 },
);
