import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { copyFileSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, it, type TestContext } from "node:test";

import { type Clock, createBroker, rule, systemClock } from "../../../src/mod.ts";
import { TaskWorker } from "../../../src/foundation/async/mod.ts";
import { previousOf, silentLogger } from "../../../src/foundation/base/mod.ts";
import { eventually } from "../cluster/cluster-processes.ts";
import { akasa, fileOf, fixtures, start } from "./model-broker.ts";
import { MqttJs } from "../kit/mqttjs-client.ts";
import { temporaryFolder } from "../../kit/mod.ts";
import { pollInterval } from "../../kit/poll-interval.ts";

function leavesOf(value: unknown): unknown[] {
  return typeof value === "object" && value !== null ? Object.values(value).flatMap(leavesOf) : [value];
}

// While one model is loaded, all tests share its runtime.
const lasting = await start({ "any-length": {} });
after(() => lasting[Symbol.asyncDispose]());

const twoInputs = { input: { kind: "payload.kind", samples: "payload.samples" } };

for (const [name, options] of Object.entries({
  "keras-convolution": {},
  "keras-lstm": {},
  "sklearn-forest": { select: "outputs" },
  "sklearn-kernel": { select: "outputs.scores" },
  "sklearn-imputer": {},
  "sklearn-isolation": { select: "outputs.scores" },
  "torch-embedding": twoInputs,
})) {
  it(`${name} returns its framework's results in batches, between bad messages`, async () => {
    await using broker = await start({ [name]: { ...options, on_error: "drop" } });
    const lines = readFileSync(join(fixtures, `${name}.ndjson`), "utf8")
      .repeat(10)
      .trim()
      .split("\n");
    const cases = lines.map((line) => JSON.parse(line) as { input: unknown; output: unknown });
    // For PyTorch, only the runtime can reject this index.
    const bad = { kind: 99, samples: [1, 2, 3, 4, 5, 6] };
    const payloads = cases.flatMap(({ input }, index) => (index % 70 === 3 ? [bad, input] : [input]));
    const results = leavesOf(await broker.burst(name, payloads, cases.length));
    const expected = leavesOf(cases.map(({ output }) => output));
    const rounded = results.map((value, at) =>
      Math.abs(Number(value) - Number(expected[at])) < 1e-5 ? expected[at] : value,
    );
    assert.deepEqual(rounded, expected);
    const report = await broker.report(name);
    assert.deepEqual([report?.model?.isBatched, report?.failed], [true, 2]);
  });
}

for (const name of ["fixed-batch", "batch-maximum", "rare-interaction", "quantized"]) {
  it(`${name} runs unbatched, so a result does not depend on its neighbors`, async () => {
    await using broker = await start({ [name]: {} });
    const [small, large] = [
      [1, 2],
      [1e12, 1e12],
    ];
    const [alone] = await broker.burst(name, [small]);
    assert.deepEqual((await broker.burst(name, [large, large, small, large]))[2], alone);
    assert.equal((await broker.report(name))?.model?.isBatched, false);
  });
}

it("rows of different lengths are not padded", async () => {
  assert.deepEqual(await lasting.burst("any-length", [[-1], [-3, -2], [-4], [-7, -6, -5]]), [-1, -2, -4, -5]);
});

it("one command creates a rule that filters messages, and a rejected rule leaves no file", async () => {
  await using broker = await start({});
  const create = "rules create worn --filter in --model double.onnx --input payload.samples --set wear=output[1]";
  await assert.rejects(broker.cli(`${create} --drop-unless output>5`), /output is a list.*The model is x float32/);
  assert.deepEqual(readdirSync(broker.rules_dir), []);
  assert.match(await broker.printed(`${create} --drop-unless output[0]>=5`), /y float32\[\?, 2\] \(batched\)/);
  const results = await broker.burst("in", [{ samples: [2, 1] }, { samples: [3, 4] }], 1);
  assert.deepEqual(results, [{ samples: [3, 4], wear: 8 }]);
});

