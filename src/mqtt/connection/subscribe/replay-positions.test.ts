import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { SubscribeEntry } from "../../../foundation/protocol/mod.ts";
import type { MemoryClient } from "../../../../test/fixtures/shard/memory-client.ts";
import { jobs, kept, type Kind, kinds, Pool } from "../../../../test/fixtures/shard/worker-pool.ts";

const states = jobs(200, "s/");
const small = { max_in_mem_pending_messages: 20, max_in_db_pending_messages: 20 };

/** A broker, and a subscriber that keeps its QoS 2 state across connections and trusts Session Present. */
class Scene {
  /** The payloads that the subscriber's application has received at QoS 2. */
  readonly received: string[] = [];
  readonly receivedAtQos1: string[] = [];
  pool: Pool;
  readonly #kind: Kind;
  readonly #unreleased = new Set<number>();
  #reader: MemoryClient | null = null;
  #shard = 0;

  constructor(pool: Pool, kind: Kind) {
    this.pool = pool;
    this.#kind = kind;
  }

  static async start(kind: Kind, filters = ["s/#"]): Promise<Scene> {
    const scene = new Scene(await Pool.start(kind, small), kind);
    await scene.publish(states, "");
    await scene.connect();
    for (const filter of filters) await scene.subscribe(filter);
    return scene;
  }

  get reader(): MemoryClient {
    return this.#reader as MemoryClient;
  }

  /** Publishes each topic's name with the suffix, at QoS 2. */
  async publish(topics: readonly string[], suffix: string, retain = true): Promise<void> {
    const hub = await this.pool.connect("hub", 0, { cleanStart: true });
    for (const topic of topics) hub.publish(topic, topic + suffix, { qos: 2, retain });
    while (hub.inbox.length <= topics.length) await this.pool.settled();
    await this.pool.leave(hub);
  }

  async subscribe(filter: string, options: Partial<SubscribeEntry> = { qos: 2 }): Promise<void> {
    const subacks = (): number => this.reader.inbox.filter(({ type }) => type === "suback").length;
    const before = subacks();
    this.reader.subscribe(filter, options);
    while (subacks() === before) await this.pool.settled();
  }

  /** Connects to the other shard. */
  async connect(): Promise<void> {
    this.#reader = await this.pool.connect("reader", this.#shard, { properties: { ...kept, receiveMaximum: 5 } });
    this.#shard = 1 - this.#shard;
  }

  leave(): Promise<void> {
    return this.pool.leave(this.reader);
  }

