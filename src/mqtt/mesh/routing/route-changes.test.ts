import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { SeededRandom } from "../../../foundation/base/mod.ts";
import { testFolder } from "../../../../test/fixtures/store/journal-kind.ts";
import { DurableCluster } from "../../../../test/fixtures/shard/durable-cluster.ts";
import type { MemoryClient } from "../../../../test/fixtures/shard/memory-client.ts";

/** The payloads that have come since the last call, all acknowledged. */
function take(client: MemoryClient): string[] {
  const messages = client.take().filter((packet) => packet.type === "publish");
  for (const { packetId } of messages) client.answer("puback", packetId);
  return messages.map(({ payload }) => Buffer.from(payload).toString());
}

/** Publishes on one shard while persistent sessions of others subscribe and unsubscribe; answers what a reader got. */
async function publishAmidChanges(seed: number, retains: (index: number) => boolean): Promise<string[]> {
  using folder = testFolder();
  await using cluster = await DurableCluster.start({ folder: folder.path, shards: 3, seed });
  const random = new SeededRandom(seed);
  const persistent = [
    await cluster.persistent(1, "one"),
    await cluster.persistent(1, "two"),
    await cluster.persistent(2, "three"),
  ];
  const reader = cluster.stream(1);
  reader.connect("reader");
  reader.subscribe("t/#", { qos: 1 });
  const publisher = cluster.stream(0);
  publisher.connect("publisher");
  await cluster.settled();
  take(reader);
  const got: string[] = [];
  for (let index = 0; index < 200; index++) {
    const client = persistent[random.below(20)];
    if (random.below(2) === 0) client?.subscribe("t/+", { qos: 1 });
    else client?.unsubscribe("t/+");
    publisher.publish("t/a", String(index), { qos: 1, retain: retains(index) });
    await cluster.pass();
    got.push(...take(reader));
  }
  for (let before = -1; before < got.length;) {
    before = got.length;
    await cluster.settled();
    got.push(...take(reader));
  }
  return got;
}

describe("a subscriber gets the messages of another shard in order while persistent sessions come and go", () => {
  const expected = Array.from({ length: 200 }, (_, index) => String(index));
  const cases = { "none retained": () => false, "some retained": (index: number) => index % 3 === 0 };
  for (const [name, retains] of Object.entries(cases)) {
    it(name, async () => {
      for (let seed = 1; seed <= 20; seed++) {
        assert.deepEqual(await publishAmidChanges(seed, retains), expected, `seed ${seed}`);
      }
    });
  }
});