it("a wrong shape, type, name or operator is reported when the rule is created", async () => {
  for (const [model, options, problem] of [
    ["double", { input: "[payload.a, payload.b, payload.c]" }, /expected x float32\[\?, 2\], got a list of 3/],
    ["double", { input: "topic" }, /expected x float32\[\?, 2\], got string/],
    ["double", { input: { z: "payload" } }, /no input is named z/],
    ["double", { select: "output[2]" }, /the last index of output is 1/],
    ["double", { select: "outputs.z" }, /no output is named z/],
    ["double", { where: "output[0] > 1" }, /where: cannot read the outputs/],
    ["torch-embedding", {}, /an expression for each input.*kind int64/],
    ["sklearn-forest", { drop_unless: "output == 1" }, /output is of type string/],
    ["sklearn-zipmap", { select: "outputs.output_probability" }, /"zipmap": False/],
    ["unknown-operator", {}, /an operator that onnxruntime-web lacks.*Wavelet/],
    ["future-ir", {}, /IR version 99 is too new.*m\.ir_version = \d+/],
    ["future-opset", {}, /Export it with opset \d+ of ai\.onnx/],
    ["external-data", {}, /a model cannot read files/],
  ] as const) {
    await assert.rejects(rule({ model: fileOf(model), input: "payload", ...options }), problem);
  }
});

it("a file of another format is rejected with its conversion command, and a large file with its limit", async () => {
  const folder = temporaryFolder("model-formats");
  for (const [name, content, problem] of [
    ["my pump.tflite", "\x1c\0\0\0TFL3", /tf2onnx\.convert --tflite 'my pump\.tflite'/],
    ["pump.keras", "PK\x03\x04 metadata.json", /load_model.* pump\.keras && python -m tf2onnx/],
    ["empty.onnx", "", /is not an ONNX model/],
    ["large.onnx", "\x08".repeat(9_000_000), /raise `memory_mb` \(now 16\)/],
  ] as const) {
    writeFileSync(join(folder, name), content);
    await assert.rejects(rule({ model: join(folder, name), input: "payload", memory_mb: 16 }), problem);
  }
});

it("a guard that fails on the outputs is false, even with on_error: pass", async () => {
  const options = {
    input: "payload.x",
    refuse_unless: "output[0] < payload.limit",
    reason_code: 0x99,
    on_error: "pass",
  };
  await using broker = await start({ double: options });
  const codeOf = async (payload: string) => (await broker.publisher.publishAcked("double", payload)).reasonCode;
  assert.equal(await codeOf('{"x":[1,1]}'), 0x99);
  assert.equal(await codeOf('{"x":[1,1],"limit":1}'), 0x99);
  assert.equal(await codeOf('{"x":[1,1],"limit":3}'), 0);
});

it("on_error: pass excuses a failed change, but no failure of the model before its guard", async () => {
  const options = { refuse_unless: "output == 0", select: "payload[5]", reason_code: 0x99, on_error: "pass" };
  await using broker = await start({ allocate: { ...options, memory_mb: 64 } });
  // Ten failures disable the model for this client.
  const tooLarge = Array.from({ length: 11 }, () => "[50000000]");
  for (const payload of ["no JSON", '["a"]', ...tooLarge])
    assert.equal((await broker.publisher.publishAcked("allocate", payload)).reasonCode, 0x99, payload);
  await (await broker.connect()).publishAcked("allocate", "[10]");
  assert.deepEqual(await broker.next(), [10]);
});

