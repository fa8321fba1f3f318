import assert from "node:assert/strict";
import { it, mock } from "node:test";
import { jobs, kept, Pool } from "../../../../test/fixtures/shard/worker-pool.ts";
import type { ConfigSettings } from "../../../../test/fixtures/shard/memory-broker.ts";

const mebibyte = 1024 * 1024;

/** Starts a broker with offline devices, which subscribe to `t` and to a topic of their own. */
async function sleepingFleet(count: number, settings: ConfigSettings = {}) {
  const pool = await Pool.start({ shards: 1, isDurable: true }, settings);
  const devices = jobs(count, "device");
  const clients = await Promise.all(devices.map((id) => pool.connect(id, 0, { properties: kept }, ["t", `${id}/#`])));
  await Promise.all(clients.map((client) => pool.leave(client)));
  const { context } = pool.shards[0]?.sessions.get("device0") ?? assert.fail();
  const reads = mock.method(context.journal, "readPage").mock;
  const wake = async (id: string, messages: number) =>
    pool.work(await pool.connect(id, 0, { properties: kept }), messages);
  return { pool, devices, context, reads, wake, [Symbol.asyncDispose]: () => pool[Symbol.asyncDispose]() };
}

it("a device gets a short queue without a read from the store", async () => {
  await using fleet = await sleepingFleet(1);
  await fleet.pool.publish(jobs(16));
  assert.deepEqual([await fleet.wake("device0", 16), fleet.reads.callCount()], [jobs(16), 0]);
});

it("a longer queue is read from the store", async () => {
  await using fleet = await sleepingFleet(1);
  await fleet.pool.publish(jobs(17));
  assert.deepEqual([await fleet.wake("device0", 17), fleet.reads.callCount()], [jobs(17), 1]);
});

it("a cached message and a stored message arrive as the same packet", async () => {
  const packets = [];
  for (const bytes of [0, mebibyte]) {
    await using fleet = await sleepingFleet(1, { max_queue_cache_bytes: bytes });
    const { pool } = fleet;
    const first = await pool.connect("reader", 0, { properties: kept });
    const filters = ["t", "#", "$share/grüppe/t"];
    for (const [index, filter] of filters.entries()) {
      const entries = [{ filter, qos: 2, noLocal: false, retainAsPublished: true, retainHandling: 0 }] as const;
      first.send({
        type: "subscribe",
        packetId: 1 + index,
        entries,
        properties: { subscriptionIdentifiers: [70_000 + index] },
      });
    }
    await pool.settled();
    await pool.leave(first);
    const properties = { messageExpiryInterval: 60, contentType: "text/ü", userProperties: [["a", "b"]] } as const;
    await pool.publish(["command"], { retain: true, properties });
    await pool.broker.advance(5);
    const reader = await pool.connect("reader", 0, { properties: kept });
    while (reader.inbox.length < 3) await pool.settled();
    packets.push(reader.inbox.slice(1));
  }
  assert.deepEqual(packets[1], packets[0]);
});

it("a queue whose first message was evicted arrives whole and in order", async () => {
  await using fleet = await sleepingFleet(20, { max_queue_cache_bytes: 4096 });
  for (const round of jobs(3)) await fleet.pool.publish(fleet.devices.map((id) => `${id}/${round}`));
  assert.ok(fleet.context.tails.bytes <= 4096);
  for (const id of fleet.devices) assert.deepEqual(await fleet.wake(id, 3), jobs(3, `${id}/j`));
  assert.ok(fleet.reads.callCount() > 0);
});

it("a replaced value does not come back from the cache", async () => {
  await using fleet = await sleepingFleet(1, { newest_value_only: ["t"] });
  for (const text of ["old", "device0/other", "new"]) await fleet.pool.publish([text]);
  assert.deepEqual((await fleet.wake("device0", 2)).toSorted(), ["device0/other", "new"]);
});

