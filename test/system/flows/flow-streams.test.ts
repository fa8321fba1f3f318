import assert from "node:assert/strict";
import { mkdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import type { ApiSchemas } from "../../../src/admin/http/mod.ts";
import { Semaphore } from "../../../src/foundation/base/mod.ts";
import { akasaMain } from "../../kit/akasa-main.ts";
import { freePorts, type RealClient, run, shardsUnderTest, temporaryFolder } from "../../kit/mod.ts";
import { numbers } from "../../kit/streams-under-test.ts";
import { type TenantFiles, tenantFiles } from "../../kit/tenants-under-test.ts";
import { eventually } from "../cluster/cluster-processes.ts";
import { FlowSink } from "./flow-sink.ts";
import { MqttJs } from "../kit/mqttjs-client.ts";

const folder = temporaryFolder("flow-streams");
const sink = await FlowSink.start();
let files: TenantFiles;
let broker: RealClient;
let [mqttPort, httpPort] = [0, 0];

async function start(): Promise<void> {
  [mqttPort = 0, httpPort = 0] = await freePorts(2);
  const listeners = {
    mqtt: { addr: `127.0.0.1:${mqttPort}` },
    http: { addr: `127.0.0.1:${httpPort}`, keys_file: files.http.keys_file },
  };
  const settings = { listeners, auth: files.auth, data_dir: join(folder, "data"), flows_dir: join(folder, "flows") };
  const file = join(folder, "akasa.yaml");
  writeFileSync(file, JSON.stringify({ ...settings, shards: shardsUnderTest() }));
  // The test runner turns the store off through the environment.
  delete process.env["AKASA_DURABILITY"];
  broker = run(process.execPath, [akasaMain, "start", "--config", file], { within: 300_000 });
  await broker.line(/listening/);
  await eventually(() => api("GET /flows"));
}

async function api<Result>(line: string, body?: object, key = files.keys.all): Promise<Result> {
  const [method = "", path = ""] = line.split(" ");
  const headers = { authorization: `Bearer ${key}`, ...(body && { "content-type": "application/json" }) };
  const request = { method, headers, ...(body && { body: JSON.stringify(body) }) };
  const response = await fetch(`http://127.0.0.1:${httpPort}/api/v1${path}`, request);
  const text = await response.text();
  assert.ok(response.ok, text);
  return JSON.parse(text || "null") as Result;
}

/** The broker refuses a change that waits for ten seconds behind other changes, as it may on a busy machine. */
const creations = new Semaphore(1);

/** Creates the stream `name` for the topics below `name/`. */
function createStream(name: string, settings: object = {}): Promise<unknown> {
  return creations.run(() => api(`PUT /streams/${name}`, { filter: `${name}/#`, ...settings }));
}

function writeFlow(name: string, from: string, keys: object = {}): void {
  const draft = join(folder, `${name}.draft`);
  writeFileSync(draft, JSON.stringify({ from: [from], to: sink.targetOf(name), ...keys }));
  renameSync(draft, join(folder, "flows", `${name}.yaml`));
}

/** Waits until the flow's status has these values. */
function hasStatus(name: string, expected: Partial<ApiSchemas["Flow"]>): Promise<ApiSchemas["Flow"]> {
  return eventually(async () => {
    const { items } = await api<{ items: ApiSchemas["Flow"][] }>("GET /flows");
    const flow = items.find((one) => one.name === name) ?? assert.fail(`no flow is named ${name}`);
    assert.partialDeepStrictEqual(flow, expected);
    return flow;
  });
}

/** Waits until the stream's readers have exactly these filters. */
function hasReaders(stream: string, ...filters: readonly string[]): Promise<void> {
  return eventually(async () => {
    const { items } = await api<{ items: { filter: string }[] }>(`GET /streams/${stream}/readers`);
    assert.equal(String(items.map(({ filter }) => filter)), String(filters));
  });
}

function connect(tenant?: string): Promise<MqttJs> {
  const login = tenant === undefined ? {} : { username: tenant, password: "secret" };
  return MqttJs.connected({ host: "127.0.0.1", port: mqttPort }, 5, login);
}

async function publish(topic: string, payloads: readonly string[], tenant?: string): Promise<void> {
  await using publisher = await connect(tenant);
  for (let at = 0; at < payloads.length; at += 50) {
    const some = payloads.slice(at, at + 50);
    await Promise.all(some.map((payload) => publisher.client.publishAsync(topic, payload, { qos: 1 })));
  }
}

before(async () => {
  files = await tenantFiles();
  mkdirSync(join(folder, "flows/connections"), { recursive: true });
  writeFileSync(join(folder, "flows/connections/sink.yaml"), sink.connection);
  await start();
});

after(async () => {
  await broker.stop("SIGKILL");
  await sink[Symbol.asyncDispose]();
});

// The tests share one broker, and each has its own stream and flow.
describe("a flow that reads from a stream", { concurrency: true }, () => {
  it("gets the history and then live messages, in order and exactly once", async () => {
    await createStream("all");
    await publish("all/a", numbers(0, 2000));
    writeFlow("all", "$stream/all@earliest", { batch: { messages: 50 } });
    await hasReaders("all", "$stream/all@earliest");
    await publish("all/a", numbers(2000, 3000));
    await hasStatus("all", { written: 3000, streamLag: 0, queuedMessages: 0, error: "" });
    assert.deepEqual(sink.payloadsOf("all"), numbers(0, 3000));
  });

  it("starts at its position, and gets the matching messages with their topics and timestamps", async () => {
    await createStream("some");
    await publish("some/a", numbers(0, 5));
    await publish("some/b", ["other"]);
    writeFlow("some", "$stream/some@last:2/+/a");
    await sink.receives("some", ["3", "4"]);
    const { items } = await api<{ items: { topic: string; time: string }[] }>("GET /streams/some/messages");
    assert.deepEqual(
      sink.rowsOf("some").map(({ topic, at }) => [topic, Date.parse(at)]),
      items.slice(3, 5).map(({ topic, time }) => [topic, Date.parse(time)]),
    );
  });

  it("gets only new messages if it has no position", async () => {
    await createStream("live");
    await publish("live/a", ["old"]);
    writeFlow("live", "$stream/live");
    await hasReaders("live", "$stream/live");
    await publish("live/a", ["new"]);
    await sink.receives("live", ["new"]);
  });

  it("continues after an edit, and starts again only for another position", async () => {
    await createStream("edit");
    await publish("edit/a", ["0"]);
    writeFlow("edit", "$stream/edit@earliest");
    await sink.receives("edit", ["0"]);
    writeFlow("edit", "$stream/edit@earliest", { paused: true });
    await hasStatus("edit", { state: "paused" });
    await publish("edit/a", ["1"]);
    writeFlow("edit", "$stream/edit@earliest/edit/+");
    await sink.receives("edit", ["0", "1"]);
    writeFlow("edit", "$stream/edit@typo");
    await broker.line(/edit@typo.*invalid stream position/);
    await publish("edit/a", ["2"]);
    writeFlow("edit", "$stream/edit");
    await sink.receives("edit", ["0", "1", "2"]);
    await hasReaders("edit", "$stream/edit");
    writeFlow("edit", "$stream/edit@offset:1");
    await sink.receives("edit", ["0", "1", "2", "1", "2"]);
  });

  for (const [name, keys] of Object.entries({
    dropping: { queue: { messages: 40, when_full: "drop_newest" } },
    refusing: { queue: { messages: 40 } },
    batched: { batch: { messages: 10 } },
  })) {
    it(`leaves messages in the stream while the sink fails, and loses none (${name})`, async () => {
      await createStream(name);
      sink.statuses.set(name, 503);
      writeFlow(name, `$stream/${name}@earliest`, keys);
      await hasReaders(name, `$stream/${name}@earliest`);
      await publish(`${name}/a`, numbers(0, 300));
      await hasStatus(name, { state: "retrying" });
      await eventually(async () => {
        const { queuedMessages, streamLag = 0 } = await hasStatus(name, {});
        assert.ok(queuedMessages <= 40 && queuedMessages + streamLag === 300, `${queuedMessages} + ${streamLag}`);
      });
      sink.statuses.delete(name);
      await api(`POST /flows/${name}/resume`);
      await hasStatus(name, { written: 300, dropped: 0 });
      assert.deepEqual(sink.payloadsOf(name), numbers(0, 300));
    });
  }

  it("counts and logs the messages that retention has deleted unread", async () => {
    await createStream("short", { maxMessages: 10 });
    writeFlow("short", "$stream/short", { paused: true });
    await hasReaders("short", "$stream/short");
    await publish("short/a", numbers(0, 100));
    await api("POST /flows/short/resume");
    await sink.receives("short", numbers(90, 100));
    await hasStatus("short", { dropped: 90 });
    await broker.line(/^(?=.*fell behind the retention limits).*\$flow\/short/);
  });

  it("reads each tenant's stream, and keeps each message in its tenant", async () => {
    await api("PUT /streams/own", { filter: "own/#" }, files.keys.acme);
    await createStream("own");
    for (const tenant of ["zeta", "acme", undefined]) await publish("own/a", [tenant ?? "none"], tenant);
    await using acme = await connect("acme");
    await using zeta = await connect("zeta");
    await using plain = await connect();
    for (const { client } of [acme, zeta, plain]) await client.subscribeAsync("copy", { qos: 1 });
    writeFlow("own", "$stream/own@earliest", { to: { topic: "'copy'" } });
    await hasStatus("own", { written: 2, streamLag: 0 });
    assert.deepEqual([(await acme.next()).text, (await plain.next()).text], ["acme", "none"]);
    await publish("copy", ["end"], "zeta");
    assert.equal((await zeta.next()).text, "end");
    assert.deepEqual([acme.left, plain.left], [[], []]);
    rmSync(join(folder, "flows/own.yaml"));
    await eventually(async () => {
      assert.partialDeepStrictEqual(await api("GET /streams/own", undefined, files.keys.acme), { readers: 0 });
    });
  });

  it("reports an invalid position, an offset beyond the end and a queue", async () => {
    await createStream("bad");
    await api("PUT /queues/jobs", { filter: "jobs" });
    const errors = {
      "$stream/bad@first":
        "invalid stream position: expected earliest, latest, last-per-topic, offset:N, last:N or since:TIME",
      "$stream/bad@offset:7": "the offset is beyond the end of the stream; waiting for it",
      "$queue/jobs": "a flow cannot read from a queue; use a stream",
      "$queue/absent": "a flow cannot read from a queue; use a stream",
    };
    const check = ([from, error]: readonly [string, string], index: number): Promise<unknown> => {
      writeFlow(`bad${index}`, from);
      return hasStatus(`bad${index}`, { error: `from: ${from}: ${error}` });
    };
    await Promise.all(Object.entries(errors).map(check));
    assert.match(await (await fetch(`http://127.0.0.1:${httpPort}/health`)).text(), /bad0: cannot read from a stream/);
  });

  it("reports a missing stream, and reads the stream once it is created or replaced", async () => {
    writeFlow("late", "$stream/late");
    const missing = { error: "from: $stream/late: there is no stream named late" };
    for (const count of [1, 2]) {
      await hasStatus("late", missing);
      await createStream("late");
      await publish("late/a", [`${count - 1}`]);
      await sink.receives("late", numbers(0, count));
      await hasStatus("late", { error: "" });
      await api("DELETE /streams/late?confirm=true");
    }
  });

  for (const kind of ["stream", "queue"]) {
    it(`treats $${kind}/NAME as an ordinary filter if no ${kind} has the name`, async () => {
      writeFlow(kind, `$${kind}/plain/#`);
      await broker.line(new RegExp(`from: .${kind}/plain/#`));
      // Another shard learns of the subscription slightly later.
      await eventually(async () => {
        await publish(`$${kind}/plain/a`, ["ordinary"]);
        assert.equal(sink.payloadsOf(kind)[0], "ordinary");
      });
      await hasStatus(kind, { error: "" });
    });
  }

  it("is previewed on the live messages that its filter selects", async () => {
    await createStream("draft");
    const values = { from: ["$stream/draft@earliest/draft/a"], to: sink.targetOf("draft") };
    await eventually(async () => {
      await publish("draft/a", ["0"]);
      const preview = await api<ApiSchemas["FlowPreview"]>("POST /flows/try", { name: "draft", values, wait: false });
      assert.match(JSON.stringify(preview.results), /assuming that the stream draft has this message/);
    });
  });

  it("loses its position when it is deleted without a backlog", async () => {
    await createStream("gone");
    await publish("gone/a", ["0"]);
    writeFlow("gone", "$stream/gone@earliest");
    await hasStatus("gone", { written: 1 });
    rmSync(join(folder, "flows/gone.yaml"));
    await broker.line(/flow removed; its queue was empty.*flow\W+gone/);
    writeFlow("gone", "$stream/gone@earliest");
    await sink.receives("gone", ["0", "0"]);
  });

  it("leaves its position with its backlog, and the target of a move writes each message once", async () => {
    await createStream("left");
    writeFlow("left", "$stream/left");
    await hasReaders("left", "$stream/left");
    await publish("left/a", numbers(0, 3));
    await sink.receives("left", numbers(0, 3));
    await api("POST /flows/left/pause");
    await publish("left/a", numbers(3, 6));
    await assert.rejects(api("DELETE /streams/left"), /which the flow left reads/);
    await api("DELETE /flows/left/definition");
    await hasStatus("left", { state: "orphaned", streamLag: 3, orphanedMessages: 3 });
    const values = { from: ["other"], to: sink.targetOf("unrelated") };
    await assert.rejects(api("POST /flows", { name: "left", values }), /needs-confirmation/);
    await api("POST /flows", { name: "unrelated", values });
    await assert.rejects(api("POST /flows/left/move", { to: "unrelated" }), /unread messages in the stream left/);
    await api("POST /flows", { name: "heir", values: { from: ["$stream/left"], to: sink.targetOf("heir") } });
    await publish("left/a", numbers(6, 8));
    await sink.receives("heir", numbers(6, 8));
    await hasStatus("left", { orphanedMessages: 5 });
    assert.partialDeepStrictEqual(await api("POST /flows/left/move", { to: "heir" }), { messages: 5 });
    await publish("left/a", ["8"]);
    await sink.receives("heir", ["6", "7", "3", "4", "5", "8"]);
  });

  for (const [name, from] of Object.entries({ renamed: "$stream/renamed@earliest", simple: "simple/a" })) {
    it(`writes each message of ${from} once while it is renamed, and stays paused through an edit`, async () => {
      await createStream(name);
      writeFlow(name, from);
      await hasStatus(name, { state: "running" });
      await publish(`${name}/a`, numbers(0, 10));
      await sink.receives(name, numbers(0, 10));
      await api(`POST /flows/${name}/rename`, { to: `${name}1` });
      const renaming = api(`POST /flows/${name}1/rename`, { to: `${name}2` });
      for (const payload of numbers(10, 70)) await publish(`${name}/a`, [payload]);
      await renaming;
      await sink.receives(name, numbers(0, 70));
      await api(`POST /flows/${name}2/pause`);
      await publish(`${name}/a`, ["70"]);
      await api(`PUT /flows/${name}2/definition`, { values: { from: [from], to: sink.targetOf(`${name}-edited`) } });
      await api(`POST /flows/${name}2/rename`, { to: `${name}3` });
      await hasStatus(`${name}3`, { state: "paused", written: 0 });
      await api(`POST /flows/${name}3/resume`);
      await sink.receives(`${name}-edited`, ["70"]);
    });
  }

  it("keeps its position when an orphaned queue is moved to it", async () => {
    await createStream("target");
    await publish("target/a", ["0"]);
    writeFlow("target", "$stream/target@earliest");
    writeFlow("orphan", "orphan", { paused: true });
    await hasStatus("target", { written: 1 });
    await hasStatus("orphan", { state: "paused" });
    await publish("orphan", ["1"]);
    await hasStatus("orphan", { queuedMessages: 1 });
    rmSync(join(folder, "flows/orphan.yaml"));
    await hasStatus("orphan", { state: "orphaned" });
    await api("POST /flows/orphan/move", { to: "target" });
    await sink.receives("target", ["0", "1"]);
    await publish("target/a", ["2"]);
    await sink.receives("target", numbers(0, 3));
  });
});

describe("a flow that reads from a stream, after the broker has stopped", () => {
  it("continues after a crash during a backfill, and repeats unconfirmed messages with their ids", async () => {
    await createStream("crash");
    await publish("crash/a", numbers(0, 1500));
    const stalled = sink.stallAfter("crash", 500);
    writeFlow("crash", "$stream/crash@earliest", { batch: { messages: 50 } });
    await stalled;
    await broker.stop("SIGKILL");
    await start();
    await publish("crash/a", numbers(1500, 1600));
    await eventually(() => assert.deepEqual(sink.distinctOf("crash"), numbers(0, 1600)));
    assert.ok(sink.rowsOf("crash").length > 1600);
  });

  it("continues after a restart without duplicates, and stays paused", async () => {
    await createStream("restart");
    writeFlow("restart", "$stream/restart");
    writeFlow("deleted", "$stream/restart/#", { paused: true });
    for (const name of ["restart", "deleted"])
      await broker.line(new RegExp(`flow reads from a stream.*flow\\W+${name}`));
    await publish("restart/a", ["0"]);
    await hasStatus("restart", { written: 1 });
    await api("POST /flows/restart/pause");
    await publish("restart/a", ["1"]);
    await broker.stop();
    rmSync(join(folder, "flows/deleted.yaml"));
    await start();
    await hasStatus("restart", { state: "paused" });
    await api("POST /flows/restart/resume");
    await publish("restart/a", ["2"]);
    await sink.receives("restart", numbers(0, 3));
    await hasStatus("deleted", { state: "orphaned", streamLag: 3 });
    await api("DELETE /flows/deleted");
    await hasReaders("restart", "$stream/restart");
  });
});
