import assert from "node:assert/strict";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import type { IClientOptions } from "mqtt";
import { type ConfigOverrides, RawClient, shardsUnderTest, temporaryFolder } from "../../kit/mod.ts";
import { type ClusterSite, eventually, oneMachine, TestCluster } from "../cluster/cluster-processes.ts";
import { MqttJs } from "../kit/mqttjs-client.ts";
import { type RunningBroker, startRunningBroker } from "../kit/running-broker.ts";
import { scenario } from "../kit/scenario.ts";

interface Line {
  readonly topic: string;
  readonly client: string;
  readonly user: string;
  readonly text: string;
}

const line = '{"topic": topic, "client": clientId, "user": userName, "text": text}';

/** Accepts every user name, and changes one message asynchronously. */
const hooks = `export const hooks = {
  authenticate: () => ({ kind: "accepted" }),
  async beforePublish(message) {
    if (message.topic === "t/hooked") message.payload = "changed";
  },
};`;

/** A flows directory whose flows write to files. */
class FlowFiles {
  readonly folder = temporaryFolder("flow-client-events");
  readonly hookModule = join(this.folder, "hooks.mjs");

  constructor(flows: Readonly<Record<string, object>>) {
    writeFileSync(this.hookModule, hooks);
    mkdirSync(join(this.folder, "connections"));
    writeFileSync(join(this.folder, "connections/out.yaml"), JSON.stringify({ file: { directory: "./out" } }));
    for (const [name, flow] of Object.entries(flows)) this.write(name, flow);
  }

  write(name: string, flow: object): void {
    writeFileSync(join(this.folder, `${name}.yaml`), JSON.stringify({ to: { connection: "out", line }, ...flow }));
  }

  /** Waits until the flow has written at least `count` messages, and returns all of them. */
  lines(name: string, count: number): Promise<Line[]> {
    return eventually(() => {
      const lines = readFileSync(join(this.folder, "out", `${name}.ndjson`), "utf8")
        .split("\n")
        .slice(0, -1);
      // Delivery is at-least-once, so a restart may repeat a line.
      const unique = [...new Set(lines)];
      assert.ok(unique.length >= count, `${unique.length} of ${count} lines`);
      return unique.map((text) => JSON.parse(text) as Line);
    });
  }

  async events(name: string, count: number): Promise<Record<string, unknown>[]> {
    return (await this.lines(name, count)).map(({ text }) => JSON.parse(text) as Record<string, unknown>);
  }
}

/** Returns a function that starts a broker on the same flows and data. */
function starter(files: FlowFiles, more: ConfigOverrides = {}): (last?: ConfigOverrides) => Promise<RunningBroker> {
  const data = temporaryFolder("flow-client-events-data");
  const settings = { flows_dir: files.folder, data_dir: data, durability: "local" } as const;
  const modules = [{ module: "akasa:delayed-publish" }, { module: files.hookModule }];
  return (last = {}) =>
    startRunningBroker({ ...settings, shards: shardsUnderTest(), hooks: modules, ...more, ...last });
}

function flowStatus(running: RunningBroker, wanted: Readonly<Record<string, unknown>>): Promise<void> {
  return eventually(async () => assert.partialDeepStrictEqual((await running.broker.call("flows", null))[0], wanted));
}

const connectionEvents = ["$events/client_connected", "$events/client_disconnected"];

/** Connects `count` times with one client identifier. The user name is the connection's number. */
async function reconnect(count: number, connect: (options: IClientOptions, round: number) => Promise<MqttJs>) {
  const clients: MqttJs[] = [];
  for (let round = 0; round < count; round++) {
    const session = { clean: round % 4 === 0, properties: { sessionExpiryInterval: round % 3 === 0 ? 60 : 0 } };
    const one = await connect({ clientId: "pump", username: String(round), ...session }, round);
    clients.push(one);
    if (round % 5 === 4) await one.client.endAsync();
  }
  for (const one of clients) await one[Symbol.asyncDispose]();
  return Array.from({ length: count }, (_, round) => connectionEvents.map((topic) => `${round} ${topic}`)).flat();
}