it("the subscribers of a broadcast share its body", async () => {
  await using fleet = await sleepingFleet(100);
  await fleet.pool.publish(["x".repeat(5000)]);
  assert.equal(fleet.context.tails.bytes, 64 * 1024);
  assert.deepEqual([await fleet.wake("device99", 1), fleet.reads.callCount()], [["x".repeat(5000)], 0]);
});

it("the memory of delivered messages is freed", async () => {
  await using fleet = await sleepingFleet(30);
  await fleet.pool.publish(fleet.devices.map((id) => `${id}/${"x".repeat(3000)}`));
  assert.ok(fleet.context.tails.bytes > 64 * 1024);
  await Promise.all(fleet.devices.map((id) => fleet.wake(id, 1)));
  assert.equal(fleet.context.tails.bytes, 64 * 1024);
});

it("the cache shrinks when other data need the memory, and loses no message", async () => {
  await using fleet = await sleepingFleet(300);
  const commands = fleet.devices.map((id) => `${id}/${"x".repeat(3000)}`);
  await fleet.pool.publish(commands);
  const { tails, statistics } = fleet.context;
  assert.ok(tails.bytes > mebibyte);
  statistics.memory.readBytes += 2 ** 40;
  await fleet.pool.broker.advance(1);
  assert.ok(tails.bytes <= mebibyte);
  statistics.memory.readBytes -= 2 ** 40;
  assert.deepEqual(await fleet.wake("device0", 1), commands.slice(0, 1));
});

it("the cache shrinks before the process reaches max_memory_bytes", async () => {
  await using fleet = await sleepingFleet(300, { max_memory_bytes: 2 ** 40 });
  const commands = fleet.devices.map((id) => `${id}/${"x".repeat(3000)}`);
  await fleet.pool.publish(commands);
  assert.ok(fleet.context.tails.bytes > mebibyte);
  mock.method(fleet.pool.shards[0]?.memory.inUse ?? assert.fail(), "read", () => 0.8 * 2 ** 40);
  await fleet.pool.publish(["device0/more"]);
  for (let second = 0; second < 20; second++) await fleet.pool.broker.advance(1);
  assert.ok(fleet.context.tails.bytes <= mebibyte);
  assert.deepEqual(await fleet.wake("device1", 1), commands.slice(1, 2));
});

it("a large cache that frees its chunks delivers every message whole", async () => {
  await using fleet = await sleepingFleet(2600);
  const commands = fleet.devices.map((id) => `${id}/${"x".repeat(3500)}`);
  await fleet.pool.publish(commands);
  assert.ok(fleet.context.tails.bytes > 17 * mebibyte);
  for (const [index, id] of fleet.devices.slice(0, 40).entries())
    assert.deepEqual(await fleet.wake(id, 1), [commands[index]]);
  assert.equal(fleet.reads.callCount(), 0);
});

/** Returns a fleet of which every 20th device has not fetched its command. */
async function mostlyAwakeFleet() {
  const fleet = await sleepingFleet(600);
  const commands = fleet.devices.map((id) => `${id}/${"x".repeat(1500)}`);
  await fleet.pool.publish(commands, { payload: Buffer.alloc(3000, "x") });
  await Promise.all(fleet.devices.filter((_, index) => index % 20 !== 0).map((id) => fleet.wake(id, 1)));
  return fleet;
}

it("the last devices of a waking fleet get their messages without a read from the store", async () => {
  await using fleet = await mostlyAwakeFleet();
  for (let second = 0; second < 4; second++) await fleet.pool.broker.advance(1);
  assert.deepEqual([await fleet.wake("device20", 1), fleet.reads.callCount()], [["x".repeat(3000)], 0]);
});

it("a few absent devices do not pin the chunks, and lose no message", async () => {
  await using fleet = await mostlyAwakeFleet();
  assert.ok(fleet.context.tails.bytes > 1.75 * mebibyte);
  for (let second = 0; second < 8; second++) await fleet.pool.broker.advance(1);
  assert.ok(fleet.context.tails.bytes < 1.6 * mebibyte);
  assert.deepEqual([await fleet.wake("device20", 1), fleet.reads.callCount()], [["x".repeat(3000)], 1]);
});
