// The contract of a session's queue. Every test runs on queues in memory and in the store, on one shard and on two.
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { SeededRandom } from "../../../foundation/base/mod.ts";
import { type PublishPacket, qualified, ReasonCode } from "../../../foundation/protocol/mod.ts";
import { dropReasonNames, type Session } from "../mod.ts";
import { testFolder } from "../../../../test/fixtures/store/journal-kind.ts";
import { DurableBroker } from "../../../../test/fixtures/shard/durable-broker.ts";
import { DurableCluster } from "../../../../test/fixtures/shard/durable-cluster.ts";
import { MemoryBroker, type ConfigSettings, type Shard } from "../../../../test/fixtures/shard/memory-broker.ts";
import type { MemoryClient } from "../../../../test/fixtures/shard/memory-client.ts";
import { MemoryCluster } from "../../../../test/fixtures/shard/memory-cluster.ts";
import { tenantLogin } from "../../../../test/fixtures/shard/tenant-login.ts";

const kinds = ["memory", "stored", "memory, two shards", "stored, two shards"] as const;
type Kind = (typeof kinds)[number];

const numbered = (prefix: string, count: number): string[] => Array.from({ length: count }, (_, at) => prefix + at);
const expiring = (seconds: number): Partial<PublishPacket> => ({ properties: { messageExpiryInterval: seconds } });
const limit = (count: number): ConfigSettings => ({
  max_in_mem_pending_messages: count,
  max_in_db_pending_messages: 0,
});

/** A broker whose clients are in one tenant. With two shards, the publisher and the subscribers are apart. */
class Fixture {
  readonly #folder = testFolder();
  readonly #kind: Kind;
  readonly #settings: ConfigSettings;
  #running: MemoryBroker | MemoryCluster | null = null;
  #publisher: MemoryClient | null = null;
  #seconds = 0;

  constructor(kind: Kind, settings: ConfigSettings) {
    this.#kind = kind;
    this.#settings = settings;
  }

