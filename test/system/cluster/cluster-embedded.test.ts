import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { silentLogger } from "../../../src/foundation/base/mod.ts";
import { createBroker } from "../../../src/server/broker/mod.ts";
import { DiskStore } from "../../../src/storage/store/mod.ts";
import { startEmbedded } from "../../kit/embedded-under-test.ts";
import { askEtcd } from "../../kit/etcd.ts";
import { type RealClient, SkipTest, temporaryFolder } from "../../kit/mod.ts";
import { oneMachine, startEtcd } from "./cluster-processes.ts";
import { scenario } from "../kit/scenario.ts";

test("an embedded node that is stopped while it rejoins the cluster releases its data folder", async (context) => {
  const folder = temporaryFolder("embedded");
  const site = await oneMachine(2);
  let started: RealClient;
  try {
    started = startEtcd(site, join(folder, "etcd"));
  } catch (error) {
    if (!(error instanceof SkipTest)) throw error;
    context.skip(error.message);
    return;
  }
  await using etcd = started;
  const gone = Promise.withResolvers<void>();
  const logger = {
    ...silentLogger,
    error: (message: string) => {
      if (message.includes("node was evicted; disconnecting")) gone.resolve();
    },
  };
  const data_dir = join(folder, "data");
  const cluster = { nodes: site.nodes, node: site.nodes[0] ?? "", etcd: [`http://${site.etcd}`], lease_seconds: 10 };
  const settings = { listeners: { mqtt: { addr: "127.0.0.1:0" } }, durability: "quorum", data_dir, cluster } as const;
  const broker = createBroker(settings, { logger });
  await broker.start();
  const { leases } = (await askEtcd(site, "lease/leases")) as {
    readonly leases: readonly { readonly ID: string }[];
  };
  for (const { ID } of leases) await askEtcd(site, "lease/revoke", { ID });
  await gone.promise;
  await broker.stop();
  const store = await DiskStore.open(data_dir);
  await store.close();
  await etcd.stop();
  assert.equal(broker.state, "stopped");
});

scenario(
  "awaited publish calls report what a stalled subscriber on another node loses, and a bystander there loses nothing",
  async () => {
    const [folder, site] = [temporaryFolder("embedded-publish"), await oneMachine(2)];
    await using _etcd = startEtcd(site, join(folder, "etcd"));
    const start = (index: number): ReturnType<typeof startEmbedded> => {
      const cluster = {
        nodes: site.nodes,
        node: site.nodes[index] ?? "",
        etcd: [`http://${site.etcd}`],
        lease_seconds: 60,
      };
      return startEmbedded(
        {},
        { durability: "quorum", data_dir: join(folder, `data-${index}`), cluster, max_in_mem_pending_messages: 200 },
      );
    };
    await using near = await start(0);
    await using far = await start(1);
    const [stalled, bystander] = [await far.connect({ properties: { receiveMaximum: 1 } }), await far.connect()];
    for (const { client } of [stalled, bystander]) await client.subscribeAsync("a", { qos: 1 });
    stalled.client.handleMessage = () => {};
    let dropped = 0;
    for (let count = 0; count < 220; count++)
      dropped += (await near.broker.publish({ topic: "a", qos: 1 })).dropped ?? 0;
    await bystander.receive(220);
    assert.equal(dropped, 220 - 200 - 1);
  },
  { within: 300_000 },
);
