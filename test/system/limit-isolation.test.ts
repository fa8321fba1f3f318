// For each limit: an offender exceeds it, while a client of the same tenant and a client of another tenant continue.
import assert from "node:assert/strict";
import { setImmediate as turn } from "node:timers/promises";
import { type BrokerStats, startBroker } from "../../src/broker/mod.ts";
import { createConfig } from "../../src/config/mod.ts";
import { dropReasonNames, limitNames } from "../../src/session/mod.ts";
import { startThreadsOnOwnPorts } from "../../src/threads/fuzz/threads-on-own-ports.ts";
import { dataFolderFor } from "../kit/data-folder.ts";
import { type ConfigOverrides, type ConnectOptions, prop, RawClient, type Target } from "../kit/mod.ts";
import { loginOf, tenantFiles } from "../kit/tenants-under-test.ts";
import { persistent } from "./persistent.ts";
import { scenario } from "./scenario.ts";

const { auth } = await tenantFiles();

/** A broker whose successive clients are on different shards. */
class Site implements Target, AsyncDisposable {
  readonly host = "127.0.0.1";
  readonly #clients: RawClient[] = [];
  readonly #running: { ports: readonly number[]; stats(): Promise<BrokerStats>; stop(): Promise<void> };
  #next = 0;

  private constructor(running: { ports: readonly number[]; stats(): Promise<BrokerStats>; stop(): Promise<void> }) {
    this.#running = running;
  }

  static async start(settings: ConfigOverrides, count: number): Promise<Site> {
    const folder = dataFolderFor({ durability: "memory", ...settings });
    const config = createConfig({ ...listener({}), sys_interval_seconds: 0, auth, ...folder.settings, ...settings });
    const broker =
      count === 1 ? await startBroker(config) : await startThreadsOnOwnPorts(config, { count, manualClock: false });
    const ports = "ports" in broker ? broker.ports : broker.listeners.map(({ port }) => port);
    return new Site({ ports, stats: () => broker.stats(), stop: () => broker.stop().finally(folder.remove) });
  }

