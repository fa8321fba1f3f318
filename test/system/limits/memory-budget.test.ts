// Fills every limit at once under a small heap. The keys are far too high, so only the shared budget protects it.
import assert from "node:assert/strict";
import { rm } from "node:fs/promises";
import { connectAsync } from "mqtt";
import { packets, prop, RawClient, temporaryFolder } from "../../kit/mod.ts";
import { pollInterval } from "../../kit/poll-interval.ts";
import { type AkasaProcess, startAkasaProcess } from "../kit/akasa-process.ts";
import { scenario } from "../kit/scenario.ts";

const settings = `log_connections: false
max_event_loop_delay_ms: 0
newest_value_only: [all/value]
max_retained_bytes: 1000000000
max_queued_bytes: 1000000000
max_subscription_bytes: 1000000000
max_sessions: 1000000
max_in_mem_pending_messages: 1000000
`;
const quotaExceeded = 0x97;
const noSubscribers = 0x10;
/** A full heap is slow, and one response can follow thousands of requests. */
const slowly = { within: 120_000 } as const;
const persistent = { cleanStart: false, properties: [[prop.sessionExpiryInterval, 3600]] } as const;
const deviceId = (device: number): string => `device-${device}`.padEnd(1000, "-");
const range = (length: number): number[] => Array.from({ length }, (_, index) => index);
const targetOf = ({ host, port }: AkasaProcess) => ({ host, port, adopt: () => {} });

/** Returns the number of accepted messages. */
async function publishAll(client: RawClient, topics: readonly string[], { retain = false } = {}): Promise<number> {
  const fields = { version: 5, payload: "x".repeat(300), qos: 1, retain } as const;
  client.send(Buffer.concat(topics.map((topic, at) => packets.publish({ ...fields, topic, packetId: at + 1 }))));
  let accepted = 0;
  for (const _ of topics) {
    const { reasonCode } = await client.take("puback", slowly);
    if (reasonCode === 0 || (retain && reasonCode === noSubscribers)) accepted++;
    else assert.equal(reasonCode, quotaExceeded);
  }
  return accepted;
}

/** Returns false if the device is refused. It leaves a session, subscriptions and a delayed will behind. */
async function addDevice(akasa: AkasaProcess, device: number): Promise<boolean> {
  const client = await RawClient.open(targetOf(akasa), 5);
  const will = { topic: `gone/${device}`, properties: [[prop.willDelayInterval, 3600]] } as const;
  const reasonCode = await client.tryConnect({ clientId: deviceId(device), will, ...persistent });
  const filters = ["all/#", `own/${device}${"/+".repeat(50)}`];
  if (reasonCode === 0) await Promise.all(filters.map((filter) => client.subscribe(filter, { qos: 1 })));
  else assert.equal(reasonCode, "closed");
  client.close();
  return reasonCode === 0;
}

async function assertServesDefaultClients({ host, port }: AkasaProcess): Promise<void> {
  const client = await connectAsync(`mqtt://${host}:${port}`, {}, false);
  try {
    await client.subscribeAsync("echo", { qos: 1 });
    const echo = new Promise((resolve) => client.once("message", resolve));
    await client.publishAsync("echo", "x", { qos: 1 });
    assert.equal(await echo, "echo");
  } finally {
    await client.endAsync(true);
  }
}

/** Returns the rounds of 100 retained topics that were tried. */
async function fillState(akasa: AkasaProcess, publisher: RawClient): Promise<number> {
  for (let round = 0; round < 500; round++) {
    const devices = await Promise.all(range(30).map((at) => addDevice(akasa, round * 30 + at)));
    const states = await publishAll(publisher, stateTopics(round), { retain: true });
    if (states === 0 && !devices.includes(true)) return round;
  }
  return assert.fail("the broker refuses nothing");
}

function stateTopics(round: number): string[] {
  return range(100).map((at) => `state/${round}/${at}`);
}

/** Floods a clean subscriber that acknowledges nothing with more than the heap holds. A bystander gets everything. */
async function fillQueue(akasa: AkasaProcess, publisher: RawClient): Promise<void> {
  const slow = await RawClient.connected(targetOf(akasa), 5, { properties: [[prop.receiveMaximum, 100]] });
  const flood = `flood/${slow.clientId}`;
  await slow.subscribe(flood, { qos: 1 });
  // The SUBACK of a clean session does not wait until the other shards know the subscription.
  while ((await publisher.publishAcked(flood, "x")).reasonCode !== 0) await pollInterval();
  const healthy = await RawClient.connected(targetOf(akasa), 5);
  await healthy.subscribe(flood, { qos: 1 });
  await healthy.subscribe(`ready/${flood}`, { qos: 1 });
  while ((await publisher.publishAcked(`ready/${flood}`, "x")).reasonCode !== 0) await healthy.ping();
  while ((await healthy.receive(slowly)).topic === flood);
  const topics = range(100).map(() => flood);
  for (const _round of range(120)) {
    assert.equal(await publishAll(publisher, topics), topics.length);
    for (const _ of topics) await healthy.receive(slowly);
  }
  await assertServesDefaultClients(akasa);
  await healthy.disconnect();
  for (const _ of range(100)) await slow.take("publish", slowly);
  slow.send(packets.disconnect({}));
  await slow.expectClosed(slowly);
}

for (const shards of [1, 2]) {
  scenario(
    `with every limit full on ${shards} shard(s), the broker refuses, restarts and recovers`,
    async (context) => {
      const folder = temporaryFolder("budget");
      context.after(() => rm(folder, { recursive: true, force: true }));
      const start = (): Promise<AkasaProcess> =>
        startAkasaProcess(
          `shards: ${shards}\n${settings}`,
          [
            "env",
            `AKASA_DATA_DIR=${folder}`,
            "AKASA_DURABILITY=local",
            `NODE_OPTIONS=--max-old-space-size=${process.env["TEST_HEAP_MB"] ?? 44} --max-semi-space-size=4`,
          ],
          400_000,
        );
      await using first = await start();
      const publisher = await RawClient.connected(targetOf(first), 5);
      const rounds = await fillState(first, publisher);
      assert.equal(await publishAll(publisher, ["all/value", "all/value", "all/last"]), 3);
      // The subscriber may or may not be on the shard of the publisher.
      for (const _ of range(shards)) await fillQueue(first, publisher);
      first.signal("SIGKILL");
      assert.doesNotMatch(JSON.stringify(await first.stop()), /out.of.memory|crash/i);

      await using second = await start();
      await assertServesDefaultClients(second);
      const device = await RawClient.connected(targetOf(second), 5, { clientId: deviceId(0), ...persistent });
      for (const topic of ["all/value", "all/last"]) await device.takePublication(topic, slowly);
      for (const topic of range(rounds).flatMap(stateTopics)) device.publish(topic, "", { retain: true });
      assert.equal(await publishAll(device, ["state/new"], { retain: true }), 1);
      // The budget is sampled on each tick, and another shard learns of the deletions later.
      while (!(await addDevice(second, -1))) await pollInterval();
    },
    { within: 400_000 },
  );
}
