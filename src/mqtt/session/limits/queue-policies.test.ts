import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { SeededRandom } from "../../../foundation/base/mod.ts";
import { type ConnectPacket, type PublishPacket, type Qos, qualified } from "../../../foundation/protocol/mod.ts";
import { DropReason } from "../mod.ts";
import { testFolder } from "../../../../test/fixtures/store/journal-kind.ts";
import { DurableBroker } from "../../../../test/fixtures/shard/durable-broker.ts";
import { DurableCluster } from "../../../../test/fixtures/shard/durable-cluster.ts";
import { MemoryBroker } from "../../../../test/fixtures/shard/memory-broker.ts";
import type { MemoryClient } from "../../../../test/fixtures/shard/memory-client.ts";
import { MemoryCluster } from "../../../../test/fixtures/shard/memory-cluster.ts";
import { tenantLogin } from "../../../../test/fixtures/shard/tenant-login.ts";

type AnyBroker = MemoryBroker | MemoryCluster;
type Login = Partial<ConnectPacket> & { readonly shard?: number; readonly filter?: string };

const kept = { cleanStart: false, properties: { sessionExpiryInterval: 600 } } as const;
const slow = { cleanStart: false, properties: { sessionExpiryInterval: 600, receiveMaximum: 1 } } as const;

function settled(broker: AnyBroker): Promise<void> {
  return broker instanceof DurableBroker ? broker.stored() : broker.settled();
}

async function connect(broker: AnyBroker, clientId: string, { shard = 0, filter, ...change }: Login = {}) {
  const client = broker.stream(shard);
  client.connect(clientId, change);
  if (filter !== undefined) client.subscribe(filter);
  while (client.inbox.length < (filter === undefined ? 1 : 2)) await settled(broker);
  return client;
}

async function leave(broker: AnyBroker, client: MemoryClient): Promise<void> {
  client.disconnect();
  await settled(broker);
}

/** Publishes each text to the topic `s/` and its first letter. */
async function publish(broker: AnyBroker, texts: readonly string[], qos: Qos = 1, login: Login = {}): Promise<void> {
  const client = await connect(broker, "publisher", login);
  for (const text of texts) client.publish(`s/${text[0]}`, text, { qos });
  await settled(broker);
  await leave(broker, client);
}

/** Acknowledges what the client has received, and returns the payloads. */
function acknowledge(client: MemoryClient): string[] {
  const packets = client.take();
  for (const packet of packets) {
    if (packet.type === "pubrel") client.answer("pubcomp", packet.packetId);
    if (packet.type === "publish" && packet.qos > 0)
      client.answer(packet.qos === 1 ? "puback" : "pubrec", packet.packetId);
  }
  return packets.filter((packet): packet is PublishPacket => packet.type === "publish").map(textOf);
}

function textOf({ payload }: PublishPacket): string {
  return Buffer.from(payload).toString();
}

/** Receives until the client's session has nothing left. */
async function drain(broker: AnyBroker, client: MemoryClient, clientId: string): Promise<string[]> {
  const shards = broker instanceof MemoryCluster ? broker.shards : [broker.shard];
  const received: string[] = [];
  const keys = [clientId, qualified("acme", clientId)];
  do {
    received.push(...acknowledge(client));
    await settled(broker);
  } while (
    client.inbox.length > 0 ||
    shards.some(({ sessions }) => keys.some((key) => (sessions.get(key)?.load ?? 0) > 0))
  );
  return received;
}

function dropped(broker: AnyBroker, reason?: DropReason): number {
  const shards = broker instanceof MemoryCluster ? broker.shards : [broker.shard];
  const counts = shards.map(({ statistics }) =>
    reason === undefined ? statistics.droppedOfAll : (statistics.messagesDropped[reason] ?? 0),
  );
  return counts.reduce((sum, count) => sum + count);
}

const numbered = (prefix: string, count: number): string[] => Array.from({ length: count }, (_, at) => prefix + at);

