import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { it, type TestContext } from "node:test";
import { promisify } from "node:util";
import { connectAsync } from "mqtt";

import { systemClock } from "../../../src/foundation/base/mod.ts";
import { textModule } from "../../fixtures/rules/text-module.ts";
import { akasaMain } from "../../kit/akasa-main.ts";
import { startTestApi } from "../../kit/api-under-test.ts";
import { RawClient, temporaryFolder } from "../../kit/mod.ts";
import { pollInterval } from "../../kit/poll-interval.ts";

/** Moves each message to the topic in its data file, which must have one byte. */
const router = textModule({
  more: `(func (export "akasa_1_load") (param $at i32) (param $bytes i32)
    (if (i32.ne (local.get $bytes) (i32.const 1)) (then (unreachable)))
    (i32.store8 (i32.const 8300) (i32.load8_u (local.get $at))))`,
  run: `(i32.store (i32.const 8192) (i32.const 1)) (i32.store (i32.const 8200) (i32.const 1))
    (i32.store (i32.const 8204) (i32.const 8300)) (i32.store (i32.const 8208) (i32.const 1))
    (i64.or (i64.shl (i64.const 8192) (i64.const 32)) (i64.const 44))`,
});

/** A broker with an empty `rules_dir`, and `akasa rules` in a folder with these files. */
async function start(files: Readonly<Record<string, string | Uint8Array>>) {
  const [cwd, rules_dir] = [temporaryFolder("rule-project"), temporaryFolder("rule-modules")];
  for (const [name, content] of Object.entries(files)) writeFileSync(join(cwd, name), content);
  const api = await startTestApi({ rules_dir, sys_interval_seconds: 0 });
  const env = { ...process.env, AKASA_API_KEY: api.keys.admin };
  const rules = (line: string): Promise<unknown> =>
    promisify(execFile)(process.execPath, [akasaMain, "rules", ...line.split(" "), "--url", api.admin.url], {
      cwd,
      env,
    });
  const connect = (): Promise<RawClient> => RawClient.connected(api.admin, 5);
  return { api, rules, rules_dir, connect, [Symbol.asyncDispose]: () => api[Symbol.asyncDispose]() };
}

it("a module is added, replaced, rolled back and removed on a running broker", async () => {
  await using broker = await start({ "drop.wasm": textModule({ run: "i64.const 0" }), "pass.wasm": textModule({}) });
  const client = await broker.connect();
  /** A message that passes has no subscribers. Other shards apply a change within a second. */
  const until = async (topic: string, result: "passed" | "dropped"): Promise<void> => {
    while ((await client.publishAcked(topic, "1")).reasonCode !== (result === "passed" ? 0x10 : 0))
      await pollInterval();
  };
  await broker.rules("create guard drop.wasm --filter in");
  await assert.rejects(broker.rules("create guard pass.wasm"), /already uses guard\.wasm/);
  await until("in", "dropped");
  await until("bystander", "passed");
  await broker.rules("upload guard pass.wasm");
  await until("in", "passed");
  await broker.rules("rollback guard");
  await until("in", "dropped");
  await broker.rules("remove guard");
  await until("in", "passed");
  assert.deepEqual(readdirSync(broker.rules_dir), []);
});

it("a rule is updated from a file that names its unchanged module", async () => {
  const [one, two] = ["filter: a\nwasm: drop.wasm\n", "filter: b\nwasm: drop.wasm\n"];
  await using broker = await start({ "drop.wasm": textModule({ run: "i64.const 0" }), one, two });
  await broker.rules("create guard one");
  await broker.rules("update guard two");
  assert.match(readFileSync(join(broker.rules_dir, "guard.yaml"), "utf8"), /^filter: b$/m);
});

it("replacing the data of a module in a thread loses and reorders nothing", async () => {
  const definition = "\uFEFFfilter: in\r\nwasm: ./router.wasm\r\ndata: a\r\nthread: true\r\n";
  await using broker = await start({ "rule.yaml": definition, "router.wasm": router, a: "a", b: "b", bad: "bad" });
  await broker.rules("create route rule.yaml");
  const [subscriber, ...publishers] = await Promise.all([broker.connect(), broker.connect(), broker.connect()]);
  await subscriber.subscribe("+");
  const uploads = assert
    .rejects(broker.rules("upload route bad --data"), /cannot load its data file/)
    .then(() => broker.rules("upload route b --data"));
  const numbers = Array.from({ length: 50 }, (_, index) => index);
  const topics = new Set<string>();
  while (!topics.has("b")) {
    for (const number of numbers)
      for (const [index, client] of publishers.entries()) client.publish("in", `${index}${number}`);
    const received: number[][] = [[], []];
    for (let count = 0; count < 2 * numbers.length; count++) {
      const { topic, payload } = await subscriber.receive();
      topics.add(topic);
      received[Number(String(payload)[0])]?.push(Number(String(payload).slice(1)));
    }
    assert.deepEqual(received, [numbers, numbers]);
  }
  await uploads;
  assert.deepEqual([...topics], ["a", "b"]);
});

