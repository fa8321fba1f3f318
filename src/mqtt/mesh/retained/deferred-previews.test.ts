import assert from "node:assert/strict";
import { it } from "node:test";
import type { DurableCluster } from "../../../../test/fixtures/shard/durable-cluster.ts";
import { Pool } from "../../../../test/fixtures/shard/worker-pool.ts";

/** Publishes a state on the first shard while its commit cannot start. Returns what the second shard shows. */
async function previewOf(pool: Pool): Promise<string | undefined> {
  const cluster = pool.broker as DurableCluster;
  const journal = cluster.journals[0] ?? assert.fail();
  const device = await pool.connect("device", 0);
  journal.commit = () => {};
  device.publish("state", "on", { qos: 1, retain: true });
  for (let pass = 0; pass < 50; pass++) await cluster.pass();
  Reflect.deleteProperty(journal, "commit");
  return pool.shards[1]?.retained.get("state" as never)?.payload.toString();
}

it("a retained message reaches a shard with a subscriber before its commit", async () => {
  await using pool = await Pool.start({ shards: 2, isDurable: true });
  await pool.connect("reader", 1, {}, ["state"]);
  assert.equal(await previewOf(pool), "on");
});

it("another shard is not woken before the commit, and a client that subscribes meanwhile gets the value", async () => {
  await using pool = await Pool.start({ shards: 2, isDurable: true });
  assert.equal(await previewOf(pool), undefined);
  assert.deepEqual(await pool.work(await pool.connect("reader", 1, {}, ["state"]), 1), ["on"]);
});
