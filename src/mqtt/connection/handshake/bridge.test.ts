import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryBroker } from "../../../../test/fixtures/shard/memory-broker.ts";

test("a 3.1.1 bridge gets no message back that it brought, and RETAIN as it was published", async () => {
  await using broker = new MemoryBroker();
  const [bridge, other] = [broker.stream(), broker.stream()];
  bridge.connect("bridge", { version: 4, bridge: true });
  bridge.subscribe("data/#", { qos: 0 });
  other.connect("other");
  await broker.settled();
  bridge.take();
  bridge.publish("data/a", "its own");
  other.publish("data/b", "live");
  other.publish("data/c", "kept", { retain: true });
  await broker.settled();
  assert.deepEqual(bridge.words(), ["live qos0", "kept qos0 retain"]);
});

test("a bridge that joins a shared subscription gets its share, also of what it brought", async () => {
  await using broker = new MemoryBroker();
  const bridge = broker.stream();
  bridge.connect("bridge", { version: 4, bridge: true });
  bridge.subscribe("$share/g/data/#", { qos: 0 });
  bridge.publish("data/a", "its own");
  await broker.settled();
  assert.deepEqual(bridge.words().slice(2), ["its own qos0"]);
});
