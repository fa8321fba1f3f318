// Sending while something else is in the way: a lookup of rights, a full socket, a commit or a packet identifier.
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { allowed, type ReceiveGate } from "../../../security/authentication/mod.ts";
import type { MemoryClient } from "../../../../test/fixtures/shard/memory-client.ts";
import { filter, jobs, kept, Pool } from "../../../../test/fixtures/shard/worker-pool.ts";
import type { Session } from "../session.ts";

const inMemory = { shards: 1, isDurable: false };
const stored = { shards: 1, isDurable: true };
const windowOf = (receiveMaximum: number) => ({ properties: { ...kept, receiveMaximum } });
const sessionOf = (pool: Pool, id: string): Session => pool.shards[0]?.sessions.get(id) ?? assert.fail(id);

/** Publishes each text, which is also its topic, at its QoS. */
async function send(pool: Pool, client: MemoryClient, messages: Record<string, 0 | 1 | 2>): Promise<void> {
  for (const [text, qos] of Object.entries(messages)) client.publish(text, text, { qos });
  await pool.settled();
}

/** A source of rights that has to look up the topics below `asked/`. */
class SlowRights implements ReceiveGate {
  #state: "pending" | "down" | "allowed" | "denied" = "pending";
  readonly #session: Session;

  constructor(session: Session) {
    this.#session = session;
    const rights = { mayConnect: () => allowed, mayPublish: () => allowed, maySubscribe: () => allowed };
    session.permissions = { ...rights, mayReceive: () => true, receiveGate: this };
  }

  become(state: "down" | "allowed" | "denied"): void {
    this.#state = state;
    this.#session.writer?.pumpLater();
  }