  get #broker(): MemoryBroker | MemoryCluster {
    return this.#running ?? assert.fail("the broker has not started");
  }

  get #shards(): readonly Shard[] {
    return this.#broker instanceof MemoryCluster ? this.#broker.shards : [this.#broker.shard];
  }

  async start(): Promise<this> {
    const [settings, folder, hooks] = [this.#settings, this.#folder.path, tenantLogin];
    const options = { settings, folder, hooks, shards: 2, seed: 1, secondsLater: this.#seconds };
    if (this.#kind === "memory") this.#running = new MemoryBroker(settings, { hooks });
    else if (this.#kind === "stored")
      this.#running = await DurableBroker.start(folder, this.#seconds, settings, { hooks });
    else
      this.#running = this.#kind.startsWith("memory")
        ? new MemoryCluster(options)
        : await DurableCluster.start(options);
    this.#publisher = this.#broker.stream(this.#shards.length - 1);
    this.#publisher.connect("publisher", { userName: "acme" });
    await this.#until(() => this.#publisher?.take().length === 1);
    return this;
  }

  /** Lets time pass. With `restart`, a broker that has a store is down meanwhile. */
  async pass(seconds: number, how: "running" | "restart" = "running"): Promise<void> {
    this.#seconds += seconds;
    if (how === "restart" && this.#kind.startsWith("stored")) {
      await this.#broker[Symbol.asyncDispose]();
      await this.start();
    } else await this.#broker.advance(seconds);
    await this.#until(() => true);
  }

  async #until(isDone: () => boolean): Promise<void> {
    const broker = this.#broker;
    do await (broker instanceof DurableBroker ? broker.stored() : broker.settled());
    while (!isDone() || this.#shards.some(({ sessions }) => sessions.isSweeping));
  }

  session(id = "c"): Session {
    return this.#shards.flatMap(({ sessions }) => sessions.get(qualified("acme", id)) ?? [])[0] ?? assert.fail(id);
  }

  async connect(id = "c", { receiveMaximum = 100, shard = 0, filter = "" } = {}): Promise<MemoryClient> {
    const client = this.#broker.stream(shard % this.#shards.length);
    const properties = { sessionExpiryInterval: 6000, receiveMaximum };
    client.connect(id, { userName: "acme", cleanStart: false, properties });
    if (filter !== "") client.subscribe(filter);
    await this.#until(() => client.inbox.length > Number(filter !== ""));
    return client;
  }

  async leave(client: MemoryClient): Promise<void> {
    client.disconnect();
    await this.#until(() => true);
  }

  async offline(id = "c", filter = "s/#"): Promise<void> {
    await this.leave(await this.connect(id, { filter }));
  }

  /** Publishes each text to `s/` and its first letter. Returns the texts that were refused. */
  async publish(texts: readonly string[], change: Partial<PublishPacket> = {}): Promise<string[]> {
    const client = this.#publisher as MemoryClient;
    for (const text of texts) client.publish(`s/${text[0]}`, text, { qos: 1, ...change });
    await this.#until(() => client.inbox.length === texts.length);
    const acks = client.take().map((ack) => "reasonCode" in ack && ack.reasonCode === ReasonCode.quotaExceeded);
    return texts.filter((_, at) => acks[at] === true);
  }

  /** Acknowledges what the client has received, without waiting for the broker. */
  acknowledge(client: MemoryClient): string[] {
    return client.take().flatMap((packet) => {
      if (packet.type === "pubrel") client.answer("pubcomp", packet.packetId);
      if (packet.type !== "publish") return [];
      client.answer(packet.qos === 1 ? "puback" : "pubrec", packet.packetId);
      return Buffer.from(packet.payload).toString();
    });
  }

  async drain(id = "c", connected?: MemoryClient): Promise<string[]> {
    const client = connected ?? (await this.connect(id));
    const received: string[] = [];
    await this.#until(() => {
      received.push(...this.acknowledge(client));
      return this.session(id).load === 0;
    });
    assert.equal(this.session(id).usage.memoryBytes + this.session(id).queuedBytes, 0);
    return received;
  }

  /** The drop counters that are not zero. */
  get dropped(): Record<string, number> {
    const count = (at: number): number =>
      this.#shards.reduce((sum, { statistics }) => sum + (statistics.messagesDropped[at] ?? 0), 0);
    return Object.fromEntries(dropReasonNames.flatMap((name, at) => (count(at) > 0 ? [[name, count(at)]] : [])));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#broker[Symbol.asyncDispose]();
    this.#folder[Symbol.dispose]();
  }
}

for (const kind of kinds) {
  const start = (settings: ConfigSettings): Promise<Fixture> => new Fixture(kind, settings).start();

  describe(`replacement (${kind})`, () => {
    const settings = { newest_value_only: ["s/+"] };
    const topics = "a b c d e f".split(" ");

    for (const qos of [1, 2] as const) {
      it(`gives every topic its turn while publishing continues at QoS ${qos}`, async () => {
        await using broker = await start({ ...settings, max_in_mem_pending_messages: kind === "stored" ? 2 : 10 });
        const client = await broker.connect("c", { receiveMaximum: 1, filter: "s/#" });
        const seen = new Set<string | undefined>();
        for (let round = 0; round < 60 && seen.size < topics.length; round++) {
          await broker.publish(
            topics.map((topic) => topic + round),
            { qos },
          );
          for (const text of broker.acknowledge(client)) seen.add(text[0]);
        }
        assert.deepEqual(seen, new Set(topics));
      });
    }

    it("sends only the new values if they arrive while the client reads a long queue", async () => {
      await using broker = await start(settings);
      const names = "abcdefghijklmnopqrstuvwxyz".split("");
      await broker.offline();
      await broker.publish(names.map((name) => `${name}1`.padEnd(10_000)));
      const client = await broker.connect("c", { receiveMaximum: 1 });
      await broker.publish(names.map((name) => `${name}2`.padEnd(100_000)));
      const texts = (await broker.drain("c", client)).map((text) => text.trim());
      assert.deepEqual(texts, ["a1", ...names.slice(1).map((name) => `${name}2`), "a2"]);
    });

    if (kind === "stored")
      it("moves a value to the store if its larger successor does not fit in memory", async () => {
        await using broker = await start({ ...settings, max_queued_bytes: 1_100_000 });
        const client = await broker.connect("c", { receiveMaximum: 1, filter: "s/#" });
        await broker.publish(["x", "a1", "b".padEnd(600_000), "a2".padEnd(600_000)]);
        const texts = (await broker.drain("c", client)).map((text) => text.trim());
        assert.deepEqual([texts, broker.dropped], [["x", "b", "a2"], { replaced: 1 }]);
      });

    it("keeps the place of a topic after a restart and a handoff", async () => {
      await using broker = await start(settings);
      await broker.offline();
      await broker.publish(["x1", "a1", "b1", "c1"]);
      await broker.pass(1, "restart");
      await broker.publish(["b2", "a2"]);
      const client = await broker.connect("c", { receiveMaximum: 1, shard: 1 });
      await broker.publish(["a3"]);
      assert.deepEqual(await broker.drain("c", client), ["x1", "a3", "b2", "c1"]);
      assert.deepEqual(broker.dropped, { replaced: 3 });
    });
  });

  describe(`expiry (${kind})`, () => {
    for (const [name, settings, how] of [
      ["count", limit(5), "running"],
      ["count, after a restart", limit(5), "restart"],
      ["bytes", { max_queued_bytes_per_session: 2000 }, "restart"],
      ["drop_oldest", { ...limit(5), when_queue_full: "drop_oldest" }, "restart"],
      ["refuse", { ...limit(5), when_queue_full: "refuse" }, "restart"],
    ] as const) {
      it(`makes room in the middle of a full queue (${name})`, async () => {
        await using broker = await start(settings);
        await broker.offline();
        await broker.publish(["a"]);
        await broker.publish(numbered("x", 3), expiring(2));
        await broker.publish(["b"], expiring(500));
        await broker.pass(3, how);
        assert.deepEqual(await broker.publish(["c", "d", "e"]), []);
        assert.deepEqual([await broker.drain(), broker.dropped], [["a", "b", "c", "d", "e"], { expired: 3 }]);
      });
    }

    for (const settings of [{ tenant_defaults: { max_queued_bytes: 1_100_000 } }, { max_queued_bytes: 1_100_000 }]) {
      it(`frees a shared limit for another session (${Object.keys(settings)[0]})`, async () => {
        await using broker = await start(settings);
        await broker.offline("other", "s/x");
        await broker.offline("c", "s/a");
        await broker.publish(["x".repeat(1_000_000)], expiring(2));
        await broker.pass(3, "restart");
        await broker.publish(["a".repeat(900_000)]);
        assert.equal((await broker.drain()).length, 1);
      });
    }

    it("counts a message once if it expires while the client reads a long queue", async () => {
      await using broker = await start({});
      await broker.offline();
      await broker.publish(
        numbered("x", 25).map((text) => text.padEnd(10_000)),
        expiring(2),
      );
      await broker.publish(["last"]);
      const client = await broker.connect("c", { receiveMaximum: 1 });
      await broker.pass(3);
      assert.deepEqual([(await broker.drain("c", client)).slice(1), broker.dropped], [["last"], { expired: 24 }]);
    });

    it("resends a message that was in flight when it expired", async () => {
      await using broker = await start({});
      const client = await broker.connect("c", { receiveMaximum: 1, filter: "s/#" });
      await broker.publish(["a", "b"], { qos: 2, ...expiring(2) });
      await broker.leave(client);
      await broker.pass(3);
      assert.deepEqual([broker.dropped, await broker.drain()], [{ expired: 1 }, ["a"]]);
    });

    for (const how of ["running", "restart"] as const) {
      it(`does not count the messages that an offline client left in flight (${how})`, async () => {
        await using broker = await start(limit(2));
        const client = await broker.connect("c", { filter: "s/#" });
        await broker.publish(numbered("a", 5), expiring(2));
        await broker.leave(client);
        await broker.pass(3, how);
        await broker.publish(["c", "d", "e"]);
        assert.deepEqual([await broker.drain(), broker.dropped], [[...numbered("a", 5), "c", "d"], { queue_full: 1 }]);
      });
    }

    it("applies the shorter of message_expiry and the publisher's interval, also to retained messages", async () => {
      const rules = [
        { filter: "s/k", seconds: null },
        { filter: "s/l", seconds: 500 },
        { filter: "s/#", seconds: 2 },
      ];
      await using broker = await start({ message_expiry: rules });
      await broker.offline();
      await broker.publish(["a", "kept"], { retain: true });
      await broker.publish(["b", "long"], expiring(900));
      await broker.publish(["less"], expiring(1));
      await broker.pass(3, "restart");
      assert.deepEqual(await broker.drain(), ["kept", "long"]);
      assert.deepEqual(await broker.drain("late", await broker.connect("late", { filter: "s/#" })), ["kept"]);
    });
  });

  describe(`overflow (${kind})`, () => {
    for (const [policy, kept] of [
      ["drop_newest", ["a0", "a1", "b0"]],
      ["drop_oldest", ["b97", "b98", "b99"]],
    ] as const) {
      it(`${policy} keeps exactly the limit of a burst after a restart`, async () => {
        await using broker = await start({ ...limit(3), when_queue_full: policy });
        await broker.offline();
        await broker.publish(numbered("a", 2));
        await broker.pass(1, "restart");
        const bystander = await broker.connect("bystander", { filter: "s/#" });
        await broker.publish(numbered("b", 100));
        assert.deepEqual([await broker.drain(), broker.dropped], [kept, { queue_full: 99 }]);
        assert.deepEqual(await broker.drain("bystander", bystander), numbered("b", 100));
      });
    }

    it("drop_newest spares an acknowledged message whose topic has the policy refuse", async () => {
      await using broker = await start({
        ...limit(3),
        when_queue_full_by_topic: [{ filter: "s/c", policy: "refuse" }],
      });
      await broker.offline();
      await broker.publish(numbered("a", 2), expiring(500));
      await broker.pass(1, "restart");
      const refused = await broker.publish(["b0", "b1", "c", "b2"]);
      assert.equal((await broker.drain()).includes("c"), !refused.includes("c"));
    });

    it("drop_newest keeps the start of a burst for which expired messages make room", async () => {
      await using broker = await start(limit(4));
      await broker.offline();
      await broker.publish(numbered("a", 2));
      await broker.publish(numbered("x", 2), expiring(2));
      await broker.pass(3, "restart");
      await broker.publish(numbered("b", 4));
      assert.deepEqual(await broker.drain(), ["a0", "a1", "b0", "b1"]);
    });

    it("drop_newest drops from the end of a burst of large messages", async () => {
      await using broker = await start(limit(8));
      await broker.offline();
      await broker.publish(numbered("a", 6));
      await broker.publish(numbered("x", 2), expiring(2));
      await broker.pass(3, "restart");
      await broker.publish(numbered("b", 8).map((text) => text.padEnd(100_000)));
      assert.deepEqual(
        (await broker.drain()).slice(6).map((text) => text.trim()),
        ["b0", "b1"],
      );
    });

    it("drop_oldest counts the messages that it drops for a tenant's quota", async () => {
      await using broker = await start({
        tenant_defaults: { max_queued_bytes: 1_100_000 },
        when_queue_full: "drop_oldest",
      });
      await broker.offline();
      await broker.publish(numbered("a", 2).map((text) => text.padEnd(800_000)));
      assert.equal(broker.session().tenant?.quotaRejections, 1);
    });

    it("drop_oldest keeps the messages in flight, and drops nothing for a message that cannot fit", async () => {
      await using broker = await start({ max_queued_bytes_per_session: 1024, when_queue_full: "drop_oldest" });
      const client = await broker.connect("c", { receiveMaximum: 2, filter: "s/#" });
      await broker.publish([...numbered("a", 9), "x".repeat(2000)]);
      assert.deepEqual(await broker.drain("c", client), ["a0", "a1", "a7", "a8"]);
    });

    it("refuse loses no accepted message, spares other topics, and ends when the queue has room", async () => {
      await using broker = await start({ ...limit(3), when_queue_full: "refuse" });
      await broker.offline("c", "+/a");
      const refused = await broker.publish(numbered("a", 5));
      await broker.pass(1, "restart");
      assert.deepEqual(await broker.publish(["a5", "b"]), ["a5"]);
      const received = await broker.drain("c", await broker.connect("c", { shard: 1 }));
      assert.deepEqual([...received, ...refused], numbered("a", 5));
      assert.deepEqual(await broker.publish(["a6"]), []);
    });

    for (const [seed, policy] of (["drop_newest", "drop_oldest", "refuse"] as const).entries()) {
      it(`delivers or counts each message with ${policy}, expiry and replacement (seed ${seed})`, async () => {
        const random = new SeededRandom(seed);
        const limits = { max_in_mem_pending_messages: 4, max_in_db_pending_messages: 6, when_queue_full: policy };
        await using broker = await start({ ...limits, newest_value_only: ["s/a", "s/b", "s/c"] });
        let client: MemoryClient | null = await broker.connect("c", { receiveMaximum: 2, filter: "s/#" });
        const received: string[] = [];
        for (let step = 0; step < 30; step++) {
          const texts = [0, 1, 2].map((at) => `${"abcde"[random.below(5)]}${100 + step}${at}`);
          if (client !== null) received.push(...broker.acknowledge(client));
          await broker.publish(texts, { qos: random.below(4) === 0 ? 2 : 1, ...expiring(1 + random.below(4) ** 3) });
          if (random.below(4) === 0) await broker.pass(1);
          if (random.below(5) > 0) continue;
          if (client !== null) await broker.leave(client);
          client = client === null ? await broker.connect("c", { receiveMaximum: 2, shard: step }) : null;
        }
        received.push(...(await broker.drain("c", client ?? undefined)));
        assert.equal(
          Object.values(broker.dropped).reduce((sum, count) => sum + count, received.length),
          90,
        );
        for (const values of Map.groupBy(received, (text) => text[0]).values())
          assert.deepEqual(values, values.toSorted());
      });
    }
  });
}

it("an offline session keeps no stored message in memory", async () => {
  await using broker = await new Fixture("stored", {}).start();
  const client = await broker.connect("c", { receiveMaximum: 1, filter: "s/#" });
  await broker.publish(["a", "b"]);
  await broker.leave(client);
  await broker.publish(["c"]);
  assert.deepEqual([broker.session().outbox, await broker.drain()], [null, ["a", "b", "c"]]);
});