it("a model that hangs or exhausts its memory fails one message, and costs other rules none", async (t) => {
  // The test ends the model's time, of which 59 s remain when its neighbors leave the thread.
  const timeout = Promise.withResolvers<() => void>();
  const wait = systemClock.after.bind(systemClock);
  t.mock.method(systemClock, "after", (delay: number, run: () => void) => {
    if (delay === 59_000) timeout.resolve(run);
    return wait(delay, run);
  });
  await using broker = await start({
    loop: { timeout_milliseconds: 60_000 },
    allocate: { memory_mb: 64 },
    double: {},
  });
  const culprit = await broker.connect();
  // The restarted thread must not read the file again.
  writeFileSync(join(broker.rules_dir, "loop.model"), "damaged");
  const hanging = culprit.publishAcked("loop", "1000000000000");
  assert.deepEqual(await Promise.race([hanging, broker.burst("allocate", [[10]])]), [0]);
  // This neighbor shares the runtime that hangs.
  const doubled = broker.burst("double", [
    [1, 2],
    [3, 4],
  ]);
  void timeout.promise.then((expire) => expire());
  assert.deepEqual(await doubled, [
    [2, 4],
    [6, 8],
  ]);
  assert.equal((await hanging).reasonCode, 0x83);
  assert.match((await broker.report("loop"))?.problem ?? "", /time limit.*timeout_milliseconds/);
  assert.equal((await culprit.publishAcked("allocate", "[50000000]")).reasonCode, 0x83);
  assert.match((await broker.report("allocate"))?.problem ?? "", /out of memory.*memory_mb/);
  assert.deepEqual([await broker.burst("loop", [3]), await broker.burst("allocate", [[10]])], [[1], [0]]);
});

it("a message that crashes the runtime fails alone, and its neighbors keep their order", async () => {
  await using broker = await start({ divide: { input: { x: "payload", d: -1 }, on_error: "drop" } });
  const results = broker.burst("divide", [1, 2, -(2 ** 31), 3], 3);
  assert.deepEqual(await lasting.burst("any-length", [[7]]), [7]);
  assert.deepEqual(await results, [-1, -2, -3]);
  assert.match((await broker.report("divide"))?.problem ?? "", /crashed/);
});

it("a shadow model is compared and promoted while messages flow, without loss or reordering", async () => {
  await using broker = await start({ double: { shadow: "double.shadow", select: "[payload[0], output[1]]" } });
  await assert.rejects(broker.cli("rules upload double torch-embedding.onnx"), /an expression for each input/);
  await broker.cli("rules upload double square.onnx --shadow");
  while ((await broker.report("double"))?.shadowDifferent === 0) {
    assert.deepEqual(await broker.burst("double", [[0, 3]]), [[0, 6]]);
  }
  const promotion = broker.cli("rules promote double");
  const numbers = Array.from({ length: 50 }, (_, index) => index);
  const versions: unknown[] = [];
  while (versions.at(-1) !== 9) {
    const results = (await broker.burst(
      "double",
      numbers.map((number) => [number, 3]),
    )) as number[][];
    assert.deepEqual(
      results.map(([number]) => number),
      numbers,
    );
    for (const [, version] of results) if (version !== versions.at(-1)) versions.push(version);
  }
  await promotion;
  assert.deepEqual(versions, [6, 9]);
});

it("rules test shows the inputs and outputs of a model", async () => {
  const messages = join(temporaryFolder("model-trial"), "messages.ndjson");
  writeFileSync(messages, '{"topic":"a","payload":[1,2],"expect":{"payload":1}}\n');
  const output = await akasa([
    "rules",
    "test",
    "double.onnx",
    messages,
    "--input",
    "payload",
    "--select",
    "argmax(output)",
  ]);
  assert.match(output, /input x float32\[\?, 2\]: \[ 1, 2 \]\n.*output y float32\[\?, 2\]: \[ 2, 4 \]/);
});

