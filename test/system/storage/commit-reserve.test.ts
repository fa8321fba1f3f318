// A commit that does not fit would block all deletions, so a broker must refuse its message beforehand.
import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { join } from "node:path";
import { makeFolder } from "../../../src/storage/archive/mod.ts";
import { ReasonCode } from "../../../src/foundation/protocol/mod.ts";
import { RawClient, temporaryFolder } from "../../kit/mod.ts";
import { SmallDisk } from "../../kit/small-disk.ts";
import { eventually, oneMachine, startEtcd } from "../cluster/cluster-processes.ts";
import { type RunningBroker, startRunningBroker } from "../kit/running-broker.ts";
import { scenario } from "../kit/scenario.ts";

/** Publishes to `all` right after another program has filled the disk, and again once the disk has space. */
async function assertRefusedWhileFull(running: RunningBroker, disk: SmallDisk, payload: Buffer): Promise<void> {
  const client = await eventually(() => RawClient.connected(running, 5));
  const publish = async (topic: string, bytes: Buffer | string): Promise<number> =>
    (await client.publishAcked(topic, bytes, { qos: 1, retain: true })).reasonCode;
  await eventually(async () => assert.ok((await publish("old", "data")) < 0x80));
  disk.fill();
  assert.equal(await publish("all", payload), ReasonCode.quotaExceeded);
  assert.ok((await publish("old", "")) < 0x80, "a deletion is committed");
  disk.free();
  await eventually(async () => assert.ok((await publish("all", payload)) < 0x80));
}

scenario("a small broadcast is refused if its queue entries do not fit on the disk", async () => {
  using disk = new SmallDisk(4);
  const [original, data_dir] = [temporaryFolder("fleet"), join(disk.path, "data")];
  const journal = await makeFolder(original);
  for (let session = 1; session <= 10_000; session++) {
    journal.log.session(session, String(session), 3600);
    journal.log.presenceOf(session, { offlineSince: journal.log.time.now(), sentTo: 0, quota: 0 });
    journal.log.subscribed(session, "all", 1, 0);
  }
  await journal.close();
  cpSync(original, data_dir, { recursive: true, filter: (path) => !path.endsWith("RESERVE") });
  await using running = await startRunningBroker({ durability: "local", shards: 1, data_dir });
  await assertRefusedWhileFull(running, disk, Buffer.from("update"));
});

scenario(
  "a cluster node refuses a message for which its disk has no space",
  async () => {
    using disk = new SmallDisk(8);
    const site = await oneMachine(2);
    await using _ = startEtcd(site, join(temporaryFolder("reserve"), "etcd"));
    const cluster = { nodes: site.nodes, node: site.nodes[0] ?? "", etcd: [`http://${site.etcd}`], lease_seconds: 30 };
    await using running = await startRunningBroker({
      durability: "quorum",
      shards: 1,
      data_dir: join(disk.path, "data"),
      cluster,
    });
    await assertRefusedWhileFull(running, disk, Buffer.alloc(1_100_000));
  },
  { within: 120_000 },
);