  decide(topic: string): boolean | null {
    if (!topic.startsWith("asked/") || this.#state === "allowed") return true;
    return this.#state === "denied" ? false : null;
  }

  decideInOrder(topic: string): boolean | null {
    return this.decide(topic) ?? (this.#state === "down" ? false : null);
  }

  hold(): boolean {
    return false;
  }
}

describe("during a lookup of the receive right", () => {
  for (const qos of [0, 1] as const)
    for (const result of ["allowed", "denied"] as const)
      it(`later messages wait for a QoS ${qos} message that is then ${result}`, async () => {
        await using pool = await Pool.start(inMemory);
        const reader = await pool.connect("reader", 0, {}, ["#"]);
        const rights = new SlowRights(sessionOf(pool, "reader"));
        await send(pool, await pool.connect("device", 0), { "asked/0": qos, "known/1": 1, "known/2": 0 });
        assert.deepEqual(await pool.work(reader, 0), []);
        rights.become(result);
        const first = result === "allowed" ? ["asked/0"] : [];
        assert.deepEqual(await pool.work(reader, 2), [...first, "known/1", "known/2"]);
        assert.equal(sessionOf(pool, "reader").context.withWaitingQos0.size, 0);
      });

  it("QoS 0 continues if the source is down", async () => {
    await using pool = await Pool.start(inMemory);
    const reader = await pool.connect("reader", 0, {}, ["#"]);
    new SlowRights(sessionOf(pool, "reader")).become("down");
    await send(pool, await pool.connect("device", 0), { "asked/0": 1, "known/1": 0 });
    assert.deepEqual([await pool.work(reader, 1), pool.dropped], [["known/1"], {}]);
  });

  it("a resend waits, and is counted if it is denied", async () => {
    await using pool = await Pool.start(inMemory);
    const first = await pool.connect("reader", 0, windowOf(2), ["#"]);
    await pool.publish(["known/0", "asked/1"]);
    await pool.leave(first);
    const reader = await pool.connect("reader", 0, windowOf(1));
    const rights = new SlowRights(sessionOf(pool, "reader"));
    assert.deepEqual([await pool.work(reader, 1), pool.dropped], [["known/0"], {}]);
    rights.become("denied");
    assert.deepEqual([await pool.work(reader, 0), pool.dropped], [[], { denied: 1 }]);
  });

  it("a job does not pass a waiting QoS 0 job", async () => {
    await using pool = await Pool.start(inMemory);
    const worker = await pool.connect("worker", 0, {}, ["$share/app/+/job", "own"]);
    const rights = new SlowRights(sessionOf(pool, "worker"));
    const { turns } = sessionOf(pool, "worker").queue;
    while (!turns.isDue) turns.sentOwn();
    await send(pool, await pool.connect("device", 0), { "asked/job": 0, own: 1, "known/job": 1 });
    rights.become("allowed");
    assert.deepEqual(await pool.work(worker, 3), ["asked/job", "own", "known/job"]);
  });
});

it("lets a worker's jobs and own messages alternate for as long as both wait", async () => {
  await using pool = await Pool.start(inMemory);
  const worker = await pool.connect("worker", 0, windowOf(4), [filter, "own/+"]);
  await pool.publish([...jobs(200), ...jobs(200, "own/")]);
  const firstHalf = (await pool.work(worker, 400)).slice(0, 200);
  const own = firstHalf.filter((text) => text.startsWith("own")).length;
  assert.ok(own > 70 && own < 130, `${own} of 200`);
});

it("keeps the order of QoS 2 jobs that pass the own messages and share a commit", async () => {
  await using pool = await Pool.start(stored);
  await pool.leave(await pool.connect("worker", 0, windowOf(100), [filter, "own/+"]));
  await pool.publish([...jobs(100, "own/"), ...jobs(100)], { qos: 2 });
  const texts = await pool.work(await pool.connect("worker", 0, windowOf(100)), 200);
  assert.ok(texts.indexOf("j30") < texts.indexOf("own/90"), "a turn has several jobs");
  assert.deepEqual(
    texts.filter((text) => text.startsWith("j")),
    jobs(100),
  );
});

it("keeps the order of the jobs of a worker whose groups are fewer than the backlogs", async () => {
  await using pool = await Pool.start(inMemory);
  await pool.connect("stuck", 0, windowOf(1), ["$share/one/created/+", "$share/two/created/+"]);
  const worker = await pool.connect("worker", 0, windowOf(1), ["$share/app/paid/+", "$share/app/created/+"]);
  const texts = jobs(10, "/").flatMap((number) => [`created${number}`, `paid${number}`]);
  await pool.publish(texts);
  assert.deepEqual(await pool.work(worker, 20), texts);
});

it("gives no job to a worker whose socket is full", async () => {
  await using pool = await Pool.start(inMemory, { max_output_bytes_per_connection: 131_072 });
  (await pool.connect("stalled", 0, {}, [filter, "own"])).peer.stalled = true;
  const healthy = await pool.connect("healthy", 0, {}, [filter]);
  (await pool.connect("camera", 0)).publish("own", "x".repeat(200_000));
  await pool.publish(jobs(20));
  assert.deepEqual(await pool.work(healthy, 20), jobs(20));
});

it("lets a stored QoS 2 message wait for the packet identifier that it would have after a restart", async () => {
  await using pool = await Pool.start(stored);
  const worker = await pool.connect("worker", 0, windowOf(10), [filter, "own/+"]);
  worker.take();
  await pool.publish(["own/first"]);
  // The sequence numbers have gone once around the packet identifiers, and are at the start of a turn.
  sessionOf(pool, "worker").durable?.continueAfter(32 * 65_535);
  await pool.publish(["own/second"], { qos: 2 });
  assert.deepEqual(worker.words(), ["own/first qos1 #1"]);
  worker.answer("puback", 1);
  await pool.settled();
  assert.deepEqual(worker.words(), ["own/second qos2 #1"]);
});

it("keeps a device's status behind its will in a queue that was read from the store", async () => {
  await using pool = await Pool.start(stored);
  const first = await pool.connect("reader", 0, windowOf(1), ["t"]);
  const will = { topic: "t", payload: Buffer.from("offline"), qos: 0, retain: false, properties: {} } as const;
  const device = await pool.connect("device", 0, { will });
  for (const text of ["booting", "online"]) device.publish("t", text, { qos: 1 });
  device.peer.end();
  await pool.settled();
  await pool.leave(first);
  await pool.publish(["other"]);
  await using restarted = await Pool.start(stored, {}, pool);
  const reader = await restarted.connect("reader", 0, windowOf(1));
  while (sessionOf(restarted, "reader").unloaded > 0) await restarted.settled();
  (await restarted.connect("device", 0)).publish("t", "back");
  assert.deepEqual(await restarted.work(reader, 5), ["booting", "online", "offline", "other", "back"]);
});

it("marks the messages that may have been sent before a crash, and drops those at QoS 0", async () => {
  const settings = { queue_qos0_messages: true };
  await using pool = await Pool.start(stored, settings);
  await pool.connect("reader", 0, windowOf(1), ["#"]);
  await send(pool, await pool.connect("device", 0), { first: 1, second: 1, reading: 0, third: 1 });
  await using restarted = await Pool.start(stored, settings, pool);
  const reader = await restarted.connect("reader", 0, windowOf(10));
  while (reader.inbox.length < 4) await restarted.settled();
  const flags = reader.take().flatMap((packet) => (packet.type === "publish" ? [packet.dup] : []));
  assert.deepEqual([flags, restarted.dropped], [[true, true, true], { slow_consumer: 1 }]);
});

it("stops filling the output of an overloaded worker whose jobs wait for it to drain", async () => {
  await using pool = await Pool.start(inMemory, { max_output_bytes_per_connection: 131_072 });
  (await pool.connect("worker", 0, {}, [filter, "own"])).peer.stalled = true;
  const session = sessionOf(pool, "worker");
  // Other clients have used up the room for waiting messages, and this client has reached its limit before.
  session.context.totals.waitingQos0 = 1_000_000;
  session.lostMessages = 1;
  const sensor = await pool.connect("sensor", 0);
  for (const bytes of [200_000, 1]) sensor.publish("own", "x".repeat(bytes));
  await pool.publish(["job"]);
  await pool.broker.advance(1);
  const { statistics } = session.context;
  const before = statistics.messagesDelivered;
  for (const text of jobs(3000)) sensor.publish("own", text);
  await pool.settled();
  assert.equal(statistics.messagesDelivered, before);
  assert.ok((session.queue.waiting?.count ?? 0) > 1000, "the client keeps its allowance");
});

it("lets no new job pass the jobs that another strategy has left in a worker's queue", async () => {
  await using pool = await Pool.start(stored, { shared_subscription_mode: "sticky" });
  const first = await pool.connect("worker", 0, windowOf(1), [filter, "own/+"]);
  await pool.publish([...jobs(40, "own/"), "old"]);
  await pool.leave(first);
  await pool.publish(["new"]);
  await using restarted = await Pool.start(stored, {}, pool);
  const texts = await restarted.work(await restarted.connect("worker", 0, windowOf(1)), 42);
  assert.deepEqual(texts.slice(40), ["old", "new"]);
});

it("ignores a PUBCOMP for an unknown packet identifier", async () => {
  await using pool = await Pool.start(inMemory);
  const reader = await pool.connect("reader", 0, windowOf(4), ["t"]);
  await pool.publish(jobs(5));
  reader.take();
  reader.answer("pubcomp", 99);
  await pool.settled();
  assert.deepEqual([reader.words(), reader.closed], [[], false]);
});

describe("newest values", () => {
  const settings = { newest_value_only: ["#"] };

  it("are reduced in a queue that was stored before the setting", async () => {
    await using pool = await Pool.start(stored);
    await pool.leave(await pool.connect("reader", 0, windowOf(1), ["#"]));
    await pool.publish(jobs(3));
    await using restarted = await Pool.start(stored, settings, pool);
    await restarted.publish(["other/0"]);
    while (restarted.shards.some(({ sessions }) => sessions.isSweeping)) await restarted.settled();
    assert.deepEqual(await restarted.work(await restarted.connect("reader", 0, windowOf(1)), 2), ["j2", "other/0"]);
  });

  it("do not replace a message that was in flight at a crash", async () => {
    await using pool = await Pool.start(stored, settings);
    await pool.connect("reader", 0, windowOf(1), ["#"]);
    await pool.publish(["old"]);
    await using restarted = await Pool.start(stored, settings, pool);
    const reader = await restarted.connect("reader", 0, windowOf(1));
    await restarted.publish(["new"]);
    assert.deepEqual(await restarted.work(reader, 2), ["old", "new"]);
  });
});
