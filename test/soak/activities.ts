// The things that the soak test does to a running broker. Each activity reads its results back with MQTT.js or HTTP,
// and leaves no session or retained message behind, so that memory and disk use must level off.
import assert from "node:assert/strict";
import { connect, type IClientOptions, type MqttClient } from "mqtt";
import type { Random } from "../../src/foundation/base/mod.ts";
import { account, type BrokerProcess, writeAccessRules } from "./deployment.ts";
import { poll, sleep } from "./wait.ts";

export interface ActivityContext {
  readonly brokers: readonly BrokerProcess[];
  readonly random: Random;
  /** Unique within a run; keeps the topics and client identifiers of activities apart. */
  readonly step: number;
}

/** Returns the number of messages whose delivery it verified. */
export type Activity = (context: ActivityContext) => Promise<number>;

export const activities: Readonly<Record<string, Activity>> = {
  churn,
  smallRetained,
  largeRetained,
  offlineQueue,
  streamAndQueue,
  reload,
  dashboard,
  idle,
};

export interface Received {
  readonly topic: string;
  readonly payload: Buffer;
}

export interface SoakClient {
  readonly client: MqttClient;
  readonly received: Received[];
}

/** Connects once, without reconnecting, and records every message that arrives. */
export async function openClient({ mqttUrl }: BrokerProcess, options: IClientOptions = {}): Promise<SoakClient> {
  const defaults = { ...account, protocolVersion: 5, reconnectPeriod: 0, connectTimeout: 120_000 } as const;
  const client = connect(mqttUrl, { ...defaults, ...options });
  const received: Received[] = [];
  client.on("message", (topic, payload) => received.push({ topic, payload }));
  await new Promise((resolve, reject) => {
    client.once("connect", resolve).on("error", reject);
    client.once("close", () => reject(new Error("the broker closed the connection before CONNACK")));
  });
  return { client, received };
}

function anyBroker({ brokers, random }: ActivityContext): BrokerProcess {
  return brokers[random.below(brokers.length)] as BrokerProcess;
}

function range(count: number): number[] {
  return Array.from({ length: count }, (_, index) => index);
}

/** Runs `work` for 0 to `count - 1`, in order, with up to `size` calls in flight. */
async function inBatches(count: number, size: number, work: (index: number) => Promise<unknown>): Promise<void> {
  for (let first = 0; first < count; first += size) {
    await Promise.all(range(Math.min(size, count - first)).map((offset) => work(first + offset)));
  }
}

/** No traffic for long enough that V8's memory reducer starts, which it does after 8 s or about 30 s. */
async function idle({ random }: ActivityContext): Promise<number> {
  await sleep(9 + random.below(32));
  return 0;
}

/** Clients connect and subscribe. Every second one drops its connection, and its will must arrive. */
async function churn(context: ActivityContext): Promise<number> {
  const { random, step } = context;
  const count = 2 * (100 + random.below(200));
  const watcher = await openClient(anyBroker(context));
  await watcher.client.subscribeAsync(`wills/${step}/#`, { qos: 1 });
  await inBatches(count, 50, async (index) => {
    const will = { topic: `wills/${step}/${index}`, payload: Buffer.from("gone"), qos: 1, retain: false } as const;
    const protocolVersion = random.below(2) === 0 ? 4 : 5;
    const { client } = await openClient(anyBroker(context), { will, protocolVersion });
    await client.subscribeAsync(`commands/${step}/${index}/#`, { qos: 1 });
    if (index % 2 === 0) client.stream.destroy();
    await client.endAsync(index % 2 === 0);
  });
  await poll(`${count / 2} wills`, () => watcher.received.length >= count / 2);
  const expected = range(count / 2).map((index) => `wills/${step}/${2 * index}`);
  assert.deepEqual(watcher.received.map(({ topic }) => topic).toSorted(), expected.toSorted());
  await watcher.client.endAsync();
  return count / 2;
}

function smallRetained(context: ActivityContext): Promise<number> {
  return retainedBurst(context, 3000, 100);
}

function largeRetained(context: ActivityContext): Promise<number> {
  return retainedBurst(context, 40 + context.random.below(41), 1_000_000);
}

/** Publishes retained messages, reads all of them back with a new subscription, and deletes them. */
async function retainedBurst(context: ActivityContext, count: number, payloadBytes: number): Promise<number> {
  const prefix = `retained/${context.step}`;
  const payloadOf = (topic: string): Buffer => Buffer.alloc(payloadBytes, topic);
  const batch = payloadBytes > 10_000 ? 8 : 500;
  const broker = anyBroker(context);
  const { client: publisher } = await openClient(broker);
  const publishAll = (payload: (topic: string) => Buffer): Promise<void> =>
    inBatches(count, batch, (index) => {
      const topic = `${prefix}/${index}`;
      return publisher.publishAsync(topic, payload(topic), { qos: 1, retain: true });
    });
  await publishAll(payloadOf);
  const { client: reader, received } = await openClient(anyBroker(context));
  await reader.subscribeAsync(`${prefix}/#`, { qos: 1 });
  await poll(`${count} retained messages`, () => new Set(received.map(({ topic }) => topic)).size === count);
  for (const { topic, payload } of received) assert.ok(payload.equals(payloadOf(topic)), `${topic} is corrupted`);
  await reader.endAsync();
  await publishAll(() => Buffer.alloc(0));
  await publisher.endAsync();
  return count;
}

