// A store that is full keeps serving live traffic, and recovers without an operator.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { DropReason } from "../../../src/mqtt/session/mod.ts";
import { startTestApi } from "../../kit/api-under-test.ts";
import { prop, RawClient, temporaryFolder } from "../../kit/mod.ts";
import { SmallDisk } from "../../kit/small-disk.ts";
import { eventually } from "../cluster/cluster-processes.ts";
import { persistent } from "../kit/persistent.ts";
import { type RunningBroker, startRunningBroker } from "../kit/running-broker.ts";
import { scenario } from "../kit/scenario.ts";
import { fillingQueue } from "../../kit/filling-queue.ts";

const max_store_bytes = 2 ** 21;

async function refuses({ broker }: Pick<RunningBroker, "broker">): Promise<boolean> {
  return (await broker.stats()).gauges.storeRefuses;
}

async function recovers(running: RunningBroker): Promise<void> {
  await eventually(async () => assert.equal(await refuses(running), false));
  const client = await RawClient.connected(running, 5);
  assert.equal((await client.publishAcked("probe", "stored", { qos: 1, retain: true })).reasonCode, 0x10);
}

/** Publishes until the store refuses. Returns the number of accepted messages. */
async function fill(publisher: RawClient, topicOf: (number: number) => string, retain: boolean): Promise<number> {
  const payload = randomBytes(100_000);
  for (let accepted = 0; ; accepted += 1) {
    const { reasonCode } = await publisher.publishAcked(topicOf(accepted), payload, { qos: 1, retain });
    if (reasonCode === 0x97) return accepted;
  }
}

/**
 * Exceeds `max_store_bytes` with retained messages alone. A message that crosses shards briefly counts twice, so an
 * earlier refusal does not show that the store stays full.
 */
async function fillWithRetained(publisher: RawClient): Promise<void> {
  const payload = randomBytes(100_000);
  const count = Math.ceil(max_store_bytes / payload.length);
  for (let number = 0; number < count; number++) {
    await eventually(async () => {
      const { reasonCode } = await publisher.publishAcked(`kept/${number}`, payload, { qos: 1, retain: true });
      assert.notEqual(reasonCode, 0x97);
    });
  }
  await fill(publisher, (number) => `kept/${count + number}`, true);
}

async function goOffline(running: RunningBroker, clientId: string, filter = clientId): Promise<void> {
  const client = await RawClient.connected(running, 5, persistent(5, clientId));
  await client.subscribe(filter, { qos: 1 });
  await client.disconnect();
}

