import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { makeApiKey, startAdmin } from "../../../src/admin/http/mod.ts";
import { RawClient, temporaryFolder } from "../../kit/mod.ts";
import { eventually, oneMachine, startEtcd } from "./cluster-processes.ts";
import { startRunningBroker } from "../kit/running-broker.ts";
import { scenario } from "../kit/scenario.ts";

scenario(
  "with refuse_logins_after_seconds, a node without etcd refuses clients and API keys until etcd is back",
  async () => {
    const folder = temporaryFolder("gate");
    const site = await oneMachine(1);
    await using etcd = startEtcd(site, join(folder, "etcd"));
    const { key, line } = makeApiKey("test", "admin");
    const keys_file = join(folder, "keys");
    writeFileSync(keys_file, line);
    const addr = "127.0.0.1:0";
    const cluster = {
      nodes: site.nodes,
      etcd: [`http://${site.etcd}`],
      lease_seconds: 5,
      refuse_logins_after_seconds: 1,
    };
    const listeners = { mqtt: { addr }, http: { addr, keys_file } };
    await using running = await startRunningBroker({
      listeners,
      durability: "quorum",
      data_dir: join(folder, "data"),
      cluster,
    });
    const { broker, config } = running;
    assert.ok(config.listeners.http !== null);
    const admin = await startAdmin({ listener: config.listeners.http, broker, nodeId: "n", version: "0" });
    await using _admin = { [Symbol.asyncDispose]: () => admin.stop() };
    const expectLogins = (code: number | "closed", status: number): Promise<void> =>
      eventually(async () => {
        const response = await fetch(`http://${admin.address}/api/v1/cluster`, {
          headers: { authorization: `Bearer ${key}` },
        });
        await response.body?.cancel();
        using client = await RawClient.open({ ...running, port: broker.listeners[0]?.port ?? 0 }, 5);
        assert.deepEqual([await client.tryConnect(), response.status], [code, status]);
      });
    await expectLogins(0, 200);
    const bystander = await RawClient.connected(running, 5);
    await etcd.stop();
    await expectLogins("closed", 503);
    assert.match(await (await fetch(`http://${admin.address}/health`)).text(), /refusing new logins/);
    await bystander.ping();
    await using _restarted = startEtcd(site, join(folder, "etcd"));
    await expectLogins(0, 200);
    await broker.stop();
  },
  { within: 180_000 },
);
