// A seeded history of publishers, persistent readers and unreliable workers, with reconnects and broker restarts.
import assert from "node:assert/strict";
import { it } from "node:test";
import { SeededRandom } from "../../../src/foundation/base/mod.ts";
import { packets, RawClient } from "../../kit/mod.ts";
import {
  durableBrokers,
  numbers,
  persistent,
  publishAll,
  subscribed,
  userProperty,
} from "../../kit/streams-under-test.ts";

for (const seed of [1, 2]) {
  it(`readers get each message once and in order, and workers finish each job once (seed ${seed})`, async () => {
    const random = new SeededRandom(seed);
    const start = durableBrokers({
      streams: { all: { filter: "t/#" } },
      queues: { jobs: { filter: "t/#", max_attempts: 1000, retry_delay_seconds: 0 } },
    });
    const readers = [
      { id: "every", filter: "$stream/all@earliest", step: 1, next: 0 },
      { id: "third", filter: "$stream/all@earliest/t/0", step: 3, next: 0 },
    ] satisfies [object, object];
    const finished = new Set<string>();
    let published = 0;
    let broker = await start();

    const publish = async (count: number): Promise<void> => {
      const texts = numbers(published, (published += count));
      await publishAll(
        await RawClient.connected(broker, 5),
        texts.map((text) => [`t/${Number(text) % 3}`, text.padEnd(900)]),
      );
    };
    const read = async (reader: (typeof readers)[number], count: number): Promise<void> => {
      const client = await subscribed(broker, reader.filter, persistent(reader.id, 1 + random.below(20)));
      for (let left = count; left > 0 && reader.next < published; left--, reader.next += reader.step) {
        const message = await client.receive();
        assert.deepEqual(
          [message.payload.toString().trim(), userProperty(message, "akasa-offset")],
          [`${reader.next}`, `${reader.next}`],
        );
      }
      // Without a disconnect, the next connection takes the session over.
      await (random.below(2) === 0 ? client.disconnect() : client.ping());
    };
    const work = async (count: number): Promise<void> => {
      const client = await subscribed(
        broker,
        "$queue/jobs",
        persistent(`worker ${random.below(3)}`, 1 + random.below(20)),
      );
      for (let left = count; left > 0 && finished.size < published; left--) {
        const { payload, packetId } = await client.next("publish");
        const job = payload.toString().trim();
        assert.ok(!finished.has(job), `job ${job} was redelivered after its acknowledgement`);
        const fails = count < Infinity && published - finished.size > 50 && random.below(10) === 0;
        if (!fails) finished.add(job);
        client.send(packets.puback(packetId, fails ? { reasonCode: 0x80 } : {}));
      }
      await client.disconnect();
    };

    try {
      for (let step = 0; step < 50; step++) {
        const choice = random.below(16);
        if (choice < 5) await publish(1 + random.below(60));
        else if (choice < 10) await read(choice % 2 === 0 ? readers[0] : readers[1], random.below(60));
        else if (choice < 15) await work(random.below(40));
        else broker = await broker.stop().then(() => start());
      }
      for (const reader of readers) await read(reader, Infinity);
      await work(Infinity);
      assert.equal(finished.size, published);
    } finally {
      await broker.stop();
    }
  });
}