/** Queues messages for an offline session, which then resumes on any broker and must get each once, in order. */
async function offlineQueue(context: ActivityContext): Promise<number> {
  const { random, step } = context;
  const [count, qos] = [500 + random.below(2500), random.below(2) === 0 ? 1 : 2] as const;
  const topic = `queue/${step}`;
  const session = { clientId: `offline-${step}`, clean: false, properties: { sessionExpiryInterval: 3600 } };
  const before = await openClient(anyBroker(context), session);
  await before.client.subscribeAsync(topic, { qos });
  await before.client.endAsync();
  const { client: publisher } = await openClient(anyBroker(context));
  await inBatches(count, 200, (index) => publisher.publishAsync(topic, `${index}`.padEnd(1000), { qos }));
  await publisher.endAsync();
  const after = await openClient(anyBroker(context), session);
  await poll(`${count} queued messages`, () => after.received.length >= count);
  assert.deepEqual(
    after.received.map(({ payload }) => Number(payload.toString())),
    range(count),
  );
  await after.client.endAsync({ properties: { sessionExpiryInterval: 0 } });
  return count;
}

/** Two workers must get each job once, and a live reader and a replay must get all messages in order. */
async function streamAndQueue(context: ActivityContext): Promise<number> {
  const count = 500 + context.random.below(1500);
  const topic = `work/${context.step}`;
  const subscriber = async (filter: string): Promise<SoakClient> => {
    const opened = await openClient(anyBroker(context));
    await opened.client.subscribeAsync(filter, { qos: 1 });
    return opened;
  };
  const numbersOf = (...clients: readonly SoakClient[]): number[] =>
    clients.flatMap(({ received }) => received.map(({ payload }) => Number(payload.toString())));
  const live = await subscriber("$stream/events");
  const workers = [await subscriber("$queue/jobs"), await subscriber("$queue/jobs")];
  const { client: publisher } = await openClient(anyBroker(context));
  await inBatches(count, 200, (index) => publisher.publishAsync(topic, `${index}`.padEnd(1000), { qos: 1 }));
  const replay = await subscriber(`$stream/events@earliest/${topic}`);
  for (const reader of [live, replay]) {
    await poll(`${count} stream messages`, () => reader.received.length >= count);
    assert.deepEqual(numbersOf(reader), range(count));
  }
  await poll(`${count} jobs`, () => numbersOf(...workers).length >= count);
  assert.deepEqual(
    numbersOf(...workers).toSorted((one, other) => one - other),
    range(count),
  );
  await Promise.all(
    [publisher, ...[live, replay, ...workers].map(({ client }) => client)].map((each) => each.endAsync()),
  );
  return 3 * count;
}

/** Changes the access rules and sends SIGHUP. The new rule must take effect. */
async function reload(context: ActivityContext): Promise<number> {
  const broker = anyBroker(context);
  const topic = `denied/${context.step}`;
  writeAccessRules(broker.folder, `deny publish ${topic}`);
  broker.child.kill("SIGHUP");
  const { client } = await openClient(broker);
  const isDenied = (): Promise<boolean> =>
    client.publishAsync(topic, "x", { qos: 1 }).then(
      () => false,
      (error: unknown) => (error as { readonly code?: number }).code === 0x87,
    );
  await poll("the new access rule", isDenied);
  await client.endAsync();
  return 0;
}

/** Makes the requests of a browser that logs in, opens each page, follows the live events and logs out. */
async function dashboard(context: ActivityContext): Promise<number> {
  const { httpUrl, apiKey } = anyBroker(context);
  const headers: Record<string, string> = { origin: httpUrl };
  const request = async (path: string, init: { method?: string; body?: string } = {}): Promise<Response> => {
    const type = init.body === undefined ? {} : { "content-type": "application/json" };
    const response = await fetch(new URL(path, httpUrl), { ...init, headers: { ...headers, ...type } });
    assert.ok(response.ok, `${path} returned ${response.status}`);
    return response;
  };
  const login = await request("/api/v1/session", { method: "POST", body: JSON.stringify({ key: apiKey }) });
  await login.arrayBuffer();
  headers["cookie"] = login.headers
    .getSetCookie()
    .map((cookie) => cookie.split(";")[0])
    .join("; ");
  const page = await (await request("/")).text();
  const assets = Array.from(page.matchAll(/(?:src|href)="(?!data:)([^"]+)"/g), ([, path = ""]) => path);
  const lists = [
    "node",
    "clients",
    "subscriptions?topic=heartbeat",
    "topics",
    "retained",
    "bans",
    "users",
    "flows",
    "rules",
    "log",
  ];
  for (const path of [...assets, "/metrics", ...lists.map((name) => `/api/v1/${name}`)]) {
    await (await request(path)).arrayBuffer();
  }
  let metricEvents = 0;
  for await (const chunk of (await request("/api/v1/events")).body ?? []) {
    if (Buffer.from(chunk).includes("event: metrics") && ++metricEvents === 3) break;
  }
  assert.equal(metricEvents, 3, "the event stream ended early");
  await request("/api/v1/session", { method: "DELETE" });
  return 0;
}
