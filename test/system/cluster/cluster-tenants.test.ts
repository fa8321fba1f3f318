import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { askEtcd } from "../../kit/etcd.ts";
import { temporaryFolder } from "../../kit/mod.ts";
import { type ClusterSite, oneMachine, TestCluster } from "./cluster-processes.ts";
import { scenario } from "../kit/scenario.ts";

const login = `export const hooks = {
  authenticate: ({ userName }) => (userName === null ? { kind: "accepted" } : { kind: "accepted", tenant: userName }),
};`;

scenario(
  "tenants keep their own sessions, retained messages and $SYS when their clients move between nodes, until one is deleted",
  async () => {
    const module = join(temporaryFolder("cluster-tenants"), "login.mjs");
    writeFileSync(module, login);
    const env = ["env", `AKASA_HOOKS=${module}`, "AKASA_SYS_INTERVAL_SECONDS=1"];
    const at: ClusterSite["at"] = (node, argv) => (node === null ? argv : [...env, ...argv]);
    const site = { ...(await oneMachine(2)), at };
    await using nodes = await TestCluster.start(site, 30);
    await nodes.inTime(async () => {
      const tenants = ["acme", "zeta"];
      for (const username of tenants) {
        await using away = await nodes.client(0, { clientId: "c", username });
        await away.client.subscribeAsync("news", { qos: 1 });
      }
      for (const username of tenants) {
        await using publisher = await nodes.client(1, { clientId: "p", username });
        await publisher.client.publishAsync("news", `queued ${username}`, { qos: 1 });
        await publisher.client.publishAsync("state", `retained ${username}`, { qos: 1, retain: true });
      }
      for (const username of tenants) {
        await using back = await nodes.client(1, { clientId: "c", username });
        const texts = async (): Promise<string[]> => (await back.receive(1)).map(({ text }) => text);
        assert.deepEqual(await texts(), [`queued ${username}`]);
        await back.client.subscribeAsync("state", { qos: 1 });
        assert.deepEqual(await texts(), [`retained ${username}`]);
        await back.client.subscribeAsync("$SYS/broker/publish/messages/received");
        // An earlier value may still be retained.
        while (!(await texts()).includes("2"));
      }
      await nodes.akasa("tenants", "suspend", "acme");
      for (const node of [0, 1]) await assert.rejects(nodes.client(node, { clientId: "c", username: "acme" }));
      const { kvs } = (await askEtcd(site, "kv/range", { key: btoa("akasa/bans") })) as { kvs: { value: string }[] };
      assert.equal(atob(kvs[0]?.value ?? ""), "#suspended-tenant acme\n");
      assert.match(await nodes.akasa("tenants", "delete", "acme", "--yes"), /sessions: 2, retained messages: \d/);
      for (const node of [0, 1]) {
        await using customer = await nodes.client(node, { clientId: "c", username: "acme" });
        await customer.client.subscribeAsync("state", { qos: 1 });
        await customer.client.publishAsync("state", "new", { qos: 1 });
        assert.equal((await customer.receive(1))[0]?.text, "new");
      }
      await using bystander = await nodes.client(0, { clientId: "new", username: "zeta" });
      await bystander.client.subscribeAsync("state", { qos: 1 });
      assert.equal((await bystander.receive(1))[0]?.text, "retained zeta");
    });
  },
  { within: 180_000 },
);