  get port(): number {
    const { ports } = this.#running;
    return ports[this.#next++ % ports.length] as number;
  }

  adopt(client: RawClient): void {
    this.#clients.push(client);
  }

  /** Connects a client of the offender's tenant. */
  connect(options: ConnectOptions = {}): Promise<RawClient> {
    return RawClient.connected(this, 5, { ...loginOf("acme"), ...options });
  }

  /** Connects until the broker refuses, because another shard may learn of the usage later. Returns the code. */
  async refusal(options: ConnectOptions = {}): Promise<number | "closed"> {
    for (let attempt = 0; attempt < 50; attempt++) {
      const client = await RawClient.open(this, 5);
      const connack = await client.connect({ ...loginOf("acme"), ...options }).catch(() => null);
      if (connack?.reasonCode !== 0) return connack?.reasonCode ?? "closed";
    }
    return assert.fail("no client was refused");
  }

  /** Returns a drop reason's or a limit's counter, or a counter by its name in the statistics. */
  async count(name: string): Promise<number> {
    const { statistics, tenants } = await this.#running.stats();
    const { messagesDropped, limitsReached, protocolErrors, keepAliveTimeouts, messagesPublished } = statistics;
    const quotaRejections = tenants?.reports.find(({ tenant }) => tenant === "acme")?.quotaRejections ?? 0;
    const named: Record<string, number> = { protocolErrors, keepAliveTimeouts, messagesPublished, quotaRejections };
    const count =
      named[name] ?? messagesDropped[dropReasonNames.indexOf(name)] ?? limitsReached[limitNames.indexOf(name)];
    return count ?? assert.fail(`no counter ${name}`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const client of this.#clients) client.close();
    await this.#running.stop();
  }
}

function listener(limits: object): ConfigOverrides {
  return { listeners: { mqtt: { addr: "127.0.0.1:0", limits } } };
}

async function until(what: string, holds: () => Promise<boolean>): Promise<void> {
  for (const deadline = performance.now() + 20_000; !(await holds()); await turn()) {
    assert.ok(performance.now() < deadline, `timeout: ${what}`);
  }
}

/** Exceeds a limit. The result, if any, runs after the bystanders, and accounts for the offender's messages. */
type Offence = (site: Site) => Promise<(() => Promise<void>) | undefined>;

const kilobyte = "x".repeat(1000);

const isRefused =
  (code: number | "closed", options: ConnectOptions = {}): Offence =>
  async (site) => {
    assert.equal(await site.refusal(options), code);
    return undefined;
  };

const isDisconnected =
  (code: number, offend: (client: RawClient) => unknown, options: ConnectOptions = {}): Offence =>
  async (site) => {
    const client = await site.connect(options);
    offend(client);
    assert.equal((await client.take("disconnect")).reasonCode, code);
    return undefined;
  };

/** Repeats a request until the broker refuses it. */
const isDenied =
  (code: number, request: (client: RawClient, index: number) => Promise<number | undefined>): Offence =>
  async (site) => {
    const client = await site.connect();
    let answer = 0;
    for (let index = 0; index < 2000 && answer < 0x80; index++) answer = (await request(client, index)) ?? 0;
    assert.equal(answer, code);
    return undefined;
  };

const publishing = (topic: string) => async (client: RawClient) => (await client.publishAcked(topic, "")).reasonCode;
const retaining = async (client: RawClient, index: number): Promise<number> =>
  (await client.publishAcked(`r/${index}`, kilobyte, { retain: true })).reasonCode;
const subscribing = async (client: RawClient, index: number): Promise<number | undefined> =>
  (await client.subscribe(`${kilobyte}/${index}`)).reasonCodes[0];

/** Sends what takes minutes at the limit. A takeover then ends the connection, and each message is accounted for. */
const floods: Offence = async (site) => {
  const client = await site.connect({ clientId: "offender" });
  for (let index = 0; index < 900; index++) client.publish("flood", kilobyte);
  await client.ping();
  return async () => {
    await site.connect({ clientId: "offender" });
    const handled = (await site.count("messagesPublished")) + (await site.count("rate_limited"));
    assert.equal(handled, 900 + 2 * bystanderMessages);
  };
};

/** A subscriber gets more than it can take. Each message arrives, or is counted under `reason`. */
const overflows =
  (reason: string, how: "offline" | "hung" | "reading", { qos = 1, count = 200, bytes = 1000 } = {}): Offence =>
  async (site) => {
    const session = persistent(5, "offender");
    let subscriber = await site.connect(session);
    await subscriber.subscribe("flood", { qos });
    if (how === "offline") await subscriber.disconnect();
    if (how === "hung") subscriber.pauseReading();
    const publisher = await site.connect();
    for (let index = 1; index < count; index++) publisher.publish("flood", "x".repeat(bytes), { qos: 1 });
    await publisher.publishAcked("flood", "x".repeat(bytes));
    return async () => {
      if (how === "offline") subscriber = await site.connect(session);
      subscriber.resumeReading();
      let received = 0;
      await until("each message arrives or is counted", async () => {
        for (const packet of subscriber.drain()) {
          if (packet.type !== "publish") continue;
          received++;
          await subscriber.acknowledge(packet);
        }
        return received + (await site.count(reason)) === count;
      });
    };
  };

const hangsInGroup: Offence = async (site) => {
  const window: ConnectOptions = { properties: [[prop.receiveMaximum, 2]] };
  const [hung, worker] = [await site.connect(window), await site.connect(window)];
  for (const member of [hung, worker]) await member.subscribe("$share/g/jobs", { qos: 1 });
  const publisher = await site.connect();
  const working = (async (): Promise<void> => {
    for (let index = 0; index < 58; index++) await worker.receive();
  })();
  for (let index = 0; index < 60; index++) await publisher.publishAcked("jobs", "job");
  return () => working;
};

const rate = 10;
const byteRate = 5000;
const ofTenant = (quotas: object): ConfigOverrides => ({ tenants: { acme: quotas } });
const stored = { durability: "local", max_in_db_pending_messages: 1000 } as const;
const atQos0 = { qos: 0 };

/** The settings, the counter that has to show the offence, and the offence. */
const limits: readonly (readonly [ConfigOverrides, string | null, Offence])[] = [
  [{ max_connections: 3 }, "connections", isRefused("closed")],
  [listener({ max_connections: 3 }), "listener_connections", isRefused("closed")],
  [{ max_connections_per_address: 3 }, "address_connections", isRefused("closed")],
  [{ max_connects_per_second: 2 }, "connect_rate", isRefused(0x9f)],
  [{ max_connects_per_client: 2 }, "flapping", isRefused(0x8a, { clientId: "offender" })],
  [{ max_sessions: 3 }, "sessions", isRefused(0x97)],
  [{ max_client_id_bytes: 64 }, null, isRefused(0x85, { clientId: kilobyte })],
  [ofTenant({ max_connections: 2 }), "quotaRejections", isRefused(0x97)],
  [ofTenant({ max_sessions: 2 }), "quotaRejections", isRefused(0x97)],
  [
    { max_failed_logins_per_address: 2 },
    "banned_address",
    async (site) => {
      await until("a ban", async () => (await site.refusal({ password: "wrong" })) === 0x8a);
      return undefined;
    },
  ],
  [{ min_keep_alive: 0 }, "keepAliveTimeouts", isDisconnected(0x8d, () => {}, { keepAlive: 1 })],

  [{ max_messages_per_second: rate }, "message_rate", floods],
  [{ max_bytes_per_second: byteRate }, "byte_rate", floods],
  [{ max_user_messages_per_second: rate }, "message_rate", floods],
  [{ max_user_bytes_per_second: byteRate }, "byte_rate", floods],
  [listener({ total_messages_per_second: rate }), "message_rate", floods],
  [listener({ total_bytes_per_second: byteRate }), "byte_rate", floods],
  [ofTenant({ messages_per_second: rate }), "message_rate", floods],
  [ofTenant({ bytes_per_second: byteRate }), "byte_rate", floods],
  [
    { max_bytes_per_second: 500, rate_exceeded: "disconnect" },
    "rate_limited",
    isDisconnected(0x96, (client) => client.publish("flood", kilobyte)),
  ],
  [{ max_messages_out_per_second: rate }, "rate_limited", overflows("rate_limited", "reading", atQos0)],
  [{ max_user_bytes_out_per_second: byteRate }, "rate_limited", overflows("rate_limited", "reading", atQos0)],
  [listener({ total_bytes_out_per_second: byteRate }), "rate_limited", overflows("rate_limited", "reading", atQos0)],
  [ofTenant({ messages_out_per_second: 3 * rate }), "rate_limited", overflows("rate_limited", "reading", atQos0)],

  [{ max_packet_size_server: 500 }, "packet_size", isDisconnected(0x95, (client) => client.publish("t", kilobyte))],
  [
    { max_inflight_server: 5 },
    "inflight",
    isDisconnected(0x93, (client) => Array.from({ length: 6 }, () => client.publish("t", "", { qos: 2 }))),
  ],
  [{ retain_available: false }, "protocolErrors", isDisconnected(0x9a, (c) => c.publish("t", "", { retain: true }))],
  [
    { topic_alias_max: 1 },
    "protocolErrors",
    isDisconnected(0x94, (client) => client.publish("t", "", { properties: [[prop.topicAlias, 2]] })),
  ],
  [{ max_topic_bytes: 100 }, "topic", isDenied(0x90, publishing(kilobyte))],
  [{ max_topic_levels: 2 }, "topic", isDenied(0x90, publishing("a/b/c"))],
  [{ max_subscriptions_per_session: 2 }, "subscriptions", isDenied(0x97, subscribing)],
  [{ max_subscription_bytes: 100_000 }, "subscription_bytes", isDenied(0x97, subscribing)],
  [{ max_retained_messages: 5 }, "retained_limit", isDenied(0x97, retaining)],
  [{ max_retained_bytes: 20_000 }, "retained_limit", isDenied(0x97, retaining)],
  [ofTenant({ max_retained_bytes: 20_000 }), "retained_limit", isDenied(0x97, retaining)],

  [{ max_in_mem_pending_messages: 20 }, "queue_full", overflows("queue_full", "offline")],
  [
    { ...stored, max_in_mem_pending_messages: 10, max_in_db_pending_messages: 20 },
    "queue_full",
    overflows("queue_full", "offline"),
  ],
  [{ max_queued_bytes_per_session: 20_000 }, "queue_bytes_full", overflows("queue_bytes_full", "offline")],
  [{ max_queued_bytes: 50_000 }, "all_queues_full", overflows("all_queues_full", "offline")],
  [{ max_queued_bytes: 50_000 }, "all_queues_full", overflows("all_queues_full", "hung")],
  [ofTenant({ max_queued_bytes: 20_000 }), "queue_bytes_full", overflows("queue_bytes_full", "hung")],
  [
    { ...stored, ...ofTenant({ max_queued_bytes: 20_000 }) },
    "queue_bytes_full",
    overflows("queue_bytes_full", "offline"),
  ],
  [{ newest_value_only: ["flood"] }, "replaced", overflows("replaced", "offline")],
  [
    { queue_qos0_messages: true, max_in_mem_pending_messages: 20 },
    "queue_full",
    overflows("queue_full", "offline", atQos0),
  ],
  [{ max_packet_size_client: 500 }, "too_large", overflows("too_large", "reading")],
  [
    { max_output_bytes_per_connection: 131_072, max_output_burst_bytes: 65_536 },
    "slow_consumer",
    overflows("slow_consumer", "hung", { qos: 0, bytes: 100_000 }),
  ],
  [{ shared_subscription_mode: "round_robin", max_in_mem_pending_messages: 100 }, null, hangsInGroup],
];

const bystanderMessages = 4;

/** With a Receive Maximum of 1, the bystander's later messages have to pass through its queue. */
async function bystanderOf(site: Site, tenant: string): Promise<RawClient> {
  const session = persistent(5, "bystander");
  const properties = [
    [prop.sessionExpiryInterval, 300],
    [prop.receiveMaximum, 1],
  ] as const;
  const client = await site.connect({ ...session, ...loginOf(tenant), properties });
  await client.subscribe("own", { qos: 2 });
  return client;
}

async function expectUnharmed(client: RawClient): Promise<void> {
  await client.ping();
  client.publish("own", "0");
  for (const [payload, qos] of [
    ["1", 1],
    ["2", 2],
    ["3", 2],
  ] as const) {
    assert.equal((await client.publishAcked("own", payload, { qos })).reasonCode, 0);
  }
  for (let index = 0; index < bystanderMessages; index++) {
    assert.equal((await client.receive()).payload.toString(), String(index));
  }
}

for (const shards of [1, 2]) {
  for (const [settings, counter, offence] of limits) {
    const name = JSON.stringify(settings).replaceAll('"', "");
    scenario(`bystanders are unharmed when a client exceeds ${name} (${shards} shards)`, async () => {
      await using site = await Site.start(settings, shards);
      const bystanders = [await bystanderOf(site, "acme"), await bystanderOf(site, "zeta")];
      const account = await offence(site);
      if (counter !== null) await until(`${counter} is counted`, async () => (await site.count(counter)) > 0);
      for (const bystander of bystanders) await expectUnharmed(bystander);
      await account?.();
    });
  }
}
