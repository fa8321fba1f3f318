/** The clients of the comparison with mosquitto. They use round trips and sentinel messages, and never sleep. */
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { connect as connectTls, type ConnectionOptions } from "node:tls";

import { type ConnectOptions, prop, property, RawClient, type RealClient, type Version } from "../../kit/mod.ts";
import { confFile, type Probe, runMosquitto, type Setup } from "./mosquitto-comparison.ts";

/** A way to reach a listener. Outcomes name it by its index. */
export interface Entrance {
  /** Index of the port. Default: the index of the entrance. */
  readonly port?: number;
  /** Default: 127.0.0.1. */
  readonly host?: string;
  readonly kind?: "websocket";
  readonly tls?: ConnectionOptions;
  /** Names of the clients that use the entrance. Default: all. */
  readonly only?: readonly string[];
}

/** Each user's password is the user name. */
const login = (userName: string, clientId = `id-${userName}`): ConnectOptions => ({
  clientId,
  userName,
  password: userName,
});

const clients: Readonly<Record<string, ConnectOptions>> = {
  anonymous: { clientId: "id-anonymous" },
  ann: login("ann"),
  bob: login("bob"),
  eve: login("eve"),
  "hall/3": login("hall/3"),
  "ann-other-id": login("ann", "other"),
  "ann-wildcard-id": login("ann", "id-+"),
  "ann-wrong-password": { ...login("ann", "id-wrong"), password: "wrong" },
  "bob-empty-id": login("bob", ""),
  stranger: login("stranger"),
};

const topics = ["public/a", "secret/a", "w/a", "home/ann/t", "home/hall/3/t", "ids/id-ann.0", "ids/ann", "50%/a"];
const filters = ["#", "+/a", "secret/#", "w/#", "w/a", "home/+/t", "$vendor/#"];

/** Returns null if the listener is closed or refuses the client. */
export async function tryConnect(
  target: { readonly port: number; readonly host?: string; readonly kind?: "websocket" },
  options: ConnectOptions,
  version: Version = 5,
): Promise<RawClient | null> {
  const client = await RawClient.open({ host: "127.0.0.1", ...target, adopt: () => {} }, version).catch(() => null);
  const connack = await client?.connect(options).catch(() => null);
  if (connack?.reasonCode === 0) return client;
  client?.close();
  return null;
}

/** Forwards plain connections to a TLS listener, so that the same client code works with any TLS credentials. */
async function tlsTunnel(port: number, options: ConnectionOptions, cleanup: DisposableStack): Promise<number> {
  const server = createServer({ noDelay: true }, (plain) => {
    const secure = connectTls({ host: "127.0.0.1", port, ...options }).setNoDelay();
    secure.on("error", () => plain.end());
    plain.on("error", () => {}).on("close", () => secure.destroy());
    plain.pipe(secure).pipe(plain);
  }).listen(0, "127.0.0.1");
  cleanup.defer(() => void server.close());
  await once(server, "listening");
  return (server.address() as AddressInfo).port;
}

/**
 * Connects all clients through all entrances. Each subscribes to every filter and publishes to every topic. The
 * outcomes are `0:ann connects`, `0:ann subscribes to w/# (QoS 1)` and `0:ann > w/a > 1:bob`.
 */
export function everyPair(...entrances: readonly Entrance[]): Probe {
  return async (ports) => {
    using cleanup = new DisposableStack();
    const found: string[] = [];
    const connected = new Map<string, RawClient>();
    for (const [index, { port: at = index, tls, only, ...target }] of entrances.entries()) {
      const port = tls === undefined ? (ports[at] ?? 0) : await tlsTunnel(ports[at] ?? 0, tls, cleanup);
      for (const [name, options] of Object.entries(clients)) {
        if (only?.includes(name) === false) continue;
        const clientId = options.clientId === "" ? "" : `${String(options.clientId)}.${index}`;
        const client = await tryConnect({ ...target, port }, { ...options, clientId }, name === "bob" ? 4 : 5);
        if (client === null) continue;
        cleanup.defer(() => client.close());
        connected.set(`${index}:${name}`, client);
        found.push(`${index}:${name} connects`);
      }
    }
    for (const [name, client] of connected) {
      const wanted = [...filters, `$share/${name.replace("/", "")}/public/#`];
      const suback = await client.subscribe(wanted.map((filter) => ({ filter, qos: 1 }))).catch(() => null);
      if (suback === null) {
        found.push(`${name} is taken over`);
        connected.delete(name);
      }
      for (const [at, code] of suback?.reasonCodes.entries() ?? []) {
        if (code < 0x80) found.push(`${name} subscribes to ${wanted[at]} (QoS ${code})`);
      }
    }
    for (const [name, client] of connected) {
      for (const topic of [...topics, "$vendor/a"]) client.publish(topic, name);
      client.publish("public/large", name.padEnd(101));
      await client.ping();
    }
    for (const [name, client] of connected) {
      await client.ping();
      const messages = client.drain().filter((packet) => packet.type === "publish");
      found.push(...messages.map(({ topic, payload }) => `${payload.toString().trim()} > ${topic} > ${name}`));
    }
    return found;
  };
}

