// A program's expiry interval that MQTT cannot encode is rejected before it reaches the store or a subscriber.
import assert from "node:assert/strict";
import { RawClient, temporaryFolder } from "../../kit/mod.ts";
import { persistent } from "../kit/persistent.ts";
import { startRunningBroker } from "../kit/running-broker.ts";
import { scenario } from "../kit/scenario.ts";

for (const shards of [1, 2]) {
  scenario(`an expiry interval beyond 32 bits throws, and harms no subscriber (shards: ${shards})`, async () => {
    await using running = await startRunningBroker({
      durability: "local",
      data_dir: temporaryFolder("expiry"),
      shards,
    });
    const bystander = await RawClient.connected(running, 5, persistent(5, "bystander"));
    await bystander.subscribe("#", { qos: 1 });
    const publish = (topic: string, messageExpiryInterval: number): Promise<unknown> =>
      running.broker.publish({ topic, qos: 1, properties: { messageExpiryInterval } });
    for (const seconds of [2 ** 32, Infinity])
      assert.throws(() => publish("invalid", seconds), { name: "TypeError", message: /messageExpiryInterval/ });
    assert.deepEqual(await publish("valid", 2 ** 32 - 1), { outcome: "matched" });
    assert.equal((await bystander.receive()).topic, "valid");
  });
}