it("a flow step passes the outputs to later steps, skips a bad message, and takes a new model", async () => {
  const flows_dir = temporaryFolder("model-flows");
  copyFileSync(fileOf("double"), join(flows_dir, "score.onnx"));
  const steps = [{ for_each: "payload" }, { model: "score.onnx", input: "item" }, { where: "output[0] > 2" }];
  const to = { topic: "'out' + string(output[0] + item[0])", payload: "outputs.y" };
  writeFileSync(join(flows_dir, "score.yaml"), JSON.stringify({ from: ["in/1"], steps, to }));
  await using broker = await start({}, { flows_dir });
  assert.deepEqual(await broker.burst("in/1", [[[1, 1]], [[1]], [[3, 4]]], 1), [[6, 8]]);
  await assert.rejects(broker.cli("flows upload score torch-embedding.onnx --step 1"), /for each input/);
  await assert.rejects(broker.cli("flows upload score three-inputs.onnx"), /no longer fits/);
  await broker.cli("flows upload score square.onnx --step 1");
  while (String(await broker.burst("in/1", [[[3, 4]]])) !== "9,16") await pollInterval();
});

const scoring = "rules create worn --filter in --model double.onnx --input payload.x --set y=output[0]";

it("a new rule that only adds a score passes and counts a 3.1.1 reading that it cannot score", async () => {
  await using broker = await start({});
  await broker.cli(scoring);
  await using device = await MqttJs.connected(broker.api.admin, 4);
  for (const x of [[1], [1, 2]]) await device.client.publishAsync("in", JSON.stringify({ x }), { qos: 1 });
  assert.deepEqual([await broker.next(), await broker.next()], [{ x: [1] }, { x: [1, 2], y: 2 }]);
  assert.equal((await broker.report("worn"))?.failed, 1);
});

it("a guard, a rule with --on-error refuse and an existing rule refuse what they cannot score", async () => {
  await using broker = await start({ double: { select: undefined, set: { y: "output[0]" } } });
  await broker.cli(`rules update double ${join(broker.rules_dir, "double.yaml")}`);
  assert.equal((await broker.publisher.publishAcked("double", "{}")).reasonCode, 0x83);
  for (const flag of ["--on-error refuse", "--refuse-unless output[0]>0"]) {
    await broker.cli(`${scoring} ${flag}`);
    assert.equal((await broker.publisher.publishAcked("in", "{}")).reasonCode, 0x83);
    await broker.cli("rules remove worn");
  }
});

it("a model that no longer fits is refused as an upload, a promotion, a rollback and a copied file", async () => {
  await using broker = await start({ double: {} });
  const [file, misfit] = [join(broker.rules_dir, "double.model"), /no longer fits.*expects x float32\[\?, 3\]/];
  await assert.rejects(broker.cli("rules upload double three-inputs.onnx"), misfit);
  await assert.rejects(broker.cli("rules upload double any-length.onnx"), /would read number instead of number\[\]/);
  await broker.cli("rules upload double three-inputs.onnx --shadow");
  await assert.rejects(broker.cli("rules promote double"), misfit);
  copyFileSync(fileOf("three-inputs"), previousOf(file));
  await assert.rejects(broker.cli("rules rollback double"), misfit);
  copyFileSync(fileOf("three-inputs"), file);
  await broker.api.admin.broker.reload();
  await Promise.allSettled([broker.api.admin.broker.reloadHooks()]);
  assert.deepEqual(await broker.burst("double", [[1, 2]]), [[2, 4]]);
});

/** Runs a scoring rule, stops its broker, and copies another model over the rule's file. Returns the directory. */
async function replacedWhileStopped(model: string): Promise<string> {
  const rules_dir = temporaryFolder("model-restart");
  {
    await using broker = await start({}, { rules_dir });
    await broker.cli(scoring);
  }
  copyFileSync(fileOf(model), join(rules_dir, "worn.model"));
  return rules_dir;
}

it("a forced upload replaces a model with other inputs, also after its copy was refused", async () => {
  await using broker = await start({});
  await broker.cli(scoring);
  copyFileSync(fileOf("three-inputs"), join(broker.rules_dir, "worn.model"));
  await assert.rejects(broker.cli("rules upload worn three-inputs.onnx"), /with --force/);
  await assert.rejects(broker.cli("rules upload worn torch-embedding.onnx --force"), /for each input/);
  await broker.cli("rules upload worn three-inputs.onnx --force");
  assert.deepEqual(await broker.burst("in", [{ x: [1, 2, 3] }]), [{ x: [1, 2, 3], y: 2 }]);
});