/**
 * The user ann connects to the second port with a will for each topic, leaves a retained message, and drops the
 * connection. An anonymous client on the first port records what arrives.
 *
 * @param arriving the topic on which the last will arrives
 */
export function willsAndRetained(willTopics: readonly string[], arriving: string): Probe {
  return async ([first = 0, second = 0]) => {
    using cleanup = new DisposableStack();
    const adopt = (client: RawClient): void => cleanup.defer(() => client.close());
    const watcher = await RawClient.connected({ host: "127.0.0.1", port: first, adopt }, 5);
    await watcher.subscribe("#");
    const found: string[] = [];
    for (const topic of willTopics) {
      const client = await tryConnect({ port: second }, { ...login("ann"), will: { topic, payload: "will" } });
      if (client === null) continue;
      found.push(`connects with a will for ${topic}`);
      await client.publishAcked(`${topic}/kept`, "retained", { retain: true });
      await client.cut();
    }
    await watcher.takePublication(arriving);
    await watcher.subscribe("#");
    await watcher.ping();
    const messages = watcher.drain().filter((packet) => packet.type === "publish");
    return [...found, ...messages.map(({ topic, retain }) => `${retain ? "retained" : "live"} ${topic}`)];
  };
}

/** Tries large values on the first port. */
export const extremes: Probe = async ([port = 0]) => {
  const found: string[] = [];
  const attempts = {
    "a 20 MB message": { topic: "a", bytes: 20_000_000, clientId: "a" },
    "150 topic levels": { topic: "a/".repeat(149), bytes: 1, clientId: "b" },
    "a long client identifier": { topic: "a", bytes: 1, clientId: "c".repeat(2000) },
  };
  for (const [name, { topic, bytes, clientId }] of Object.entries(attempts)) {
    const client = await tryConnect({ port }, { clientId }, 4);
    const echo = async (): Promise<unknown> => {
      await client?.subscribe(topic);
      client?.publish(topic, Buffer.alloc(bytes));
      return client?.takePublication(topic);
    };
    if ((await echo().catch(() => undefined)) !== undefined) found.push(name);
    client?.close();
  }
  const client = await RawClient.open({ host: "127.0.0.1", port, adopt: () => {} }, 5);
  const year = 365 * 86_400;
  const connack = await client.connect({ properties: [[prop.sessionExpiryInterval, year]] });
  if ((property(connack, prop.sessionExpiryInterval) ?? year) === year) found.push("a session for one year");
  found.push(`${String(property(connack, prop.topicAliasMaximum))} topic aliases`);
  client.close();
  return found;
};

/** What a bridge must carry. The probe waits for these messages, and also records all others. */
export interface Traffic {
  /** Topics that are published on the local broker, and topics that then arrive on the remote broker. */
  readonly out?: readonly [sent: readonly string[], arriving: readonly string[]];
  readonly in?: readonly [sent: readonly string[], arriving: readonly string[]];
  /** The remote topic of the connection state. */
  readonly state?: string;
  /** A remote topic on which the incoming messages return, over a second bridge. */
  readonly returning?: string;
  /** More lines for the remote broker's configuration. */
  readonly remote?: string;
}

/**
 * Runs a remote mosquitto on `PORT1`, and records how the bridge connects to it and which messages cross. The local
 * broker must listen on `PORT0`.
 */