  /** Responds to packets until the application has `count` messages, or no more arrive. */
  async read(count = Infinity): Promise<void> {
    for (let quiet = 0; quiet < 50 && this.received.length < count; quiet++) {
      for (const packet of this.reader.take()) {
        quiet = 0;
        if (packet.type === "pubrel") {
          this.#unreleased.delete(packet.packetId);
          this.reader.answer("pubcomp", packet.packetId);
        } else if (packet.type === "publish" && packet.qos === 1) {
          this.receivedAtQos1.push(Buffer.from(packet.payload).toString());
          this.reader.answer("puback", packet.packetId);
        } else if (packet.type === "publish") {
          if (!this.#unreleased.has(packet.packetId)) this.received.push(Buffer.from(packet.payload).toString());
          this.#unreleased.add(packet.packetId);
          this.reader.answer("pubrec", packet.packetId);
        }
      }
      if (this.received.length < count) await this.pool.settled();
    }
  }

  /** Crashes a broker with a store. Otherwise the subscriber only leaves. */
  async interrupt(): Promise<void> {
    if (!this.#kind.isDurable) return this.leave();
    await using crashed = this.pool;
    this.pool = await Pool.start(this.#kind, small, crashed);
  }

  async assertRest(expected: readonly string[]): Promise<void> {
    await this.connect();
    await this.read();
    assert.deepEqual(this.received.toSorted(), expected.toSorted());
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.pool[Symbol.asyncDispose]();
  }
}

/** Every 25th state, so that some states are on each side of the replay's position. */
const changed = states.filter((_, index) => index % 25 === 0);

/** Asserts that each changed state has arrived once, after its old value if that came at all. */
function assertChanged({ received }: Scene, topics: readonly string[], suffix: string): void {
  assert.deepEqual(received, [...new Set(received)]);
  const last = new Map(received.map((text) => [text.replace(suffix, ""), text]));
  assert.deepEqual(last, new Map(states.map((topic) => [topic, topics.includes(topic) ? topic + suffix : topic])));
}

for (const kind of kinds.filter(({ shards, isDurable }) => isDurable || shards > 1)) {
  describe(`QoS 2 states beyond the queue's limit (${kind.shards} shards, stored: ${kind.isDurable})`, () => {
    it("arrive once through many crashes or moves", async () => {
      await using scene = await Scene.start(kind);
      for (let count = 0; count < states.length; count += 13) {
        await scene.read(count);
        await scene.interrupt();
        await scene.connect();
      }
      await scene.interrupt();
      await scene.assertRest(states);
    });

    it("arrive once if the client keeps changing its shard", async () => {
      await using scene = await Scene.start(kind);
      for (let count = 0; count < states.length; count += 17) {
        await scene.read(count);
        if (count % 2 === 0) await scene.leave();
        await scene.connect();
      }
      await scene.assertRest(states);
    });

    for (const moment of ["connected", "offline", "interrupted"] as const) {
      it(`do not repeat a value that was published while the client was ${moment}`, async () => {
        await using scene = await Scene.start(kind);
        await scene.read(60);
        if (moment === "offline") await scene.leave();
        if (moment === "interrupted") await scene.interrupt();
        await scene.publish(changed, " new");
        if (kind.isDurable || moment === "connected") await scene.interrupt();
        await scene.connect();
        await scene.read(120);
        await scene.interrupt();
        await scene.connect();
        await scene.read();
        assertChanged(scene, changed, " new");
      });
    }

    it("include the new values that the full queue has dropped", async () => {
      await using scene = await Scene.start(kind);
      await scene.leave();
      await scene.publish(states, " new");
      if (kind.isDurable) await scene.interrupt();
      await scene.connect();
      await scene.read();
      assert.deepEqual(scene.received, [...new Set(scene.received)]);
      assert.equal(new Set(scene.received.map((text) => text.replace(" new", ""))).size, states.length);
    });

    it("do not repeat a state that was sent ahead of a live message", async () => {
      await using scene = await Scene.start(kind);
      await scene.read(30);
      await scene.publish(changed.slice(0, 3), " event", false);
      await scene.leave();
      if (kind.isDurable) await scene.interrupt();
      await scene.assertRest([...states, ...changed.slice(0, 3).map((topic) => `${topic} event`)]);
    });

    it("arrive once for each of two overlapping subscriptions", async () => {
      await using scene = await Scene.start(kind, ["s/#", "s/+"]);
      await scene.read(100);
      await scene.interrupt();
      await scene.assertRest([...states, ...states]);
    });

    it("start again after a second SUBSCRIBE", async () => {
      await using scene = await Scene.start(kind);
      await scene.read(100);
      await scene.subscribe("s/#");
      await scene.interrupt();
      await scene.connect();
      await scene.read();
      const counts = states.map((topic) => scene.received.filter((text) => text === topic).length);
      assert.ok(counts.every((count) => count === 1 || count === 2));
      assert.ok(counts.filter((count) => count === 2).length >= 100);
    });

    it("all arrive if the subscription's QoS rises to 2 during the replay", async () => {
      await using scene = await Scene.start(kind, []);
      await scene.subscribe("s/#", { qos: 1 });
      await scene.subscribe("s/#", { qos: 2, retainHandling: 2 });
      await scene.read(100);
      await scene.interrupt();
      await scene.connect();
      await scene.read();
      assert.deepEqual(new Set([...scene.received, ...scene.receivedAtQos1]), new Set(states));
      assert.deepEqual(scene.received, [...new Set(scene.received)]);
    });

    it("leave no position behind once they have arrived", async () => {
      await using scene = await Scene.start(kind);
      await scene.publish(changed, " new");
      await scene.read();
      await scene.interrupt();
      for (const { sessions } of scene.pool.shards) {
        const session = sessions.get("reader") ?? null;
        if (session !== null) assert.deepEqual(session.context.replays.positionsOf(session), []);
      }
      await scene.assertRest([...scene.received]);
    });
  });
}