for (const shards of [1, 2]) {
  const start = (): Promise<RunningBroker> =>
    startRunningBroker({
      durability: "local",
      data_dir: temporaryFolder("full"),
      max_store_bytes,
      ...fillingQueue,
      shards,
    });

  scenario(`retained messages can be deleted from a full store (shards: ${shards})`, async () => {
    await using running = await start();
    const publisher = await RawClient.connected(running, 5, persistent(5, "publisher"));
    const bystander = await RawClient.connected(running, 5, persistent(5, "bystander"));
    await bystander.subscribe("kept/0", { qos: 1 });
    await bystander.disconnect();
    const count = await fill(publisher, (number) => `kept/${number}`, true);
    for (let number = 0; number < count; number++) {
      const qos = number % 2 === 0 ? 1 : 2;
      assert.ok((await publisher.publishAcked(`kept/${number}`, "", { qos, retain: true })).reasonCode < 0x80);
    }
    await recovers(running);
  });

  scenario(`a full store passes pipelined QoS 1 to connected persistent sessions (shards: ${shards})`, async () => {
    await using running = await start();
    const clients = await Promise.all(
      ["a", "b", "c", "d"].map((id) => RawClient.connected(running, 5, persistent(5, id))),
    );
    for (const client of clients) await client.subscribe("live", { qos: 1 });
    const publisher = await RawClient.connected(running, 5);
    await fillWithRetained(publisher);
    const packetIds = Array.from({ length: 200 }, (_, number) => publisher.publish("live", `${number}`, { qos: 1 }));
    for (const number of packetIds.keys()) {
      for (const client of clients) assert.equal(String((await client.receive()).payload), `${number}`);
    }
    for (const packetId of packetIds) assert.equal((await publisher.take("puback", { packetId })).reasonCode, 0);
  });

  scenario(`a full store delivers a retained QoS 0 message, but not a refused one (shards: ${shards})`, async () => {
    await using running = await start();
    const publisher = await RawClient.connected(running, 5);
    await fillWithRetained(publisher);
    const watchers = await Promise.all([1, 2, 3, 4].map(() => RawClient.connected(running, 5)));
    for (const watcher of watchers) await watcher.subscribe("live");
    assert.equal((await publisher.publishAcked("live", "refused", { qos: 1, retain: true })).reasonCode, 0x97);
    publisher.publish("live", "delivered", { retain: true });
    for (const watcher of watchers) assert.equal(String((await watcher.receive()).payload), "delivered");
    const late = await RawClient.connected(running, 5);
    await late.subscribe("live");
    await late.expectNothing();
  });

  scenario(`a small retained value can grow in a full store (shards: ${shards})`, async () => {
    await using running = await start();
    const lamp = await RawClient.connected(running, 5);
    await lamp.publishAcked("lamp", "ON", { retain: true });
    await fillWithRetained(lamp);
    // Together, these changes exceed the bound for growth.
    for (let count = 0; count < 200; count++)
      for (const value of ["x".repeat(2000), "ON"]) lamp.publish("lamp", value, { retain: true });
    lamp.publish("lamp", "OFF", { retain: true });
    await lamp.subscribe("lamp");
    assert.equal(String((await lamp.receive()).payload), "OFF");
  });

  scenario(`the growth of retained values in a full store is bounded (shards: ${shards})`, async () => {
    await using running = await start();
    const client = await RawClient.connected(running, 5);
    for (let number = 0; number < 200; number++) client.publish(`state/${number}`, "ON", { retain: true });
    await fillWithRetained(client);
    const grows = async (number: number, bytes: number): Promise<boolean> =>
      (await client.publishAcked(`state/${number}`, "x".repeat(bytes), { retain: true })).reasonCode < 0x80;
    let grown = 0;
    while (await grows(grown, 3000)) grown++;
    assert.ok(grown > 0 && grown * 3000 <= 256 * 1024, `${grown} values have grown`);
    assert.ok(await grows(199, 3));
  });

  scenario(`a full store recovers when the messages for an offline client expire (shards: ${shards})`, async () => {
    await using running = await start();
    await goOffline(running, "away");
    const publisher = await RawClient.connected(running, 5);
    await publisher.publishAcked("away", "lasting");
    const options = { qos: 1, properties: [[prop.messageExpiryInterval, 2]] } as const;
    while ((await publisher.publishAcked("away", randomBytes(100_000), options)).reasonCode !== 0x97);
    await recovers(running);
    const back = await RawClient.connected(running, 5, persistent(5, "away"));
    assert.equal(String((await back.receive()).payload), "lasting");
  });

  scenario(`a full store recovers within seconds when retained messages expire (shards: ${shards})`, async () => {
    await using running = await start();
    const publisher = await RawClient.connected(running, 5);
    const options = { qos: 1, retain: true, properties: [[prop.messageExpiryInterval, 3]] } as const;
    let count = 0;
    while ((await publisher.publishAcked(`kept/${count}`, randomBytes(100_000), options)).reasonCode !== 0x97) count++;
    await recovers(running);
  });

  scenario(`delayed messages that have filled the disk are published in order (shards: ${shards})`, async () => {
    using disk = new SmallDisk(8);
    const settings = { durability: "local", data_dir: join(disk.path, "data"), shards, ...fillingQueue } as const;
    await using running = await startRunningBroker({ ...settings, hooks: [{ module: "akasa:delayed-publish" }] });
    const subscriber = await RawClient.connected(running, 5, persistent(5, "subscriber"));
    await subscriber.subscribe("due/#", { qos: 1 });
    const count = await fill(await RawClient.connected(running, 5), (number) => `$delayed/2/due/${number}`, false);
    for (let number = 0; number < count; number++) {
      assert.equal((await subscriber.receive({ within: 30_000 })).topic, `due/${number}`);
    }
    // Each due message is written again, so the last ones can fill the disk once more until the next checkpoint.
    await eventually(() => recovers(running));
  });

  scenario(`a full store recovers when the large one of two queues is fetched (shards: ${shards})`, async () => {
    await using running = await start();
    for (const clientId of ["small", "large", "idle"]) await goOffline(running, clientId);
    const publisher = await RawClient.connected(running, 5);
    for (let number = 0; number < 200; number++) await publisher.publishAcked("small", String(number), { qos: 1 });
    let count = 0;
    // The store can have room again after a refusal: a checkpoint shrinks it, and a message that crosses shards briefly
    // counts twice.
    for (let attempt = 0; ; attempt++) {
      count += await fill(publisher, () => "large", false);
      // With two shards, some of these connections need a handoff.
      for (let times = 0; times < 8; times++) {
        await (await RawClient.connected(running, 5, persistent(5, "idle"))).disconnect();
      }
      const connecting = (await RawClient.open(running, 5)).connect(persistent(5, `new-${attempt}`));
      const [{ status }] = await Promise.allSettled([connecting]);
      if (status === "fulfilled" && attempt < 10 && !(await refuses(running))) continue;
      await assert.rejects(connecting, /ended the connection/);
      break;
    }
    const large = await RawClient.connected(running, 5, persistent(5, "large"));
    assert.deepEqual((await large.subscribe("large", { qos: 1 })).reasonCodes, [1]);
    for (let number = 0; number < count; number++) await large.receive();
    await recovers(running);
    const small = await RawClient.connected(running, 5, persistent(5, "small"));
    for (let number = 0; number < 200; number++) assert.equal(String((await small.receive()).payload), String(number));
  });
}

