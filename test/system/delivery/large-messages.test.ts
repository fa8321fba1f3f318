import assert from "node:assert/strict";
import { type PublishPacket, RawClient } from "../../kit/mod.ts";
import { startRunningBroker } from "../kit/running-broker.ts";
import { scenario } from "../kit/scenario.ts";

/** Sizes around what is sent from memory of its own, and such that one's place would take the next. */
const sizes = [70_000, 300_000, 65_536, 1_000_000, 66_000, 299_000] as const;

/** Bytes that tell the message and the place in it, so that those of another would be seen. */
function payloadOf(number: number): Buffer {
  const payload = Buffer.alloc(sizes[number % sizes.length] as number);
  for (let at = 0; at + 4 <= payload.length; at += 4) payload.writeUInt32BE(number * 1_000_000 + at, at);
  return payload;
}

function expectWhole(message: PublishPacket, number: number, retain: boolean): void {
  assert.ok(message.payload.equals(payloadOf(number)), `message ${number} came changed`);
  assert.equal(message.retain, retain, `RETAIN of message ${number}`);
}

for (const version of [4, 5] as const) {
  scenario(
    `large messages of an MQTT ${version === 5 ? "5.0" : "3.1.1"} client reach all subscribers whole`,
    async () => {
      await using broker = await startRunningBroker();
      const publisher = await RawClient.connected(broker, version);
      const old = await RawClient.connected(broker, 4);
      const qos0 = await RawClient.connected(broker, 5);
      const ahead = await RawClient.connected(broker, 4);
      const asPublished = await RawClient.connected(broker, 5);
      const frozen = await RawClient.connected(broker, 5);
      await old.subscribe("large", { qos: 1 });
      await qos0.subscribe("large", { qos: 0 });
      // Its packet identifiers are others than those of the rest.
      await ahead.subscribe("#", { qos: 2 });
      await publisher.publishAcked("small", "x", { qos: 1 });
      assert.equal((await ahead.receive()).payload.toString(), "x");
      await asPublished.subscribe("large", { qos: 1, retainAsPublished: true });
      await frozen.subscribe("large", { qos: 1 });
      frozen.pauseReading();
      const count = 24;
      for (let number = 0; number < count; number++) {
        // Several under way: memory is used again while the one before is on its way.
        publisher.publish("large", payloadOf(number), { qos: 1, packetId: number + 1, retain: number % 2 === 1 });
      }
      for (const reader of [old, qos0, ahead, asPublished]) {
        for (let number = 0; number < count; number++) {
          expectWhole(await reader.receive(), number, reader === asPublished && number % 2 === 1);
        }
      }
      frozen.resumeReading();
      for (let number = 0; number < count; number++) {
        expectWhole(await frozen.receive(), number, false);
      }
    },
    { within: 60_000 },
  );
}
