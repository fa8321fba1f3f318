import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { allowed, type Authorizer } from "../../../security/authentication/mod.ts";
import type { Hooks } from "../../hooks/mod.ts";
import type { PublishPacket } from "../../../foundation/protocol/mod.ts";
import { testFolder } from "../../../../test/fixtures/store/journal-kind.ts";
import { DurableCluster } from "../../../../test/fixtures/shard/durable-cluster.ts";
import type { MemoryClient } from "../../../../test/fixtures/shard/memory-client.ts";

/** Every subscriber gets every message below `out/`. */
const hooks: Hooks = {
  deliver({ message }) {
    message.topic = message.topic.replace(/^[^/]+/u, "out");
  },
};

/** Limits what the client `guest` may receive. By default the only rule is `deny receive hidden/#`. */
class GuestRules implements Authorizer {
  isActive = true;
  readonly #allows: (topic: string) => boolean;

  constructor(allows = (topic: string): boolean => !topic.startsWith("hidden/")) {
    this.#allows = allows;
  }

  permissionsOf: Authorizer["permissionsOf"] = ({ clientId }) => ({
    mayConnect: () => allowed,
    mayPublish: () => allowed,
    maySubscribe: () => allowed,
    mayReceive: (topic) => !this.isActive || clientId !== "guest" || this.#allows(topic),
  });

  explain: Authorizer["explain"] = () => ({ allowed: true, explanation: "" });

  close(): void {}
}

function start(folder: string, authorizer: Authorizer = new GuestRules()): Promise<DurableCluster> {
  return DurableCluster.start({ folder, shards: 2, seed: 1, hooks, authorizer });
}

/** Rules that allow everything until the test activates them. */
function inactiveRules(): GuestRules {
  return Object.assign(new GuestRules(), { isActive: false });
}

async function subscribed(cluster: DurableCluster, clientId: string, filter = "#", shard = 0): Promise<MemoryClient> {
  const client = await cluster.persistent(shard, clientId);
  client.subscribe(filter);
  await cluster.settled();
  return client;
}

async function leave(cluster: DurableCluster, client: MemoryClient): Promise<void> {
  client.disconnect();
  await cluster.settled();
}

/** Publishes pairs of a denied and an allowed message. */
async function publishPairs(cluster: DurableCluster, change: Partial<PublishPacket> = {}, count = 1): Promise<void> {
  const publisher = cluster.stream(0);
  publisher.connect("publisher");
  for (let index = 0; index < count; index++) {
    publisher.publish("hidden/secret", "x", { qos: 1, ...change });
    publisher.publish("public/news", "x", { qos: 1, ...change });
  }
  await cluster.settled();
}

/** Acknowledges QoS 1 messages until no more arrive, and returns the topics of all messages. */
async function received(cluster: DurableCluster, client: MemoryClient): Promise<string[]> {
  const topics: string[] = [];
  for (;;) {
    await cluster.settled();
    const packets = client.take().filter((packet) => packet.type === "publish");
    if (packets.length === 0) return topics;
    for (const { topic, qos, packetId } of packets) {
      topics.push(topic);
      if (qos === 1) client.answer("puback", packetId);
    }
  }
}

/** Leaves a data folder with messages that were queued while the broker did not know the guest's permissions. */
async function queueAfterRestart(folder: string, qos: 1 | 2): Promise<void> {
  {
    await using first = await start(folder);
    await leave(first, await subscribed(first, "guest"));
  }
  await using second = await start(folder);
  await publishPairs(second, { qos });
}

describe("access rules apply to the published topic of a message that a deliver hook renamed", () => {
  for (const qos of [1, 2] as const) {
    it(`after a restart, at QoS ${qos}`, async () => {
      using folder = testFolder();
      await queueAfterRestart(folder.path, qos);
      await using cluster = await start(folder.path);
      assert.deepEqual(await received(cluster, await cluster.persistent(0, "guest")), ["out/news"]);
    });
  }

  for (const [where, shard] of [
    ["on the same shard", 0],
    ["on another shard", 1],
  ] as const) {
    it(`for a queue in memory and on disk, when the client returns ${where}`, async () => {
      using folder = testFolder();
      const rules = inactiveRules();
      await using cluster = await start(folder.path, rules);
      await leave(cluster, await subscribed(cluster, "guest"));
      await publishPairs(cluster, {}, 300);
      rules.isActive = true;
      const topics = await received(cluster, await cluster.persistent(shard, "guest"));
      assert.deepEqual([topics.length, new Set(topics)], [300, new Set(["out/news"])]);
    });

    it(`for unacknowledged retained messages, when the client returns ${where}`, async () => {
      using folder = testFolder();
      const rules = inactiveRules();
      await using cluster = await start(folder.path, rules);
      await publishPairs(cluster, { retain: true });
      const client = await subscribed(cluster, "guest");
      assert.equal(client.take().filter(({ type }) => type === "publish").length, 2);
      rules.isActive = true;
      assert.deepEqual(await received(cluster, await cluster.persistent(shard, "guest")), ["out/news"]);
    });

    it(`when a shared subscription passes it on to a member ${where}`, async () => {
      using folder = testFolder();
      await using cluster = await start(folder.path);
      const staff = await subscribed(cluster, "staff", "$share/g/#");
      await publishPairs(cluster);
      const guest = await subscribed(cluster, "guest", "$share/g/#", shard);
      await leave(cluster, staff);
      assert.deepEqual(await received(cluster, guest), ["out/news"]);
    });
  }

  it("for messages that arrive while the session moves between shards", async () => {
    using folder = testFolder();
    await using cluster = await start(folder.path);
    await leave(cluster, await subscribed(cluster, "guest"));
    const publisher = cluster.stream(1);
    publisher.connect("publisher");
    const guest = cluster.stream(1);
    guest.connect("guest", { cleanStart: false, properties: { sessionExpiryInterval: 1000 } });
    for (let pass = 0; pass < 100; pass++) {
      publisher.publish("hidden/secret", "x", { qos: 1 });
      publisher.publish("public/news", "x", { qos: 1 });
      await cluster.pass();
    }
    const topics = await received(cluster, guest);
    assert.deepEqual([topics.length, new Set(topics)], [100, new Set(["out/news"])]);
  });

  it("so a queued message is delivered like a live one, even if no rule allows its new topic", async () => {
    using folder = testFolder();
    await using cluster = await start(folder.path, new GuestRules((topic) => topic.startsWith("public/")));
    const guest = await subscribed(cluster, "guest");
    await publishPairs(cluster);
    assert.deepEqual(await received(cluster, guest), ["out/news"]);
    await leave(cluster, guest);
    await publishPairs(cluster);
    assert.deepEqual(await received(cluster, await cluster.persistent(0, "guest")), ["out/news"]);
  });
});