for (const [kind, filter] of [
  ["a shared subscription", "$share/g/away/#"],
  ["newest-value topics", "away/#"],
] as const) {
  scenario(`a full store recovers when the queued messages of ${kind} expire`, async () => {
    const settings = {
      durability: "local",
      data_dir: temporaryFolder("full"),
      max_store_bytes,
      ...fillingQueue,
    } as const;
    await using running = await startRunningBroker({ ...settings, newest_value_only: ["away/#"] });
    await goOffline(running, "away", filter);
    const publisher = await RawClient.connected(running, 5);
    await publisher.publishAcked("away/lasting", "lasting");
    const options = { qos: 1, properties: [[prop.messageExpiryInterval, 2]] } as const;
    let count = 0;
    while ((await publisher.publishAcked(`away/${count}`, randomBytes(100_000), options)).reasonCode !== 0x97) count++;
    // The first expiry ends the refusals, but a new value would take the place of a value that is still queued.
    await eventually(async () => {
      const { messagesDropped } = (await running.broker.stats()).statistics;
      assert.equal(messagesDropped[DropReason.expired], count);
    });
    await recovers(running);
    // A new value must not delete the expired value of its topic a second time.
    for (let number = 0; number < count; number++)
      assert.equal((await publisher.publishAcked(`away/${number}`, `${number}`)).reasonCode, 0);
    const back = await RawClient.connected(running, 5, persistent(5, "away"));
    const received: string[] = [];
    while (received.length <= count) received.push(String((await back.receive()).payload));
    assert.deepEqual(received, ["lasting", ...Array.from({ length: count }, (_, number) => String(number))]);
  });
}

scenario("with durability interval, deletions from a full store do not wait for the interval", async () => {
  const settings = {
    durability: "interval",
    flush_interval_seconds: 3600,
    max_store_bytes,
    ...fillingQueue,
    shards: 1,
  } as const;
  await using running = await startRunningBroker({ ...settings, data_dir: temporaryFolder("full") });
  const publisher = await RawClient.connected(running, 5);
  const count = await fill(publisher, (number) => `kept/${number}`, true);
  for (let number = 0; number < count; number++) {
    await publisher.publishAcked(`kept/${number}`, "", { qos: 1, retain: true });
  }
  await recovers(running);
});

scenario("a full store serves a shared subscription whose members have no persistent session", async () => {
  const settings = {
    durability: "local",
    data_dir: temporaryFolder("full"),
    max_store_bytes,
    ...fillingQueue,
    shards: 1,
  } as const;
  await using running = await startRunningBroker(settings);
  const [publisher, worker] = [await RawClient.connected(running, 5), await RawClient.connected(running, 5)];
  await worker.subscribe("$share/g/jobs", { qos: 1 });
  await fill(publisher, (number) => `kept/${number}`, true);
  assert.equal((await publisher.publishAcked("jobs", "job")).reasonCode, 0);
  assert.equal(String((await worker.receive()).payload), "job");
});

scenario(
  "a disk that an offline queue has filled is free again after the queue is fetched",
  async () => {
    using disk = new SmallDisk(64);
    const settings = { durability: "local", data_dir: join(disk.path, "data"), ...fillingQueue } as const;
    {
      await using running = await startRunningBroker(settings);
      await goOffline(running, "away");
      const publishers = await Promise.all(Array.from({ length: 20 }, () => RawClient.connected(running, 5)));
      const counts = await Promise.all(publishers.map((publisher) => fill(publisher, () => "away", false)));
      const count = counts.reduce((sum, each) => sum + each);
      assert.ok(count > 350, `${count} messages fit`);
      disk.fill();
      const back = await RawClient.connected(running, 5, persistent(5, "away"));
      for (let number = 0; number < count; number++) await back.receive();
      await recovers(running);
    }
    await using running = await startRunningBroker(settings);
    await (await RawClient.connected(running, 5, persistent(5, "away"))).expectNothing();
  },
  { within: 100_000 },
);