it("a module in a thread handles the last messages of a client that disconnects immediately", async () => {
  await using broker = await start({ "pass.wasm": textModule({}) });
  await broker.rules("create pass pass.wasm --thread");
  const subscriber = await broker.connect();
  await subscriber.subscribe("in");
  const payloads = Array.from({ length: 100 }, (_, index) => String(index));
  const client = await connectAsync(`mqtt://${broker.api.admin.host}:${broker.api.admin.port}`);
  for (const payload of payloads) client.publish("in", payload);
  await client.endAsync();
  for (const payload of payloads) assert.equal(String((await subscriber.receive()).payload), payload);
});

const endless = textModule({ memory: "2", run: "(loop $again (br $again)) (unreachable)" });

/** A module in this thread reads the clock after each slice of fuel. From now on, a slice takes this much time. */
function timeSlices(t: TestContext, milliseconds: number): void {
  const now = systemClock.now.bind(systemClock);
  let used = 0;
  t.mock.method(systemClock, "now", () => now() + (used += milliseconds));
  t.mock.method(process, "threadCpuUsage", () => ({ user: used * 1000, system: 0 }));
}

it("/health names a failing rule and its cause, until the rule is removed", async (t) => {
  await using broker = await start({ "loop.wasm": endless });
  await broker.rules("create guard loop.wasm");
  timeSlices(t, 0);
  const isReported = async (): Promise<boolean> =>
    (await (await fetch(`${broker.api.admin.url}/health`)).text()).includes("rule guard: its module runs out of fuel");
  assert.equal(await isReported(), false);
  assert.equal((await (await broker.connect()).publishAcked("in", "1")).reasonCode, 0x83);
  while (!(await isReported())) await pollInterval();
  await broker.api.request("/rules/guard/definition", { method: "DELETE" });
  while (await isReported()) await pollInterval();
});

/** Follows a chain of pointers through 16 MB forever, so that nearly every read misses the CPU caches. */
const chaser = textModule({
  memory: "256",
  more: `(func $link (local $at i32)
    (loop $next
      (i32.store (local.get $at)
        (i32.and (i32.mul (i32.add (local.get $at) (i32.const 64)) (i32.const 1664525)) (i32.const 0xffffc0)))
      (local.set $at (i32.add (local.get $at) (i32.const 64)))
      (br_if $next (i32.lt_u (local.get $at) (i32.const 16777216)))))
    (start $link)`,
  run: `(local $at i32) (local.set $at (i32.const 65536))
    (loop $again (local.get $at) ${"(i32.const 0xffffc0) (i32.and) (i32.load) ".repeat(20)} (local.set $at) (br $again))
    (unreachable)`,
});

for (const [where, flag, limit, module] of [
  ["on the clients' thread", "", 20, endless],
  ["in a thread", " --thread", 50, chaser],
] as const) {
  it(`a module ${where} is stopped after ${limit} ms, although it has fuel left`, async (t) => {
    await using broker = await start({ "slow.wasm": module });
    await broker.rules(`create slow slow.wasm --filter in${flag}`);
    const client = await broker.connect();
    if (module === endless) timeSlices(t, 1);
    while ((await client.publishAcked("in", "1")).reasonCode !== 0x83);
    assert.match(
      await (await broker.api.request("/rules")).text(),
      new RegExp(`exceeded its time limit of ${limit} ms`),
    );
    assert.equal((await client.publishAcked("bystander", "1")).reasonCode, 0x10);
  });
}

it("a large message gets 250 ms, but only 50 ms from a client whose failures were slow", async (t) => {
  await using broker = await start({ "slow.wasm": endless });
  await broker.rules("create slow slow.wasm --filter in");
  const client = await broker.connect();
  timeSlices(t, 1);
  const limitOfFailure = async (): Promise<string | undefined> => {
    while ((await client.publishAcked("in", "1".repeat(100_000))).reasonCode !== 0x83);
    return /time limit of (\d+) ms/.exec(await (await broker.api.request("/rules")).text())?.[1];
  };
  assert.equal(await limitOfFailure(), "250");
  await limitOfFailure();
  assert.equal(await limitOfFailure(), "50");
});

const examples = join(import.meta.dirname, "../../../examples");
const classifier = join(examples, "wasm-model/target/wasm32-unknown-unknown/release/classifier.wasm");
const skip = !existsSync(classifier) && "it is not built: cargo build --release in examples/wasm-model";

it("examples/wasm-model delivers only the digits that its model reads with certainty", { skip }, async () => {
  const model = readFileSync(join(examples, "onnx/digits.onnx"));
  await using broker = await start({ "rule.wasm": readFileSync(classifier), model });
  await broker.rules("create digits rule.wasm --data model --thread --filter meters/+");
  const [subscriber, publisher] = [await broker.connect(), await broker.connect()];
  await subscriber.subscribe("#");
  const pictures = readFileSync(join(examples, "onnx/pictures.ndjson"), "utf8").trim().split("\n");
  const blank = { digit: -1, pixels: Array.from({ length: 64 }, () => 0) };
  for (const { digit, pixels } of [blank, ...pictures.map((line) => JSON.parse(line) as typeof blank)]) {
    publisher.publish(`meters/${digit}`, JSON.stringify({ pixels }));
  }
  for (let count = 0; count < 40; count++) {
    const { topic, payload } = await subscriber.receive();
    assert.equal(topic, `meters/${(JSON.parse(String(payload)) as typeof blank).digit}`);
  }
});
