// A message on which a rule's module fails costs no other client a message.
import assert from "node:assert/strict";
import { execFile, spawnSync } from "node:child_process";
import { cpSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { promisify } from "node:util";

import { textModule } from "../../fixtures/rules/text-module.ts";
import { type ConnectOptions, RawClient, shardsUnderTest, temporaryFolder } from "../../kit/mod.ts";
import { type RunningBroker, startRunningBroker } from "../kit/running-broker.ts";
import { scenario } from "../kit/scenario.ts";

/** Has as much memory as a Go program. Traps on the payload `t`, and loops forever on `l`. */
function largeModule(filler: number): Uint8Array {
  return textModule({
    memory: "32",
    more: `(func $begin (memory.fill (i32.const 0) (i32.const ${filler}) (i32.const 2000000))) (start $begin)`,
    run: `(local $byte i32)
      (local.set $byte (i32.load8_u (i32.load offset=32 (local.get $at))))
      (if (i32.eq (local.get $byte) (i32.const 116)) (then (unreachable)))
      (if (i32.eq (local.get $byte) (i32.const 108)) (then (loop $forever (br $forever))))
      (i64.const -1)`,
  });
}

const goRule = `package main

import "strconv"

var counts = map[string]int{}

func OnMessage(message *Message) {
	if message.Payload[0] == 't' {
		panic("bad message")
	}
	message.Payload = []byte("go " + strconv.Itoa(counts[message.Topic]))
	counts[message.Topic]++
	message.Changed()
}
`;

function moduleFile(): string {
  const file = join(temporaryFolder("rule-failures"), "rule.wasm");
  writeFileSync(file, largeModule(1));
  return file;
}

function start(options: object): Promise<RunningBroker> {
  return startRunningBroker({ hooks: [{ module: "akasa:rule", options: { filter: "in/#", ...options } }] });
}

function connectAll(broker: RunningBroker, count: number, options: ConnectOptions = {}): Promise<RawClient[]> {
  return Promise.all(Array.from({ length: count }, () => RawClient.connected(broker, 4, options)));
}

/** Each client publishes the payload several times. MQTT 3.1.1 acknowledges a refused message too. */
async function publishBad(clients: readonly RawClient[], payload: string, times: number): Promise<void> {
  await Promise.all(
    clients.map(async (client) => {
      for (let count = 0; count < times; count++) await client.publishAcked("in/bad", payload);
    }),
  );
}

/** Three devices publish until `disturb` is over. Asserts that all their messages arrive, in order. */
async function checkBystanders(broker: RunningBroker, disturb: () => Promise<unknown>, prefix = ""): Promise<void> {
  let isOver = false;
  const devices = (await connectAll(broker, 3)).map(async (device, index) => {
    const reader = await RawClient.connected(broker, 4);
    await reader.subscribe(`in/${index}`);
    await reader.subscribe(`end/${index}`);
    return { device, reader, index };
  });
  const checks = (await Promise.all(devices)).map(async ({ device, reader, index }) => {
    const expected: string[] = [];
    for (let isLast = false; !isLast;) {
      isLast = isOver;
      await device.publishAcked(`in/${index}`, String(expected.length));
      expected.push(`${prefix}${expected.length}`);
    }
    await device.publishAcked(`end/${index}`, "end");
    const received: string[] = [];
    while (received.at(-1) !== "end") received.push((await reader.receive()).payload.toString());
    assert.deepEqual(received, [...expected, "end"]);
  });
  await Promise.all([disturb().finally(() => (isOver = true)), ...checks]);
}

const hasGo = /go1\.(?:2[4-9]|[3-9]\d)/.test(spawnSync("go", ["version"], { encoding: "utf8" }).stdout);

it(
  "panics of a Go rule cost other devices no message and no state, and each is one log entry",
  { skip: !hasGo && "go version does not find what is needed" },
  async () => {
    const cwd = temporaryFolder("go-rule");
    cpSync(join(import.meta.dirname, "../../../templates/go"), cwd, { recursive: true });
    writeFileSync(join(cwd, "rule.go"), goRule);
    const env = { ...process.env, GOOS: "wasip1", GOARCH: "wasm" };
    await promisify(execFile)("go", ["build", "-buildmode=c-shared", "-o", "rule.wasm", "."], { cwd, env });
    await using broker = await start({ wasm: join(cwd, "rule.wasm") });
    const bad = await connectAll(broker, 1);
    await checkBystanders(broker, () => publishBad(bad, "t", 5), "go ");
    const entries = (await broker.logged()).filter(({ message }) => message.includes("standard error"));
    // The third failure in a row is repeated on a new instance.
    assert.ok(entries.length === 5 || entries.length === 6, `${entries.length} entries`);
    for (const entry of entries) assert.match(JSON.stringify(entry), /"rule":"rule"/);
  },
);

for (const thread of [false, true]) {
  for (const [failure, payload] of Object.entries({ traps: "t", "endless loops": "l" })) {
    scenario(`${failure} cost other devices no message (thread: ${thread})`, async () => {
      await using broker = await start({ wasm: moduleFile(), thread });
      const bad = await connectAll(broker, 2);
      await checkBystanders(broker, () => publishBad(bad, payload, 3));
    });
  }

  scenario(`bad messages of many clients cost other devices no message (thread: ${thread})`, async () => {
    await using broker = await start({ wasm: moduleFile(), thread });
    // The hundredth failure in a shard exhausts the budget of the size class.
    const bad = await connectAll(broker, 15 * shardsUnderTest());
    await checkBystanders(broker, () => publishBad(bad, "t", 8));
    await checkBystanders(broker, () => Promise.resolve());
  });
}

scenario("replacing a module between its failures costs other devices no message", async () => {
  const wasm = moduleFile();
  await using broker = await start({ wasm });
  await checkBystanders(broker, async () => {
    const loads = async (): Promise<number> =>
      (await broker.logged()).filter(({ message }) => /rule module.*loaded/.test(message)).length;
    const before = await loads();
    writeFileSync(`${wasm}.new`, largeModule(2));
    renameSync(`${wasm}.new`, wasm);
    while ((await loads()) === before) await publishBad(await connectAll(broker, 1), "t", 2);
    await publishBad(await connectAll(broker, 1), "t", 3);
  });
});

scenario("wills pass a module that fails on other wills", async () => {
  await using broker = await start({ wasm: moduleFile() });
  const reader = await RawClient.connected(broker, 4);
  await reader.subscribe("in/#");
  const payloads = ["t", "t", "1", "t", "2", "t", "3"];
  const clients = await Promise.all(
    payloads.map((payload) => RawClient.connected(broker, 4, { will: { topic: "in/will", payload } })),
  );
  for (const client of clients) client.close();
  const received: string[] = [];
  while (received.length < 3) received.push((await reader.receive()).payload.toString());
  assert.deepEqual(received.toSorted(), ["1", "2", "3"]);
});