for (const shards of [1, 2]) {
  scenario(`a burst of retained replacements does not block a full disk (shards: ${shards})`, async () => {
    using disk = new SmallDisk(8);
    await using running = await startRunningBroker({
      durability: "local",
      data_dir: join(disk.path, "data"),
      shards,
      ...fillingQueue,
    });
    const publisher = await RawClient.connected(running, 5);
    const count = await fill(publisher, (number) => `kept/${number}`, true);
    const payload = randomBytes(99_000);
    for (let number = 0; number < 250; number++) publisher.publish(`kept/${number % count}`, payload, { retain: true });
    for (let number = 0; number < count; number++) {
      assert.equal((await publisher.publishAcked(`kept/${number}`, "", { qos: 1, retain: true })).reasonCode, 0x10);
    }
    await recovers(running);
  });

  scenario(`messages that are larger than the free space do not block the store (shards: ${shards})`, async () => {
    using disk = new SmallDisk(12);
    const settings = { durability: "local", data_dir: join(disk.path, "data"), shards, ...fillingQueue } as const;
    await using running = await startRunningBroker({ ...settings, streams: { history: { filter: "history" } } });
    await goOffline(running, "away");
    const publisher = await RawClient.connected(running, 5);
    const large = Buffer.alloc(12 * 2 ** 20);
    for (const topic of ["away", "history", "retained"]) {
      const { reasonCode } = await publisher.publishAcked(topic, large, { qos: 1, retain: topic === "retained" });
      assert.equal(reasonCode, 0x97, topic);
    }
    const publishers = await Promise.all(Array.from({ length: 40 }, () => RawClient.connected(running, 5)));
    const burst = publishers.map((each) => each.publishAcked("away", large.subarray(0, 500_000), { qos: 1 }));
    const accepted = (await Promise.all(burst)).filter(({ reasonCode }) => reasonCode === 0).length;
    assert.ok(accepted > 0);
    const back = await RawClient.connected(running, 5, persistent(5, "away"));
    for (let number = 0; number < accepted; number++) await back.receive();
    // Unwritten deliveries count against the free space. The UNSUBACK follows their commit.
    await back.unsubscribe("away");
    await recovers(running);
  });
}

scenario("more dead letters than the disk has space for do not block the store", async () => {
  using disk = new SmallDisk(8);
  const queues = { jobs: { filter: "jobs", max_attempts: 1 } };
  await using running = await startRunningBroker({ durability: "local", data_dir: join(disk.path, "data"), queues });
  const count = await fill(await RawClient.connected(running, 5), () => "jobs", false);
  const held = Math.min(count, 32);
  const crashing = await RawClient.connected(running, 5, { properties: [[prop.receiveMaximum, held]] });
  await crashing.subscribe("$queue/jobs", { qos: 1 });
  for (let number = 0; number < held; number++) await crashing.next("publish");
  crashing.close();
  const worker = await RawClient.connected(running, 5);
  await worker.subscribe("$queue/jobs", { qos: 1 });
  for (let number = held; number < count; number++) await worker.receive();
  let discarded = 0;
  await eventually(async () => {
    const result = await running.broker.call("removeQueueDeadLetters", { name: "jobs", retry: false });
    assert.ok(result.ok);
    discarded += result.messages;
    assert.equal(discarded, held);
  });
  await recovers(running);
});

scenario("a message that exceeds the retained limit is delivered only if its publisher sees no refusal", async () => {
  await using running = await startRunningBroker({ max_retained_messages: 0 });
  const watcher = await RawClient.connected(running, 5);
  await watcher.subscribe("t");
  const [modern, older] = [await RawClient.connected(running, 5), await RawClient.connected(running, 4)];
  assert.equal((await modern.publishAcked("t", "refused", { qos: 1, retain: true })).reasonCode, 0x97);
  await older.publishAcked("t", "acknowledged", { qos: 1, retain: true });
  assert.equal(String((await watcher.receive()).payload), "acknowledged");
  modern.publish("t", "QoS 0", { retain: true });
  assert.equal(String((await watcher.receive()).payload), "QoS 0");
});

scenario("/health warns before and while the store is full, and the API can delete retained messages", async () => {
  await using api = await startTestApi({ durability: "local", data_dir: temporaryFolder("full"), max_store_bytes });
  const warns = (expected: readonly string[] | undefined): Promise<void> =>
    eventually(async () => {
      const health = (await (await fetch(`${api.admin.url}/health`)).json()) as { warnings?: string[] };
      assert.deepEqual(health.warnings, expected);
    });
  const retain = (topic: string, bytes: number): Promise<unknown> =>
    api.admin.broker.publish({ topic, payload: randomBytes(bytes), qos: 1, retain: true });
  await retain("first", max_store_bytes * 0.85);
  await warns(["store: almost full"]);
  await retain("second", max_store_bytes * 0.2);
  await warns(["store: full or failing; durable writes are rejected"]);
  assert.equal((await api.request("/retained/first", { method: "DELETE" })).status, 204);
  await warns(undefined);
});