it("a guard whose model cannot load does not acknowledge a 3.1.1 reading", async (t) => {
  await using broker = await startImpatiently(t, "external-data", { drop_unless: "output[0] > 0" });
  broker.load();
  await using device = await MqttJs.connected(broker, 4);
  const outcome = await new Promise((resolve) => {
    device.client.once("close", () => resolve("closed")).once("packetreceive", ({ cmd }) => resolve(cmd));
    device.client.publish("scored", "[1,2]", { qos: 1 });
  });
  assert.equal(outcome, "closed");
  await using bystander = await MqttJs.connected(broker, 4);
  await bystander.client.publishAsync("other", "1", { qos: 1 });
});

it("a broker that a model has got killed twice starts without the model, and reports why", async (t) => {
  const rules_dir = await replacedWhileStopped("square");
  const attempt = `${hash("sha256", readFileSync(fileOf("square")))} 256 MiB`;
  writeFileSync(join(rules_dir, ".worn.model.loading"), `${attempt} 1\n${attempt} 2\n`);
  t.mock.method(process, "constrainedMemory", () => 256 * 2 ** 20);
  await using broker = createBroker(
    { listeners: { mqtt: { addr: "127.0.0.1:0" } }, rules_dir },
    { logger: silentLogger },
  );
  await broker.start();
  const problem = async () => (await broker.call("rules", null))[0]?.problem ?? "";
  await eventually(async () => assert.match(await problem(), /too little memory/));
});

it("a model with other inputs runs after a restart", async () => {
  const rules_dir = await replacedWhileStopped("three-inputs");
  await using broker = await start({}, { rules_dir });
  assert.deepEqual(await broker.burst("in", [{ x: [1, 2, 3] }]), [{ x: [1, 2, 3], y: 2 }]);
});

it("a rule from the command takes a shadow, and a rejected shadow leaves no file", async () => {
  await using broker = await start({});
  await broker.cli(scoring);
  await assert.rejects(broker.cli("rules upload worn torch-embedding.onnx --shadow"), /for each input/);
  assert.deepEqual(readdirSync(broker.rules_dir), ["worn.model", "worn.yaml"]);
  for (const [command, y] of [
    ["upload worn square.onnx --shadow", 6],
    ["promote worn", 9],
    ["rollback worn", 6],
  ] as const) {
    await broker.cli(`rules ${command}`);
    assert.deepEqual(await broker.burst("in", [{ x: [3, 3] }]), [{ x: [3, 3], y }]);
  }
});

it("a result of NaN passes no guard, however the guard is written", async () => {
  const refusing = { select: undefined, reason_code: 0x99, on_error: "pass" };
  const root = { ...refusing, refuse_unless: "!(output[0] > 5)" };
  await using broker = await start({ root, label: { ...refusing, refuse_unless: "output < 2" } });
  for (const [topic, payload, code] of [
    ["root", "[-1,1]", 0x99],
    ["root", "[NaN,1]", 0x99],
    ["label", "[null,1]", 0x99],
    ["root", "[4,1]", 0],
    ["label", "[4,1]", 0],
  ] as const) {
    assert.equal((await broker.publisher.publishAcked(topic, payload)).reasonCode, code, `${topic} ${payload}`);
  }
});

it("a forest without an imputer gives no arbitrary result for a missing value", async () => {
  await using broker = await start({ "sklearn-isolation": {} });
  assert.equal((await broker.publisher.publishAcked("sklearn-isolation", "[null,1,1]")).reasonCode, 0x83);
});

