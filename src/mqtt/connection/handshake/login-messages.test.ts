// The messages that an `afterConnect` hook causes while the session of another user is resumed provisionally.
import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { test } from "node:test";
import { DurableCluster } from "../../../../test/fixtures/shard/durable-cluster.ts";
import type { MemoryClient } from "../../../../test/fixtures/shard/memory-client.ts";
import { testFolder } from "../../../../test/fixtures/store/journal-kind.ts";
import { type Qos, ReasonCode } from "../../../foundation/protocol/mod.ts";
import { accept, type Hooks, refuse } from "../../hooks/mod.ts";

/** Ann leaves a message in a session. Bob's hook makes its subscriptions, and runs until `finish` is called. */
async function bobAfterAnn(filters: readonly string[]) {
  const rest = Promise.withResolvers<void>();
  const hooks: Hooks = {
    authenticate: () => accept(),
    authorizeSubscribe: () => refuse(ReasonCode.notAuthorized),
    async afterConnect({ client }, actions) {
      const isBob = client.userName === "bob";
      for (const filter of isBob ? filters : ["ann"]) await actions.subscribeClient(client.id, filter, { qos: 1 });
      if (isBob) await rest.promise;
    },
  };
  const stack = new AsyncDisposableStack();
  const settings = { session_ownership: false };
  const options = { folder: stack.use(testFolder()).path, shards: 2, seed: 1, hooks, settings };
  const cluster = stack.use(await DurableCluster.start(options));
  const publish = async (shard: number, topic: string, payload: string, qos: Qos = 1): Promise<void> => {
    void cluster.actions[shard]?.publish({ topic, payload, qos });
    await cluster.settled();
  };
  (await cluster.persistent(0, "device", { userName: "ann" })).disconnect();
  await cluster.settled();
  await publish(0, "ann", "old");
  const finish = async (): Promise<void> => {
    rest.resolve();
    await cluster.settled();
  };
  const bob = await cluster.persistent(1, "device", { userName: "bob" });
  return { cluster, bob, options, publish, finish, [Symbol.asyncDispose]: () => stack.disposeAsync() };
}

/** Returns Session Present and the payloads. */
function received(client: MemoryClient): unknown[] {
  return client.take().map((packet) => {
    if (packet.type === "connack") return packet.sessionPresent;
    return packet.type === "publish" ? Buffer.from(packet.payload).toString() : packet.type;
  });
}

for (const qos of [0, 1] as const) {
  test(`a new user gets the QoS ${qos} messages of its own subscriptions from before its CONNACK, once`, async () => {
    await using site = await bobAfterAnn(["bob", "bob/#", "bob"]);
    await site.publish(0, "bob", "remote", qos);
    await site.publish(0, "ann", "private", qos);
    await site.publish(1, "bob", "local", qos);
    await site.finish();
    await site.publish(0, "bob", "later", qos);
    assert.deepEqual(received(site.bob), [false, "remote", "local", "later"]);
  });
}

test("a new user's messages from before its CONNACK survive a crash after the CONNACK", async () => {
  await using site = await bobAfterAnn(["bob"]);
  await site.publish(0, "bob", "welcome");
  await site.finish();
  using copy = testFolder();
  cpSync(site.options.folder, copy.path, { recursive: true });
  await using restarted = await DurableCluster.start({ ...site.options, folder: copy.path });
  assert.deepEqual(received(await restarted.persistent(0, "device", { userName: "bob" })), [true, "welcome"]);
});

test("a session that is kept gets each message from before its CONNACK once", async () => {
  await using site = await bobAfterAnn(["bob", "ann"]);
  await site.publish(0, "bob", "welcome");
  await site.finish();
  assert.deepEqual(received(site.bob), [true, "old", "welcome"]);
});

test("no subscription remains of a new user who leaves before its CONNACK", async () => {
  await using site = await bobAfterAnn(["bob"]);
  void site.cluster.actions[1]?.call("endSession", { clientId: "device" });
  await site.cluster.settled();
  await site.finish();
  assert.deepEqual(await site.cluster.actions[1]?.publish({ topic: "bob" }), { outcome: "unmatched" });
});