describe("userName in a flow", () => {
  for (const shards of [1, 2]) {
    it(`is the publisher's after a restart, also with hooks, delays and wills (shards: ${shards})`, async () => {
      const files = new FlowFiles({ log: { from: ["t/#"], paused: true } });
      const start = starter(files, { shards });
      const expected = ["t/anonymous ", "t/api "];
      {
        await using running = await start();
        for (const username of ["ada", "bob", "çelik", "dee"]) {
          const will = { topic: "t/will", payload: Buffer.from("gone"), qos: 1 } as const;
          await using one = await MqttJs.connected(running, 5, { username, will });
          const properties = { userProperties: { userName: "forged" } };
          for (const topic of ["t/plain", "t/hooked", "$delayed/1/t/delayed"]) {
            await one.client.publishAsync(topic, "", { qos: 1, properties });
          }
          expected.push(...["plain", "hooked", "delayed", "will"].map((name) => `t/${name} ${username}`));
        }
        await using anonymous = await MqttJs.connected(running, 4);
        await anonymous.client.publishAsync("t/anonymous", "", { qos: 1 });
        await running.broker.publish({ topic: "t/api", qos: 1 });
      }
      files.write("log", { from: ["t/#"] });
      await using _ = await start();
      const lines = await files.lines("log", expected.length);
      assert.deepEqual(lines.map(({ topic, user }) => `${topic} ${user}`).toSorted(), expected.toSorted());
    });
  }

  it("survives another flow and the retry of a dead letter, and does not reach subscribers", async () => {
    const failing = { from: ["b"], steps: [{ select: { a: "payload.missing" } }] };
    const files = new FlowFiles({ log: failing, pass: { from: ["a"], to: { topic: "'b'" } } });
    await using running = await starter(files)();
    await using ada = await MqttJs.connected(running, 5, { username: "ada" });
    await ada.client.subscribeAsync(["a", "b"]);
    await ada.client.publishAsync("a", "{}", { qos: 1 });
    assert.doesNotMatch(JSON.stringify((await ada.receive(2)).map(({ packet }) => packet.properties)), /ada/);
    await flowStatus(running, { deadLetters: 1 });
    files.write("log", { from: ["b"] });
    await eventually(async () => {
      await running.broker.call("removeDeadLetters", { flow: "log", count: 1, retry: true });
      assert.match(readFileSync(join(files.folder, "out/log.ndjson"), "utf8"), /"user":"ada"/);
    });
  });

  /** Stores a delayed will in a broker without flows, and publishes it in a broker with a flow. */
  async function restoredWill(login: IClientOptions, status: Readonly<Record<string, unknown>>): Promise<void> {
    const files = new FlowFiles({ log: { from: ["t"], steps: [{ where: 'userName != "guest"' }] } });
    const start = starter(files);
    {
      await using running = await start({ flows_dir: null });
      const will = { topic: "t", payload: Buffer.from("{}"), qos: 1, properties: { willDelayInterval: 3600 } } as const;
      const session = { clientId: "guest", properties: { sessionExpiryInterval: 3600 } };
      await using _ = await MqttJs.connected(running, 5, { ...session, ...login, will });
    }
    await using running = await start();
    // Clean Start ends the stored session, which publishes its will.
    await using _ = await MqttJs.connected(running, 5, { clientId: "guest", ...login });
    await flowStatus(running, status);
  }

  it("makes a dead letter of a message that was stored without it", () =>
    restoredWill({}, { deadLetters: 1, written: 0, filtered: 0 }));

  it("is stored with the will of a user, also by a broker without flows", () =>
    restoredWill({ username: "guest" }, { deadLetters: 0, written: 0, filtered: 1 }));
});