export function bridgeProbe(traffic: Traffic): Pick<Setup, "prepare" | "probe"> {
  let remote: RealClient | undefined;
  const prepare = async (ports: readonly number[]): Promise<AsyncDisposable> => {
    const text = `listener PORT1 127.0.0.1\nallow_anonymous true\n${traffic.remote ?? ""}`;
    remote = await runMosquitto(confFile(text.replaceAll(/PORT(\d)/g, (_, at: string) => String(ports[Number(at)]))));
    return remote;
  };
  const probe: Probe = async (ports) => {
    using cleanup = new DisposableStack();
    const open = (port = 0): Promise<RawClient> => {
      const adopt = (client: RawClient): void => cleanup.defer(() => client.close());
      return RawClient.connected({ host: "127.0.0.1", port, adopt }, 5, { clientId: "probe" });
    };
    const [here, there] = [await open(ports[0]), await open(ports[1])];
    // The line has the client identifier, protocol version, Clean Session, Keep Alive and user name.
    const line = (await remote?.line(/New (client|bridge) connected from \S+ as (?!probe)/)) ?? "";
    const found = [line.replace(/^.*New (\w+) connected from \S+/, "$1").replace(/\.$/, "")];
    for (const client of [here, there]) await client.subscribe("#", { noLocal: true });
    await there.subscribe("$SYS/broker/connection/#");
    const directions = [
      { name: "out", from: here, to: there, lists: traffic.out },
      { name: "in", from: there, to: here, lists: traffic.in },
    ];
    const waitFor = async (client: RawClient, topic: string, payload: string): Promise<void> => {
      while ((await client.takePublication(topic, { within: 30_000 })).payload.toString() !== payload);
    };
    // A retained message crosses whether or not the bridge is ready. Its arrival shows that live messages will too.
    for (const retain of [true, false]) {
      for (const { name, from, to, lists: [sent, arriving] = [[], []] } of directions) {
        const payload = `${name} ${retain ? "retained" : "live"}`;
        for (const topic of ["private/a", ...sent]) await from.publishAcked(topic, payload, { retain });
        for (const topic of arriving) await waitFor(to, topic, payload);
        found.push(...arriving.map((topic) => `${payload} ${topic}`));
      }
    }
    if (traffic.state !== undefined) await waitFor(there, traffic.state, "1");
    if (traffic.returning !== undefined) await waitFor(there, traffic.returning, "in live");
    for (const { name, to, lists } of directions) {
      await to.ping();
      // A retained message may come back once, depending on when the bridge has subscribed.
      const messages = to.drain().filter((packet) => packet.type === "publish");
      const topicsSeen = messages.filter(({ payload }) => !payload.includes("retained")).map(({ topic }) => topic);
      const known = [...(lists?.[1] ?? []), traffic.state, traffic.returning];
      found.push(...topicsSeen.filter((topic) => !known.includes(topic)).map((topic) => `${name} also ${topic}`));
    }
    return found;
  };
  return { prepare, probe };
}

/** Tries what mosquitto restricts by default, and a will of 101 bytes. The listener must allow anonymous clients. */
export const defaultRestrictions: Probe = async ([port = 0]) => {
  using cleanup = new DisposableStack();
  const target = { host: "127.0.0.1", port, adopt: (client: RawClient): void => cleanup.defer(() => client.close()) };
  const found: string[] = [];
  const logins = {
    "an empty user name": { userName: "" },
    "a will of 100 bytes": { will: { topic: "will", payload: "w".repeat(100) } },
    "a will of 101 bytes": { will: { topic: "will", payload: "w".repeat(101) } },
    "a will for a nested bridge state": { will: { topic: "$SYS/broker/connection/a/b/state", payload: "0" } },
  };
  for (const [name, options] of Object.entries(logins)) {
    const client = await tryConnect({ port }, options);
    if (client !== null) found.push(`connects with ${name}`);
    await client?.disconnect();
  }
  const publisher = await RawClient.open(target, 5);
  found.push(`Receive Maximum ${String(property(await publisher.connect({}), prop.receiveMaximum))}`);
  for (const topic of ["$SYS/broker/connection/a/state", "$SYS/broker/connection/a/b", "$SYSTEM", "$share/g/a"]) {
    if ((await publisher.publishAcked(topic, "1")).reasonCode < 0x80) found.push(`publishes to ${topic}`);
  }
  await publisher.subscribe("$CONTROL/#");
  publisher.publish("$CONTROL/a", "command");
  await publisher.ping();
  if (publisher.drain().length > 0) found.push("receives a control command");
  const session = { clientId: "offline", cleanStart: false };
  const leaving = await RawClient.connected(target, 4, session);
  await leaving.subscribe("queue", { qos: 1 });
  await leaving.disconnect();
  // As MQTT.js does, the publisher ignores the Receive Maximum.
  const count = 1100;
  for (let sent = 0; sent < count; sent++) publisher.publish("queue", "m", { qos: 1 });
  for (let acknowledged = 0; acknowledged < count; acknowledged++) await publisher.take("puback");
  const returned = await RawClient.connected(target, 4, session);
  // The queue may be sent in several parts, so a last message marks its end.
  let queued = 0;
  while ((await returned.receive()).payload.length > 0) {
    if (++queued !== 100) continue;
    await returned.ping();
    publisher.publish("queue", "", { qos: 1 });
  }
  return [...found, `${queued} queued messages`];
};
