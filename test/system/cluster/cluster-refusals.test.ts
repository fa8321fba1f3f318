import assert from "node:assert/strict";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { silentLogger, systemClock, Lease } from "../../../src/foundation/base/mod.ts";
import { createBroker } from "../../../src/server/broker/mod.ts";
import { localNodeInfo, EtcdClient, Membership } from "../../../src/server/cluster/mod.ts";
import { DiskStore } from "../../../src/storage/store/mod.ts";
import { type RealClient, SkipTest, temporaryFolder } from "../../kit/mod.ts";
import { pollInterval } from "../../kit/poll-interval.ts";
import { type ClusterSite, oneMachine, startEtcd } from "./cluster-processes.ts";

/** An etcd of its own; null: there is none here. */
async function etcdFor(
  context: TestContext,
  folder: string,
): Promise<(ClusterSite & { etcdProcess: RealClient }) | null> {
  const site = await oneMachine(3);
  try {
    return { ...site, etcdProcess: startEtcd(site, join(folder, "etcd")) };
  } catch (error) {
    if (!(error instanceof SkipTest)) throw error;
    context.skip(error.message);
    return null;
  }
}

test("a node that cannot join a cluster reports why, and so do the running nodes", async (context) => {
  const folder = temporaryFolder("refused");
  const site = await etcdFor(context, folder);
  if (site === null) return;
  await using etcd = site.etcdProcess;
  const told: string[] = [];
  const heard = Promise.withResolvers<void>();
  const warn = (message: string, fields = {}): void => {
    if (message !== "another node failed to join the cluster") return;
    told.push(JSON.stringify(fields));
    heard.resolve();
  };
  const settingsOf = (node: string, data: string): Parameters<typeof createBroker>[0] => ({
    listeners: { mqtt: { addr: "127.0.0.1:0" } },
    durability: "quorum",
    data_dir: join(folder, data),
    cluster: { nodes: site.nodes.slice(0, 2), node, etcd: [`http://${site.etcd}`] },
  });
  const [first = "", second = "", third = ""] = site.nodes;
  await using broker = createBroker(settingsOf(first, "first"), { logger: { ...silentLogger, warn } });
  await broker.start();
  const foreign = await DiskStore.open(join(folder, "foreign"));
  await foreign.beginCopy(5n);
  await foreign.close();
  await assert.rejects(createBroker(settingsOf(second, "foreign")).start(), /contains the data of another cluster/);
  await heard.promise;
  assert.match(told.join(), /contains the data of another cluster/);
  await assert.rejects(createBroker(settingsOf(third, "third")).start(), /is not in this cluster/);
  const refused = broker.cluster?.refused.map(({ name }) => name) ?? [];
  assert.ok(refused.includes(second));
  // Nothing of the foreign data was touched.
  const untouched = await DiskStore.open(join(folder, "foreign"));
  assert.deepEqual(await untouched.position(), { log: 5n, position: 0 });
  await untouched.close();
  await broker.stop();
  await etcd.stop();
});

test("a duplicate of a running node is refused, and a duplicate of a dead node takes over", async (context) => {
  const site = await etcdFor(context, temporaryFolder("twice"));
  if (site === null) return;
  await using etcd = site.etcdProcess;
  const client = new EtcdClient({ urls: [`http://${site.etcd}`], clock: systemClock, tls: null });
  const common = { client, index: 0, leaseSeconds: 2, clock: systemClock, logger: silentLogger };
  const [one, other] = ["here", "there"].map((machine) => {
    const about = { ...localNodeInfo(systemClock), machine };
    return new Membership({ ...common, about, lease: new Lease(systemClock) });
  }) as [Membership, Membership];
  while ((await one.enter().catch(() => null)) === null) await pollInterval();
  assert.equal(await other.enter(), null);
  assert.equal(await other.isContested(), true);
  // Its process ends, and its lease does not yet.
  one.close();
  assert.equal(await other.isContested(), false);
  await other.leave();
  client.close();
  await etcd.stop();
});
