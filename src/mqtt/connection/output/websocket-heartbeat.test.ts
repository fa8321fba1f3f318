import assert from "node:assert/strict";
import { mock, test } from "node:test";
import { MemoryBroker } from "../../../../test/fixtures/shard/memory-broker.ts";

const deflate = { "sec-websocket-extensions": "permessage-deflate" };

for (const [name, headers, keepAlive, expected] of [
  ["MQTT.js", deflate, 60, 2],
  ["a browser", { origin: "https://example.com" }, 60, 2],
  ["a minimal client", {}, 60, 0],
  ["a sleeping device", deflate, 600, 0],
  ["a device without Keep Alive", deflate, 0, 0],
] as const) {
  test(`the idle WebSocket of ${name} gets ${expected} heartbeats in a minute`, async () => {
    await using broker = new MemoryBroker();
    const client = broker.stream();
    await broker.settled();
    const [connection] = broker.shard.context.connections;
    assert.ok(connection !== undefined);
    Object.assign(connection.channel, { upgrade: { url: "/mqtt", headers } });
    const heartbeats = mock.method(connection.channel, "sendHeartbeat");
    client.connect("c", { keepAlive });
    await broker.settled();
    for (let second = 0; second < 65; second++) await broker.advance(1);
    assert.equal(heartbeats.mock.callCount(), expected);
  });
}