it("an input without a shape takes any rank, unlike a scalar", async () => {
  await using broker = await start({ "any-rank": {}, loop: {} });
  assert.deepEqual(await broker.burst("any-rank", [1, [1, 2], [[[1], [2]]]]), [2, [2, 4], [[[2], [4]]]]);
  assert.equal((await broker.publisher.publishAcked("loop", "[1,2]")).reasonCode, 0x83);
});

it("small models and their uploads start no further thread", async (t) => {
  await using broker = await start({});
  // On a busy machine, any model can be slow enough to get a thread of its own.
  const wait = systemClock.after.bind(systemClock);
  t.mock.method(systemClock, "after", (delay: number, run: () => void) =>
    wait(delay < 1000 ? delay : 100 * delay, run),
  );
  await broker.cli(scoring.replace("worn", "first"));
  const onWorker = t.mock.fn();
  process.on("worker", onWorker);
  t.after(() => void process.off("worker", onWorker));
  await broker.cli(scoring);
  await broker.cli("rules upload worn square.onnx");
  assert.equal(onWorker.mock.callCount(), 0);
});

/** Starts a broker whose wait for its model is over immediately. The thread gets the model only after `load()`. */
async function startImpatiently(t: TestContext, name: string, more: object = {}) {
  // The model of a known file could still be loaded from an earlier test.
  const model = join(temporaryFolder("late-model"), "model.onnx");
  copyFileSync(fileOf(name), model);
  const { promise: mayLoad, resolve: load } = Promise.withResolvers<void>();
  t.after(() => load());
  const send = TaskWorker.prototype.run;
  t.mock.method(TaskWorker.prototype, "run", async function hold(this: TaskWorker<unknown, unknown>, task: unknown) {
    await mayLoad;
    return send.call(this, task);
  });
  const clock: Clock = { ...systemClock, after: (delay, run) => systemClock.after(delay === 3000 ? 0 : delay, run) };
  const hooks = [
    { module: "akasa:rule", options: { filter: "scored", model, input: "payload", select: "output", ...more } },
  ];
  const broker = createBroker({ listeners: { mqtt: { addr: "127.0.0.1:0" } }, hooks }, { clock, logger: silentLogger });
  await broker.start();
  return Object.assign(broker, { host: "127.0.0.1", port: broker.listeners[0]?.port ?? 0, model, load });
}

it("while a model loads, the broker serves other topics, and the messages of its rule wait in order", async (t) => {
  await using broker = await startImpatiently(t, "double");
  assert.equal((await broker.call("rules", null))[0]?.model, null);
  await using device = await MqttJs.connected(broker, 4);
  await using bystander = await MqttJs.connected(broker, 5);
  await bystander.client.subscribeAsync("+");
  for (const payload of ["[1,1]", "[2,2]"]) device.client.publish("scored", payload, { qos: 1 });
  bystander.client.publish("other", "first");
  assert.equal((await bystander.next()).text, "first");
  broker.load();
  assert.deepEqual(
    (await bystander.receive(2)).map(({ text }) => text),
    ["[2,2]", "[4,4]"],
  );
});

it("a model that fails after the start refuses its messages until a reload finds a valid file", async (t) => {
  await using broker = await startImpatiently(t, "external-data");
  broker.load();
  await using device = await MqttJs.connected(broker, 5);
  await assert.rejects(device.client.publishAsync("scored", "[1,1]", { qos: 1 }), { code: 0x83 });
  copyFileSync(fileOf("double"), broker.model);
  await broker.reload();
  await device.client.publishAsync("scored", "[1,1]", { qos: 1 });
});

it("a rule with on_error: pass delivers its messages although its model has failed after the start", async (t) => {
  await using broker = await startImpatiently(t, "external-data", { on_error: "pass" });
  broker.load();
  await using device = await MqttJs.connected(broker, 4);
  await device.client.subscribeAsync("scored");
  device.client.publish("scored", "[1,1]");
  assert.equal((await device.receive(1))[0]?.text, "[1,1]");
});
