// The time that the subscriptions of a session take to check does not decide whether its client connects.
import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryBroker } from "../../../../test/fixtures/shard/memory-broker.ts";
import { accept, type Hooks } from "../../hooks/mod.ts";

for (const [userName, count] of [
  ["ann", 16],
  ["ann", 250],
  ["bob", 16],
] as const) {
  test(`${userName} resumes ann's session with ${count} subscriptions if each verdict takes a second`, async () => {
    let second: PromiseWithResolvers<boolean> | null = null;
    const hooks: Hooks = { authenticate: () => accept(), authorizeSubscribe: () => second?.promise ?? true };
    await using broker = new MemoryBroker({ session_ownership: false }, { hooks: [hooks] });
    const terms = { cleanStart: false, keepAlive: 0, properties: { sessionExpiryInterval: 1000 } };
    const [first, next] = [broker.stream(), broker.stream()];
    first.connect("device", { ...terms, userName: "ann" });
    await broker.settled();
    for (let index = 0; index < count; index++) first.subscribe(`topics/${index}`);
    await broker.advance(1);
    first.disconnect();
    await broker.settled();
    second = Promise.withResolvers();
    next.connect("device", { ...terms, userName });
    for (let seconds = 0; seconds < 20; seconds++) {
      await broker.advance(1);
      second.resolve(true);
      second = Promise.withResolvers();
      await broker.settled();
    }
    const packets = next.take().map((packet) => (packet.type === "connack" ? packet.sessionPresent : packet.type));
    assert.deepEqual(packets, [true]);
  });
}