describe("newest_value_only", () => {
  const settings = { newest_value_only: ["s/a", "s/b"] };

  it("keeps the latest message of a matching topic for an offline client, even in a full queue", async () => {
    await using broker = new MemoryBroker({ ...settings, max_in_mem_pending_messages: 4 });
    await leave(broker, await connect(broker, "c", { ...kept, filter: "s/#" }));
    await publish(broker, ["a1", "x1", "b1", "x2", "a2", "b2", "a3"]);
    assert.deepEqual(await drain(broker, await connect(broker, "c", kept), "c"), ["a3", "x1", "b2", "x2"]);
    assert.deepEqual([dropped(broker, DropReason.replaced), dropped(broker)], [3, 3]);
    assert.equal(broker.shard.statistics.queuedBytes, 0);
  });

  it("never replaces a message in flight, also after a reconnect", async () => {
    await using broker = new MemoryBroker(settings);
    const client = await connect(broker, "c", { ...slow, filter: "s/#" });
    await publish(broker, ["a1", "a2"]);
    await leave(broker, client);
    await publish(broker, ["a3"]);
    assert.deepEqual(await drain(broker, await connect(broker, "c", slow), "c"), ["a1", "a3"]);
  });

  it("does not let a QoS 0 value overtake an older queued value", async () => {
    await using broker = new MemoryBroker(settings);
    const client = await connect(broker, "c", { ...slow, filter: "s/#" });
    await publish(broker, ["x1", "x2", "a1"]);
    await publish(broker, ["a2", "a3"], 0);
    assert.deepEqual(await drain(broker, client, "c"), ["x1", "x2", "a3"]);
  });

  it("replaces stored messages, also those from before a restart", async () => {
    using folder = testFolder();
    for (const round of [0, 1, 2]) {
      await using broker = await DurableBroker.start(folder.path, round, settings);
      if (round === 0) await leave(broker, await connect(broker, "c", { ...kept, filter: "s/#" }));
      await publish(broker, [...(round === 0 ? numbered("x", 20) : []), ...numbered(`a${round}`, 5), `b${round}`]);
      while (broker.shard.sessions.get("c")?.queued !== 22) await broker.stored();
    }
    await using broker = await DurableBroker.start(folder.path, 3, settings);
    const received = await drain(broker, await connect(broker, "c", kept), "c");
    assert.deepEqual(received, [...numbered("x", 20), "a24", "b2"]);
  });

  for (const retain of [false, true]) {
    it(`keeps values of mixed QoS in order between shards (retain: ${retain})`, async () => {
      using folder = testFolder();
      await using broker = await DurableCluster.start({ folder: folder.path, shards: 2, seed: 1, settings });
      const client = await connect(broker, "c", { ...slow, filter: "s/#" });
      await publish(broker, ["x1", "x2"]);
      const publisher = await connect(broker, "remote", { shard: 1 });
      for (const [at, qos] of ([1, 0, 1, 0] as const).entries()) publisher.publish("s/a", `a${at}`, { qos, retain });
      await broker.settled();
      assert.deepEqual(await drain(broker, client, "c"), ["x1", "x2", "a3"]);
    });
  }

  for (const [limit, reason] of [
    [{ max_in_mem_pending_messages: 1, max_in_db_pending_messages: 1 }, DropReason.queueFull],
    [{ max_queued_bytes_per_session: 25_000 }, DropReason.queueBytesFull],
  ] as const) {
    it(`replaces a value in a full queue right after a restart (${Object.keys(limit)[0]})`, async () => {
      using folder = testFolder();
      const large = (...texts: string[]): string[] => texts.map((text) => text.padEnd(10_000));
      {
        await using broker = await DurableBroker.start(folder.path, 0, { ...settings, ...limit });
        await leave(broker, await connect(broker, "c", { ...kept, filter: "s/#" }));
        await publish(broker, large("a1", "x1"));
      }
      await using broker = await DurableBroker.start(folder.path, 1, { ...settings, ...limit });
      await publish(broker, large("b1", "a2"));
      while (dropped(broker) < 2) await broker.stored();
      const received = await drain(broker, await connect(broker, "c", kept), "c");
      assert.deepEqual(
        received.map((text) => text.trim()),
        ["a2", "x1"],
      );
      assert.deepEqual([dropped(broker, DropReason.replaced), dropped(broker, reason)], [1, 1]);
    });
  }

  for (const seed of [1, 2, 3]) {
    it(`delivers or counts each value of a stored session, and ends with the latest (seed ${seed})`, async () => {
      const random = new SeededRandom(seed);
      const limits = { newest_value_only: ["#"], max_in_mem_pending_messages: 4, queue_qos0_messages: true };
      using folder = testFolder();
      await using broker = await DurableBroker.start(folder.path, 0, limits);
      let client: MemoryClient | null = await connect(broker, "c", { ...slow, filter: "s/#" });
      const publisher = await connect(broker, "publisher");
      const [latest, received] = [new Map<string, string>(), new Set<string>()];
      let published = 0;
      for (let step = 0; step < 150; step++) {
        for (let count = random.below(8); count > 0; count--) {
          const topic = String.fromCharCode(97 + random.below(20));
          latest.set(topic, topic + published++);
          publisher.publish(`s/${topic}`, latest.get(topic) ?? "", { qos: random.below(2) as Qos });
        }
        if (client !== null) for (const text of acknowledge(client)) received.add(text);
        await (random.below(3) === 0 ? broker.stored() : broker.settled());
        if (random.below(15) > 0) continue;
        client?.disconnect();
        await broker.settled();
        for (const packet of client?.take() ?? []) if (packet.type === "publish") received.add(textOf(packet));
        client = client === null ? await connect(broker, "c", slow) : null;
      }
      for (const text of await drain(broker, client ?? (await connect(broker, "c", slow)), "c")) received.add(text);
      assert.deepEqual(new Map([...received].map((text) => [text[0], text])), latest);
      assert.deepEqual(
        [received.size + dropped(broker, DropReason.replaced), broker.shard.statistics.queuedBytes],
        [published, 0],
      );
    });
  }
});

