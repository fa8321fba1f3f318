import assert from "node:assert/strict";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { gzipSync } from "node:zlib";
import { type ConfigOverrides, shardsUnderTest, temporaryFolder } from "../../kit/mod.ts";
import { sequencedPayload, sparkplugPayload } from "../../kit/sparkplug.ts";
import { eventually } from "../cluster/cluster-processes.ts";
import { MqttJs } from "../kit/mqttjs-client.ts";
import { type RunningBroker, startRunningBroker } from "../kit/running-broker.ts";

/** A durable broker with the flow `f`, which writes to a file. */
class Setup implements AsyncDisposable {
  readonly folder = temporaryFolder("decoding");
  readonly #data = temporaryFolder("decoding-data");
  readonly #overrides: ConfigOverrides;
  #running: RunningBroker | null = null;

  constructor(flow: object | null, overrides: ConfigOverrides = {}) {
    this.#overrides = overrides;
    mkdirSync(join(this.folder, "connections"));
    writeFileSync(join(this.folder, "connections/out.yaml"), JSON.stringify({ file: { directory: this.folder } }));
    if (flow !== null) this.writeFlow(flow);
  }

  get running(): RunningBroker {
    return this.#running ?? assert.fail("not started");
  }

  writeFlow(flow: object): void {
    writeFileSync(join(this.folder, "f.yaml"), JSON.stringify(flow));
  }

