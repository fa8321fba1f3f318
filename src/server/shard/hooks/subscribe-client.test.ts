// `subscribeClient` promises what a SUBACK promises.
import assert from "node:assert/strict";
import { test } from "node:test";
import { DurableCluster } from "../../../../test/fixtures/shard/durable-cluster.ts";
import type { MemoryClient } from "../../../../test/fixtures/shard/memory-client.ts";
import { MemoryCluster } from "../../../../test/fixtures/shard/memory-cluster.ts";
import { kept, Pool } from "../../../../test/fixtures/shard/worker-pool.ts";
import { testFolder } from "../../../../test/fixtures/store/journal-kind.ts";

function payloadsOf(client: MemoryClient): string[] {
  return client.take().flatMap((packet) => (packet.type === "publish" ? Buffer.from(packet.payload).toString() : []));
}

/** Shard 0 publishes as soon as shard 1 has returned the result, and hears from shard 1 only later. */
async function publishAfterResult(cluster: MemoryCluster, qos: 0 | 1): Promise<void> {
  cluster.network.carrier(0).hold(1);
  void cluster.actions[1]
    ?.subscribeClient("device", "commands", { qos })
    .then(() => cluster.actions[0]?.publish({ topic: "commands", payload: "open", qos: 1 }));
  await cluster.settled();
  cluster.network.carrier(0).release(1);
  await cluster.settled();
}

for (const qos of [0, 1] as const) {
  test(`a clean session gets a message that another shard publishes after subscribeClient at QoS ${qos}`, async () => {
    await using cluster = new MemoryCluster({ shards: 2, seed: 1 });
    const device = cluster.stream(1);
    device.connect("device");
    await cluster.settled();
    await publishAfterResult(cluster, qos);
    assert.deepEqual(payloadsOf(device), ["open"]);
  });

  test(`a stored session gets a message that another shard publishes after subscribeClient at QoS ${qos}`, async () => {
    using folder = testFolder();
    await using cluster = await DurableCluster.start({ folder: folder.path, shards: 2, seed: 1 });
    const device = await cluster.persistent(1, "device");
    await publishAfterResult(cluster, qos);
    assert.deepEqual(payloadsOf(device), ["open"]);
  });
}

for (const shards of [1, 2]) {
  test(`a subscription survives a crash directly after subscribeClient (shards: ${shards})`, async () => {
    const kind = { shards, isDurable: true };
    await using pool = await Pool.start(kind);
    await pool.connect("device", 0, { properties: kept });
    const actions = pool.shards[0]?.actions ?? assert.fail();
    const restarted = actions.subscribeClient("device", "t", { qos: 1 }).then(() => Pool.start(kind, {}, pool));
    await pool.settled();
    await using successor = await restarted;
    await successor.publish(["open"]);
    const device = await successor.connect("device", 0, { properties: kept });
    assert.deepEqual(await successor.work(device, 1), ["open"]);
  });
}
