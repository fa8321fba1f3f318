import assert from "node:assert/strict";
import { it } from "node:test";
import { testFolder } from "../../../../test/fixtures/store/journal-kind.ts";
import { DurableBroker } from "../../../../test/fixtures/shard/durable-broker.ts";

const mebibyte = 1024 * 1024;
const messages = 40;

for (const qos of [0, 1] as const) {
  it(`a QoS ${qos} publisher that is faster than the store is paused, and loses nothing`, async (context) => {
    context.mock.method(process, "constrainedMemory", () => 512 * mebibyte);
    using folder = testFolder();
    await using broker = await DurableBroker.start(folder.path);
    const client = await broker.persistent("publisher", 60);
    const { context: connections, retained } = broker.shard;
    const payload = Buffer.alloc(mebibyte);
    for (let index = 0; index < messages; index++) client.publish(`t/${index}`, payload, { qos, retain: true });
    let waitingBytesMax = 0;
    const pause = connections.pauseIfStoreIsBehind.bind(connections);
    context.mock.method(connections, "pauseIfStoreIsBehind", (...given: Parameters<typeof pause>) => {
      waitingBytesMax = Math.max(waitingBytesMax, connections.unstoredBytes);
      pause(...given);
    });
    while (retained.count < messages) await broker.settled();
    assert.ok(waitingBytesMax > 0 && waitingBytesMax < 8 * mebibyte, `${waitingBytesMax} bytes waited`);
  });
}