  async restart(): Promise<void> {
    await this.#running?.[Symbol.asyncDispose]();
    const storage = { data_dir: this.#data, durability: "local", shards: shardsUnderTest() } as const;
    this.#running = await startRunningBroker({ flows_dir: this.folder, ...storage, ...this.#overrides });
  }

  /** Publishes in order. The last message has QoS 1, so the broker has received all of them. */
  async publish(...messages: readonly Sent[]): Promise<void> {
    await using device = await MqttJs.connected(this.running, 5);
    for (const [topic, payload, qos = 1] of messages) await device.client.publishAsync(topic, payload, { qos });
    await device.client.publishAsync("fence", "", { qos: 1 });
  }

  /** Waits until the flow has handled this many messages since it started, and returns all lines of its file. */
  async lines(handled: number): Promise<string[]> {
    await this.until(({ written, dead, filtered }) => written + dead + filtered >= handled);
    return readFileSync(join(this.folder, "f.ndjson"), "utf8").trim().split("\n");
  }

  async until(isMet: (flow: FlowCounts) => boolean): Promise<void> {
    await eventually(async () => assert.ok((await this.running.broker.call("flows", null)).some(isMet)));
  }

  async reasons(): Promise<string[]> {
    const letters = await this.running.broker.call("deadLetters", { flow: "f", count: 10 });
    return (letters ?? []).map(({ reason }) => reason);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#running?.[Symbol.asyncDispose]();
  }
}

type Sent = readonly [topic: string, payload: Buffer | string, qos?: 0 | 1];
type FlowCounts = Readonly<Record<"written" | "dead" | "filtered" | "queuedMessages", number>> & {
  readonly state: string;
};

const birth = (name: string, node = "n"): Sent => {
  return [`spBv1.0/g/NBIRTH/${node}`, sparkplugPayload({ name, alias: 1, type: 3, int: 0 }), 0];
};
const data = (int: number, node = "n"): Sent => [`spBv1.0/g/NDATA/${node}`, sparkplugPayload({ alias: 1, int }), 0];

/** Its `where` step comes first on purpose: births count even if they are filtered out. */
const sparkplugFlow = {
  from: ["spBv1.0/#"],
  steps: [{ where: 'levels[2] == "NDATA"' }, { decode: "sparkplug" }],
  to: { connection: "out", line: "payload.values" },
};

describe("a flow with decode", () => {
  it("publishes exact JSON, and keeps an undecodable message as a dead letter", async () => {
    const flow = { from: ["in"], steps: [{ decode: ["base64", "gzip", "cbor"] }], to: { topic: "'out'" } };
    await using setup = new Setup(flow);
    await setup.restart();
    await using subscriber = await MqttJs.connected(setup.running, 5);
    await subscriber.client.subscribeAsync("out", { qos: 1 });
    const cbor = Buffer.from("a2616e1bffffffffffffffff616242ff00", "hex");
    await setup.publish(["in", "AAAA"], ["in", gzipSync(cbor).toString("base64")]);
    assert.equal((await subscriber.next()).text, '{"n":18446744073709551615,"b":"/wA="}');
    await setup.until(({ dead }) => dead === 1);
    assert.match((await setup.reasons()).join(), /^cannot decode gzip: malformed data/);
  });

  it("keeps messages queued until its .proto file exists", async () => {
    const steps = [{ decode: { protobuf: "./a.proto" } }];
    await using setup = new Setup({ from: ["in"], steps, to: { connection: "out", line: "payload" } });
    await setup.restart();
    await setup.publish(["in", Buffer.from([8, 7])]);
    await setup.until(({ state }) => state !== "running");
    writeFileSync(join(setup.folder, "a.proto"), 'syntax = "proto3"; message A { int32 count = 1; }');
    assert.deepEqual(await setup.lines(1), ['{"count":7}']);
  });
});

it("the default document has a payload that is not UTF-8 as payloadBase64", async () => {
  await using setup = new Setup({ from: ["in"], to: { connection: "out" } });
  await setup.restart();
  await setup.publish(["in", Buffer.from([0xff, 0])], ["in", "/wA="]);
  const tails = (await setup.lines(2)).map((line) => line.replace(/^\{"id":.*Z",/, ""));
  assert.deepEqual(tails, ['"payloadBase64":"/wA="}', '"payload":"/wA="}']);
});

describe("Sparkplug aliases in a flow", () => {
  it("survive restarts and file changes, and follow a rebirth in the backlog", async () => {
    await using setup = new Setup(sparkplugFlow);
    await setup.restart();
    await setup.publish(birth("old"), data(-1));
    await setup.lines(2);
    setup.writeFlow({ ...sparkplugFlow, paused: true });
    await setup.until(({ state }) => state === "paused");
    await setup.publish(data(-2), birth("new"), data(-3));
    await setup.until(({ queuedMessages }) => queuedMessages === 3);
    await setup.restart();
    // An added filter queues one marker, which counts as filtered.
    setup.writeFlow({ ...sparkplugFlow, from: ["spBv1.0/#", "site/spBv1.0/#"] });
    await setup.lines(4);
    await setup.restart();
    await setup.publish(data(-4), data(-5, "unborn"));
    assert.deepEqual(await setup.lines(2), ['{"old":-1}', '{"old":-2}', '{"new":-3}', '{"new":-4}']);
    assert.match((await setup.reasons()).join(), /cannot decode sparkplug: unknown alias/);
  });

  it("survive the compaction of the stored births", async () => {
    await using setup = new Setup({ ...sparkplugFlow, batch: { messages: 1 } });
    await setup.restart();
    await setup.publish(birth("first", "m"), ...Array.from({ length: 100 }, (_, index) => birth(`name${index}`)));
    await setup.until(({ filtered }) => filtered === 101);
    await setup.restart();
    await setup.publish(data(1, "m"), data(2));
    assert.deepEqual(await setup.lines(2), ['{"first":1}', '{"name99":2}']);
  });

  it("resolve a retried dead letter with the birth that preceded it", async () => {
    await using setup = new Setup({ ...sparkplugFlow, to: { connection: "out", line: "payload.values.new" } });
    await setup.restart();
    await setup.publish(birth("old"), data(1), birth("new"), data(2));
    await setup.lines(4);
    setup.writeFlow(sparkplugFlow);
    await setup.restart();
    await setup.running.broker.call("removeDeadLetters", { flow: "f", count: 10, retry: true });
    assert.deepEqual(await setup.lines(1), ["2", '{"old":1}']);
  });

  it("follow a birth that arrives while the queue is full", async () => {
    const flow = { ...sparkplugFlow, queue: { messages: 2 } };
    await using setup = new Setup({ ...flow, paused: true });
    await setup.restart();
    await setup.publish(birth("old"), data(1), birth("new"));
    await setup.until(({ queuedMessages }) => queuedMessages === 3);
    setup.writeFlow(flow);
    await setup.restart();
    await setup.lines(3);
    await setup.restart();
    await setup.publish(data(2));
    assert.deepEqual(await setup.lines(1), ['{"old":1}', '{"new":2}']);
  });

  for (const [what, interim] of [
    ["was deleted", null],
    ["did not decode", { from: ["spBv1.0/#"], steps: [{ where: false }], to: { connection: "out" } }],
  ] as const) {
    it(`are forgotten if the flow ${what} in between`, async () => {
      await using setup = new Setup(sparkplugFlow);
      await setup.restart();
      await setup.publish(birth("old"), data(1));
      await setup.lines(2);
      if (interim === null) rmSync(join(setup.folder, "f.yaml"));
      else setup.writeFlow(interim);
      await setup.restart();
      await setup.publish(birth("missed"));
      if (interim !== null) await setup.until(({ filtered }) => filtered === 1);
      setup.writeFlow(sparkplugFlow);
      await setup.restart();
      await setup.publish(data(2));
      await setup.until(({ written, dead }) => written + dead === 1);
      assert.deepEqual(await setup.lines(1), ['{"old":1}']);
    });
  }
});

it("a rule converts Sparkplug to JSON, and refuses an unknown alias", async () => {
  const options = { filter: "spBv1.0/#", decode: "sparkplug", select: "payload.values" };
  await using setup = new Setup(null, { hooks: [{ module: "akasa:rule", options }] });
  await setup.restart();
  await using subscriber = await MqttJs.connected(setup.running, 5);
  await subscriber.client.subscribeAsync("spBv1.0/#", { qos: 1 });
  await setup.publish(birth("volts"), data(-1));
  const texts = (await subscriber.receive(2)).map(({ text }) => text);
  assert.deepEqual(texts, ['{"volts":0}', '{"volts":-1}']);
  await assert.rejects(setup.publish(["spBv1.0/g/NDATA/unborn", data(1)[1], 1]), { code: 0x83 });
});

it("a rule refuses aliases if a publisher has reconnected with a gap in seq", async () => {
  const options = { filter: "spBv1.0/#", decode: "sparkplug" };
  await using setup = new Setup(null, { hooks: [{ module: "akasa:rule", options }] });
  await setup.restart();
  const reading = (seq: number): Sent => ["spBv1.0/g/NDATA/n", sequencedPayload(seq, [{ alias: 1, int: seq }])];
  await setup.publish(birth("volts"), reading(1), reading(5));
  await assert.rejects(setup.publish(reading(1)), { code: 0x83 });
  await setup.publish(birth("amperes"), reading(1));
});

it("a rule refuses a Sparkplug message with a metric that it cannot check", async () => {
  const refuseUnless =
    "payload.metrics.all(m, m.value < 500) && time(payload.timestamp, {'unit': 'ms', 'plausible': true}) != null";
  const options = { filter: "spBv1.0/#", decode: "sparkplug", refuse_unless: refuseUnless };
  await using setup = new Setup(null, { hooks: [{ module: "akasa:rule", options }] });
  await setup.restart();
  const mixed: Sent = ["spBv1.0/g/NDATA/n", sparkplugPayload({ alias: 1, int: 1 }, { alias: 2, int: 900 })];
  await setup.publish(["spBv1.0/g/NBIRTH/n", birth("volts")[1]]);
  await assert.rejects(setup.publish(birth("volts"), mixed), { code: 0x83 });
});

describe("the sparkplug hook", () => {
  const hooks = ["akasa:delayed-publish", "akasa:sparkplug"];
  const certificate = "$sparkplug/certificates/spBv1.0/g/NBIRTH/n";

  it("retains the latest births as certificates, also across a restart", async () => {
    await using setup = new Setup(null, { hooks });
    await setup.restart();
    const device: Sent = ["spBv1.0/g/DBIRTH/n/d", birth("device")[1], 0];
    {
      await using live = await MqttJs.connected(setup.running, 5);
      await live.client.subscribeAsync("$sparkplug/#", { qos: 1 });
      await setup.publish(birth("old"), birth("new"), data(1), device);
      await live.receive(3);
    }
    await setup.restart();
    await using late = await MqttJs.connected(setup.running, 5);
    await late.client.subscribeAsync("$sparkplug/certificates/#", { qos: 1 });
    const received = (await late.receive(2)).map(({ topic, payload, packet }) => [topic, [payload, packet.retain]]);
    assert.deepEqual(Object.fromEntries(received), {
      [certificate]: [birth("new")[1], true],
      [`$sparkplug/certificates/${device[0]}`]: [device[1], true],
    });
  });

  it("refuses certificates from clients, also as delayed messages and wills", async () => {
    await using setup = new Setup(null, { hooks });
    await setup.restart();
    await assert.rejects(setup.publish([certificate, "x"]), { code: 0x87 });
    await assert.rejects(setup.publish([`$delayed/1/${certificate}`, "x"]), { code: 0x87 });
    const will = { topic: certificate, payload: Buffer.from("x"), retain: true };
    await assert.rejects(MqttJs.connected(setup.running, 5, { will }), { code: 0x87 });
  });
});
