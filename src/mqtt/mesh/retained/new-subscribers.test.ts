// Clients subscribe at random moments while states change on all shards. TEST_RETAINED_SEEDS sets the histories.
import assert from "node:assert/strict";
import { it } from "node:test";
import { DurableCluster } from "../../../../test/fixtures/shard/durable-cluster.ts";
import type { MemoryClient } from "../../../../test/fixtures/shard/memory-client.ts";
import { testFolder } from "../../../../test/fixtures/store/journal-kind.ts";
import { SeededRandom } from "../../../foundation/base/mod.ts";

const shards = 3;
const stored = { cleanStart: false, properties: { sessionExpiryInterval: 1000 } };

/** Returns, for each subscriber, the values that it got, and the least that its first and last values must be. */
async function play(seed: number) {
  const random = new SeededRandom(seed);
  using folder = testFolder();
  await using cluster = await DurableCluster.start({ folder: folder.path, shards, seed });
  const connect = (name: string, options = {}): MemoryClient => {
    const client = cluster.stream(random.below(shards));
    client.connect(name, options);
    return client;
  };
  const devices = Array.from({ length: 8 }, (_, index) => ({
    topic: `state/${index}`,
    client: connect(`d${index}`),
    sent: 0,
  }));
  const idle = Array.from({ length: 24 }, (_, index) => connect(`r${index}`, random.below(2) === 0 ? stored : {}));
  await cluster.settled();
  const readers = [];
  for (const client of idle) {
    const device = devices[random.below(devices.length)] ?? assert.fail();
    const change = async (count: number): Promise<void> => {
      for (let left = count; left > 0; left--) {
        // After a pause, a change is forwarded live.
        if (random.below(2) === 0) cluster.clock.advance(200);
        device.client.publish(device.topic, `${++device.sent}`, { qos: 1, retain: true });
        for (let passes = 2 ** random.below(8) - 1; passes > 0; passes--) await cluster.pass();
      }
    };
    await change(1 + random.below(2));
    readers.push({ client, device, acknowledged: device.client.inbox.filter(({ type }) => type === "puback").length });
    client.subscribe(device.topic, { qos: random.below(3) === 0 ? 0 : 1 });
    await change(random.below(2));
  }
  await cluster.settled();
  const results = [];
  for (const { client, device, acknowledged } of readers) {
    const values: number[] = [];
    for (; client.inbox.length > 0; await cluster.settled()) {
      for (const packet of client.take()) {
        if (packet.type !== "publish") continue;
        values.push(Number(Buffer.from(packet.payload).toString()));
        if (packet.qos === 1) client.answer("puback", packet.packetId);
      }
    }
    results.push({ values, acknowledged, newest: device.sent });
  }
  return results;
}

it("a new subscriber starts at or after the acknowledged value, never goes back, and ends with the newest", async () => {
  for (let seed = 1; seed <= Number(process.env["TEST_RETAINED_SEEDS"] ?? 8); seed++) {
    for (const { values, acknowledged, newest } of await play(seed)) {
      const story = `seed ${seed}: got ${values.join()} with ${acknowledged} acknowledged, of ${newest}`;
      assert.ok(
        values.every((value, index) => value >= (values[index - 1] ?? acknowledged)),
        story,
      );
      assert.equal(values.at(-1), newest, story);
    }
  }
});