describe("queue_qos0_messages", () => {
  const settings = { queue_qos0_messages: true };

  it("delivers queued messages at QoS 0 and before newer ones, also on another shard", async () => {
    await using broker = new MemoryCluster({ shards: 2, seed: 1, settings });
    await leave(broker, await connect(broker, "c", { ...kept, filter: "s/#" }));
    await publish(broker, ["a"], 0, { shard: 1 });
    await publish(broker, ["b", "c"]);
    await publish(broker, ["d"], 0);
    const client = await connect(broker, "c", { ...slow, shard: 1 });
    await publish(broker, ["e"], 0);
    assert.deepEqual(client.words(), ["connack present", "a qos0", "b qos1 #1"]);
    client.answer("puback", 1);
    await broker.settled();
    assert.deepEqual(client.words(), ["c qos1 #2", "d qos0", "e qos0"]);
  });

  it("keeps the messages over a restart, up to the queue limit, and delivers them once", async () => {
    using folder = testFolder();
    const limits = { ...settings, max_in_mem_pending_messages: 10, max_in_db_pending_messages: 20 };
    {
      await using broker = await DurableBroker.start(folder.path, 0, limits);
      await leave(broker, await connect(broker, "c", { ...kept, filter: "s/#" }));
      await publish(broker, numbered("a", 35), 0);
      assert.equal(dropped(broker, DropReason.queueFull), 5);
    }
    for (const expected of [numbered("a", 30), []]) {
      await using broker = await DurableBroker.start(folder.path, 1, limits);
      assert.deepEqual(await drain(broker, await connect(broker, "c", kept), "c"), expected);
    }
  });

  it("queues for a shared subscription whose members are all offline", async () => {
    await using broker = new MemoryBroker(settings);
    await leave(broker, await connect(broker, "c", { ...kept, filter: "$share/g/s/#" }));
    await publish(broker, ["a"], 0);
    assert.deepEqual(await drain(broker, await connect(broker, "c", kept), "c"), ["a"]);
  });
});

describe("a shared queue limit", () => {
  const acme = { userName: "acme" };

  it("leaves room for a tenant's other sessions after one has filled the quota", async () => {
    const settings = { tenant_defaults: { max_queued_bytes: 20_000 } };
    using folder = testFolder();
    await using broker = await DurableBroker.start(folder.path, 0, settings, { hooks: tenantLogin });
    await leave(broker, await connect(broker, "hog", { ...kept, ...acme, filter: "s/h" }));
    await leave(broker, await connect(broker, "away", { ...kept, ...acme, filter: "s/a" }));
    const online = await connect(broker, "online", { ...kept, ...acme, filter: "s/o" });
    await publish(broker, numbered("h", 100), 1, acme);
    const ofHog = dropped(broker);
    await publish(broker, numbered("a", 10), 1, acme);
    await publish(broker, numbered("o", 100), 2, acme);
    await broker.stored();
    assert.deepEqual(acknowledge(online), numbered("o", 100));
    assert.ok(ofHog > 0);
    assert.equal(dropped(broker), ofHog);
  });

  it("leaves room after several sessions have filled their shares, one after the other", async () => {
    await using broker = new MemoryBroker({ tenant_defaults: { max_queued_bytes: 100_000 } }, { hooks: tenantLogin });
    for (const id of ["a", "b", "c"])
      await leave(broker, await connect(broker, id, { ...kept, ...acme, filter: `s/${id}` }));
    await publish(broker, [...numbered("a", 400), ...numbered("b", 400), ...numbered("c", 10)], 1, acme);
    assert.deepEqual(await drain(broker, await connect(broker, "c", { ...kept, ...acme }), "c"), numbered("c", 10));
  });

  it("limits the unacknowledged messages of a tenant's clients together, and frees them again", async () => {
    using folder = testFolder();
    const settings = { tenant_defaults: { max_queued_bytes: 2_000_000 } };
    await using broker = await DurableBroker.start(folder.path, 0, settings, { hooks: tenantLogin });
    const greedy = { ...kept, ...acme, properties: { ...kept.properties, receiveMaximum: 0xffff } };
    const clients: MemoryClient[] = [];
    for (const id of ["a", "b"]) {
      clients.push(await connect(broker, id, { ...greedy, filter: `s/${id}` }));
      for (let count = 0; count < 9; count++) await publish(broker, [id.repeat(400_000)], 1, acme);
    }
    // The second client has only the megabyte that each session may keep.
    assert.deepEqual(
      clients.map(({ inbox }) => inbox.length - 2),
      [8, 3],
    );
    await leave(broker, clients[1] as MemoryClient);
    const received = [
      ...(await drain(broker, clients[0] as MemoryClient, "a")),
      ...(await drain(broker, await connect(broker, "b", greedy), "b")),
    ];
    const { excessSentBytes, queuedBytes } = broker.shard.statistics.tenants.named("acme");
    assert.deepEqual([received.length + dropped(broker), excessSentBytes, queuedBytes], [18, 0, 0]);
    for (const id of ["a", "b"]) assert.equal(broker.shard.sessions.get(qualified("acme", id))?.outbox?.sentBytes, 0);
  });

  it("is not exceeded by sessions that all get the same messages", async () => {
    await using broker = new MemoryBroker({ tenant_defaults: { max_queued_bytes: 20_000 } }, { hooks: tenantLogin });
    for (const id of numbered("c", 5))
      await leave(broker, await connect(broker, id, { ...kept, ...acme, filter: "#" }));
    await publish(broker, numbered("a", 100), 1, acme);
    assert.ok(broker.shard.statistics.tenants.named("acme").queuedBytes <= 20_000);
  });
});

