import assert from "node:assert/strict";
import { test } from "node:test";
import { topicName } from "../../../foundation/protocol/mod.ts";
import { publicationOf } from "../../../../test/fixtures/session/test-publication.ts";
import { openLocal, testFolder } from "../../../../test/fixtures/store/journal-kind.ts";
import { DurableCluster } from "../../../../test/fixtures/shard/durable-cluster.ts";
import type { MemoryClient } from "../../../../test/fixtures/shard/memory-client.ts";

// Three shards with one store, whose mesh batches are late or lost.

type Clients = readonly [MemoryClient, MemoryClient, MemoryClient];

const retain = { qos: 1, retain: true } as const;

async function start(folder: string): Promise<{ cluster: DurableCluster; clients: Clients }> {
  const cluster = await DurableCluster.start({ shards: 3, seed: 7, folder });
  const clients = [cluster.stream(0), cluster.stream(1), cluster.stream(2)] as const;
  for (const [shard, client] of clients.entries()) client.connect(`publisher ${shard}`);
  await cluster.settled();
  return { cluster, clients };
}

function retainedAt({ shards }: DurableCluster, ...numbers: readonly number[]): string[] {
  return numbers.map((shard) => Buffer.from(shards[shard]?.retained.get(topicName("t"))?.payload ?? []).toString());
}

async function afterRestart(folder: string): Promise<string[]> {
  await using cluster = await DurableCluster.start({ shards: 3, seed: 7, folder });
  return retainedAt(cluster, 0, 1, 2);
}

/** Holds back the batches that a shard receives. Returns a function that delivers them. */
function delayBatches({ network }: DurableCluster, shard: number): () => void {
  const carrier = network.carrier(shard);
  const { onBatch } = carrier;
  const held: Parameters<typeof onBatch>[] = [];
  carrier.onBatch = (...batch) => void held.push(batch);
  return () => {
    carrier.onBatch = onBatch;
    for (const batch of held) onBatch(...batch);
  };
}

/** Holds back everything that the store sends to a shard. Returns a function that delivers it. */
function delayStore({ answers }: DurableCluster, shard: number): () => void {
  const channel = answers[shard] ?? assert.fail();
  const { onSent } = channel;
  channel.onSent = () => {};
  return () => {
    channel.onSent = onSent;
    while (channel.waiting > 0) channel.step();
  };
}

async function acknowledged(cluster: DurableCluster, client: MemoryClient, payload: string): Promise<void> {
  client.take();
  client.publish("t", payload, retain);
  while (client.inbox.length === 0) await cluster.pass();
}

for (const [what, last] of [
  ["message", "closed"],
  ["deletion", ""],
] as const) {
  test(`the last acknowledged ${what} wins, although its shard had not received the earlier messages`, async () => {
    using folder = testFolder();
    {
      const { clients, ...started } = await start(folder.path);
      await using cluster = started.cluster;
      const resume = [delayBatches(cluster, 2), delayStore(cluster, 2)];
      await acknowledged(cluster, clients[0], "open");
      await acknowledged(cluster, clients[1], "half");
      clients[2].publish("t", last, retain);
      await cluster.pass();
      for (const deliver of resume) deliver();
      await cluster.settled();
      assert.deepEqual(retainedAt(cluster, 0, 1, 2), [last, last, last]);
    }
    assert.deepEqual(await afterRestart(folder.path), [last, last, last]);
  });

  test(`a committed ${what} reaches shards that never get its batch`, async () => {
    using folder = testFolder();
    const { clients, ...started } = await start(folder.path);
    await using cluster = started.cluster;
    await acknowledged(cluster, clients[0], "open");
    await cluster.settled();
    const carrier = cluster.network.carrier(2);
    const { onBatch } = carrier;
    carrier.onBatch = (from, batch) => void (from !== 0 && onBatch(from, batch));
    await acknowledged(cluster, clients[0], last);
    cluster.crash(0);
    const successor = await cluster.replace();
    await cluster.settled();
    assert.deepEqual(retainedAt(cluster, 1, 2, successor), [last, last, last]);
  });
}

test("a batch that arrives after later commits does not bring an old message back", async () => {
  using folder = testFolder();
  const { clients, ...started } = await start(folder.path);
  await using cluster = started.cluster;
  const deliver = delayBatches(cluster, 2);
  await acknowledged(cluster, clients[0], "open");
  await acknowledged(cluster, clients[2], "closed");
  deliver();
  await cluster.settled();
  assert.deepEqual(retainedAt(cluster, 0, 1, 2), ["closed", "closed", "closed"]);
});

test("a message that its shard did not commit before it crashed is withdrawn", async () => {
  using folder = testFolder();
  const { clients, ...started } = await start(folder.path);
  await using cluster = started.cluster;
  delayStore(cluster, 0);
  clients[0].publish("t", "committed", retain);
  while (retainedAt(cluster, 1)[0] !== "committed") await cluster.pass();
  // The first write is still unconfirmed, so the shard cannot send the second write to the store.
  clients[0].publish("t", "uncommitted", retain);
  while (retainedAt(cluster, 1, 2).includes("committed")) {
    cluster.clock.advance(10);
    await cluster.pass();
  }
  cluster.crash(0);
  cluster.journals[0] = cluster.journals[1] ?? assert.fail();
  const successor = await cluster.replace();
  for (let tick = 0; tick < 20; tick++) await cluster.advance(0.1);
  assert.deepEqual(retainedAt(cluster, 1, 2, successor), ["committed", "committed", "committed"]);
});

test("a shard that deletes an expired message does not delete a newer message from the store", async () => {
  using folder = testFolder();
  {
    const { clients, ...started } = await start(folder.path);
    await using cluster = started.cluster;
    await acknowledged(cluster, clients[0], "new");
    cluster.shards[1]?.clearRetained({ name: topicName("t"), bytes: Buffer.from("t") });
    await cluster.settled();
  }
  assert.deepEqual(await afterRestart(folder.path), ["new", "new", "new"]);
});

test("an expired message is deleted from the store", async () => {
  using folder = testFolder();
  {
    const { clients, ...started } = await start(folder.path);
    await using cluster = started.cluster;
    clients[0].publish("t", "brief", { ...retain, properties: { messageExpiryInterval: 5 } });
    await cluster.settled();
    await cluster.advance(61);
    await cluster.settled();
  }
  // This broker's clock is back at the time of the message, which would therefore be restored.
  assert.deepEqual(await afterRestart(folder.path), ["", "", ""]);
});

test("a second copy that an earlier version stored is deleted and not delivered", async () => {
  using folder = testFolder();
  {
    await using cluster = await DurableCluster.start({ shards: 3, seed: 7, folder: folder.path });
    (await cluster.persistent(0, "reader")).subscribe("t", { qos: 1 });
    await cluster.settled();
    const copy = { what: 5, header: Buffer.alloc(12), publication: publicationOf("t", "copy", 1) };
    cluster.journals[1]?.log.forwarded([0], copy);
  }
  {
    await using cluster = await DurableCluster.start({ shards: 3, seed: 7, folder: folder.path });
    assert.deepEqual((await cluster.persistent(0, "reader")).words(), ["connack present"]);
  }
  const journal = await openLocal(folder.path);
  const hasCopies = await journal.hasForwarded();
  await journal.close();
  assert.equal(hasCopies, false);
});