describe("client events in a flow", () => {
  it("describe a connection from its start to its end", async () => {
    const files = new FlowFiles({ log: { from: ["$events/#"] } });
    await using running = await starter(files)();
    const before = Date.now();
    const options = { clientId: "a/+", username: "ada", keepalive: 45, properties: { sessionExpiryInterval: 7 } };
    await using ada = await MqttJs.connected(running, 5, options);
    await ada.client.subscribeAsync("x/#", { qos: 1 });
    await ada.client.unsubscribeAsync("x/#");
    await ada.client.endAsync();
    const common = { clientId: "a/+", userName: "ada", listener: "mqtt", protocolVersion: 5, keepAliveSeconds: 45 };
    const events = await files.events("log", 4);
    assert.partialDeepStrictEqual(events, [
      { ...common, event: "client_connected", cleanStart: true, sessionPresent: false, sessionExpirySeconds: 7 },
      { ...common, event: "session_subscribed", filter: "x/#", qos: 1 },
      { ...common, event: "session_unsubscribed", filter: "x/#" },
      { ...common, event: "client_disconnected", reason: "normal", reasonCode: 0 },
    ]);
    const { address, connectedAt, disconnectedAt } = events[3] ?? {};
    assert.match(String(address), /^127\.0\.0\.1:\d+$/);
    assert.ok(Number(connectedAt) > before - 1000 && Number(disconnectedAt) >= Number(connectedAt));
    const [first] = await files.lines("log", 4);
    assert.partialDeepStrictEqual(first, { topic: "$events/client_connected", client: "a/+", user: "ada" });
  });

  for (const shards of [1, 2]) {
    it(`give the reason of each disconnect, also during a shutdown (shards: ${shards})`, async () => {
      const files = new FlowFiles({ log: { from: ["$events/client_disconnected"] } });
      const start = starter(files, { shards });
      const staying = ["a", "b", "c", "d", "e", "old"];
      {
        const running = await start();
        const clients = [];
        for (const clientId of ["lost", "kicked", "old", ...staying]) {
          clients.push(await MqttJs.connected(running, 4, { clientId }));
        }
        clients[0]?.client.stream.destroy();
        await running.broker.disconnectClient("kicked");
        await files.lines("log", 3);
        await running[Symbol.asyncDispose]();
      }
      await using _ = await start();
      const events = await files.events("log", 3 + staying.length);
      assert.deepEqual(
        events.map(({ clientId, reason }) => `${String(clientId)} ${String(reason)}`).toSorted(),
        [
          "lost connection_lost",
          "kicked kicked",
          "old taken_over",
          ...staying.map((id) => `${id} server_shutdown`),
        ].toSorted(),
      );
    });
  }

  for (const durability of ["local", "memory"] as const) {
    it(`are in order across takeovers and reconnects on two shards, with durability ${durability}`, async () => {
      const files = new FlowFiles({ log: { from: connectionEvents } });
      await using running = await starter(files, { shards: 2, durability })();
      const expected = await reconnect(30, (options) => MqttJs.connected(running, 5, options));
      const lines = await files.lines("log", expected.length);
      assert.deepEqual(
        lines.map(({ user, topic }) => `${user} ${topic}`),
        expected,
      );
    });
  }

  it("stay apart from what clients publish and subscribe to", async () => {
    const files = new FlowFiles({ events: { from: ["$events/+"] }, all: { from: ["#", "$events/own"] } });
    await using running = await starter(files)();
    const watcher = await RawClient.connected(running, 5, { clientId: "watcher" });
    assert.deepEqual((await watcher.subscribe("$akasa-events/#")).reasonCodes, [0x87]);
    assert.deepEqual((await watcher.subscribe("$share/g/$akasa-events/+")).reasonCodes, [0x87]);
    await using ada = await MqttJs.connected(running, 5, { clientId: "ada" });
    await ada.client.subscribeAsync("$events/#");
    await using bob = await MqttJs.connected(running, 5, { clientId: "bob" });
    await assert.rejects(bob.client.publishAsync("$akasa-events/client_connected", "{}", { qos: 1 }), /authorized/);
    const topics = ["$events/client_connected", "$events/own"];
    for (const topic of topics) await bob.client.publishAsync(topic, "from bob", { qos: 1 });
    await bob.client.endAsync();
    assert.deepEqual(
      (await ada.receive(2)).map(({ topic, text }) => [topic, text]),
      topics.map((topic) => [topic, "from bob"]),
    );
    assert.deepEqual(
      (await files.lines("all", 1)).map(({ topic }) => topic),
      ["$events/own"],
    );
    const ofBob = (await files.events("events", 5)).filter(({ clientId }) => clientId === "bob");
    assert.deepEqual(
      ofBob.map(({ event }) => event),
      ["client_connected", "client_disconnected"],
    );
  });

  it("are dropped and reported as a loss while the queue is full, and clients still connect", async () => {
    const files = new FlowFiles({ log: { from: connectionEvents, paused: true, queue: { messages: 3 } } });
    await using running = await starter(files)();
    await reconnect(5, (options) => MqttJs.connected(running, 5, options));
    await flowStatus(running, { queuedMessages: 3, dropped: 7 });
    const { items } = await running.broker.call("losses", {});
    assert.partialDeepStrictEqual(items, [{ problem: "messagesDropped", cause: "queue_full", count: 7 }]);
  });
});

scenario(
  "a flow in a cluster gets user names and ordered client events from every node",
  async () => {
    const files = new FlowFiles({ events: { from: connectionEvents }, messages: { from: ["t"] } });
    // The last node has no flows directory.
    const at: ClusterSite["at"] = (node, argv) => {
      const flows = node === 2 ? [] : [`AKASA_FLOWS_DIR=${files.folder}`];
      return node === null ? argv : ["env", `AKASA_HOOKS=${files.hookModule}`, ...flows, ...argv];
    };
    await using nodes = await TestCluster.start({ ...(await oneMachine(3)), at }, 10);
    await nodes.inTime(async () => {
      await eventually(async () => assert.deepEqual(await nodes.sessionsOf(), [[0], [1], [2]]));
      const expected = await reconnect(12, async (options, round) => {
        const one = await nodes.client(round % 3, options);
        await one.client.publishAsync("t", String(round), { qos: 1 });
        return one;
      });
      const events = await files.lines("events", expected.length);
      assert.deepEqual(
        events.map(({ user, topic }) => `${user} ${topic}`),
        expected,
      );
      for (const { user, text } of await files.lines("messages", 12)) assert.equal(user, text);
      await using _ = await nodes.client(2, { clientId: "staying" });
      await nodes.node(2).process.stop();
      const last = (await files.events("events", expected.length + 2)).at(-1);
      assert.partialDeepStrictEqual(last, { clientId: "staying", reason: "server_shutdown" });
    });
  },
  { within: 180_000 },
);