describe("a member of a shared subscription that hangs", () => {
  const filter = "$share/g/s/#";
  const narrow = { properties: { receiveMaximum: 2 }, filter };

  for (const shards of [1, 2]) {
    for (const mode of ["Random", "round_robin", "least_inflight"] as const) {
      it(`keeps only its messages in flight (${mode}, ${shards} shards)`, async () => {
        await using broker = new MemoryCluster({ shards, seed: 1, settings: { shared_subscription_mode: mode } });
        await connect(broker, "hung", { ...narrow, shard: 1 });
        const worker = await connect(broker, "worker", narrow);
        await publish(broker, numbered("a", 40));
        const received = await drain(broker, worker, "worker");
        await broker.advance(1.5);
        await publish(broker, numbered("b", 20));
        received.push(...(await drain(broker, worker, "worker")));
        assert.deepEqual([new Set(received).size, received.length, dropped(broker)], [58, 58, 0]);
      });
    }

    for (const mode of ["HashTopicName", "HashClientId", "sticky"] as const) {
      it(`keeps its messages until its queue is full (${mode}, ${shards} shards)`, async () => {
        const settings = { shared_subscription_mode: mode, max_in_mem_pending_messages: 10 };
        await using broker = new MemoryCluster({ shards, seed: 1, settings });
        const members = [await connect(broker, "one", narrow), await connect(broker, "two", { ...narrow, shard: 1 })];
        const counts = (): number[] => members.map(({ inbox }) => inbox.length - 2).toSorted((a, b) => a - b);
        await publish(broker, numbered("a", 12));
        await broker.advance(2);
        assert.deepEqual(counts(), [0, 2]);
        await publish(broker, numbered("a", 12));
        assert.deepEqual([counts(), dropped(broker)], [[2, 2], 0]);
        await publish(broker, ["a"]);
        assert.equal(dropped(broker, DropReason.queueFull), 1);
      });
    }
  }

  for (const other of ["joins later", "recovers"]) {
    it(`gives its queue to a member on another shard that ${other}`, async () => {
      await using broker = new MemoryCluster({ shards: 2, seed: 1 });
      await connect(broker, "hung", { ...narrow, shard: 1 });
      const early = other === "recovers" ? await connect(broker, "worker", narrow) : null;
      await publish(broker, numbered("a", 40));
      for (let tick = 0; tick < 10; tick++) await broker.advance(0.5);
      const worker = early ?? (await connect(broker, "worker", narrow));
      const received: string[] = [];
      for (let second = 0; second < 10; second++) {
        received.push(...(await drain(broker, worker, "worker")));
        await broker.advance(1);
      }
      assert.deepEqual([new Set(received).size, received.length, dropped(broker)], [38, 38, 0]);
    });
  }

  it("gives its stored queue to a member that joins later", async () => {
    using folder = testFolder();
    await using broker = await DurableBroker.start(folder.path, 0, { max_in_mem_pending_messages: 5 });
    const hung = await connect(broker, "hung", { ...slow, filter });
    await publish(broker, numbered("a", 30));
    await broker.advance(2);
    const worker = await connect(broker, "worker", { filter });
    await broker.advance(0.2);
    while (broker.shard.sessions.get("hung")?.queued !== 0) await broker.stored();
    assert.deepEqual(await drain(broker, worker, "worker"), numbered("a", 30).slice(1));
    assert.deepEqual(await drain(broker, hung, "hung"), ["a0"]);
  });
});
