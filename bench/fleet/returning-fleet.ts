// Measures the real memory of a small broker while a fleet fetches its queues, and how long a bystander that returns
// after the fleet waits for its queue and for a live message. Prints one line of JSON, and
// fails if a device is disconnected.
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { parseArgs } from "node:util";
import { freePorts, packets, prop, RawClient, run, temporaryFolder } from "../../test/kit/mod.ts";
import { listenersOf, type TestListener } from "../../test/kit/test-listener.ts";

const { values } = parseArgs({
  options: {
    devices: { type: "string", default: "2000" },
    messages: { type: "string", default: "7" },
    bytes: { type: "string", default: "20000" },
    "ack-milliseconds": { type: "string", default: "300" },
    // Each device gets its own messages instead of a broadcast.
    distinct: { type: "boolean", default: false },
    "bytes-per-second": { type: "string" },
    "bystander-messages": { type: "string", default: "1" },
    "bystander-bytes": { type: "string" },
    // Fills the retained store with messages of this size.
    "retained-bytes": { type: "string" },
    listener: { type: "string", default: "tcp" },
    shards: { type: "string", default: "1" },
    mebibytes: { type: "string", default: "256" },
    // The directory of a cgroup with that limit. Without it, the limit is only reported to the broker.
    cgroup: { type: "string" },
    checkout: { type: "string", default: join(import.meta.dirname, "../..") },
  },
});
const kind = values.listener as TestListener;
const [port = 0, httpPort] = await freePorts(2);
const folder = temporaryFolder("returning-fleet");
const [[name, listener]] = Object.entries(listenersOf(kind)) as [[string, object]];
const listeners = { [name]: { ...listener, addr: `127.0.0.1:${port}` }, http: { addr: `127.0.0.1:${httpPort}` } };
const store = { durability: "local", data_dir: join(folder, "data"), shards: Number(values.shards) };
writeFileSync(join(folder, "akasa.yaml"), JSON.stringify({ listeners, ...store, log_connections: false }));

const limit = `--import=data:text/javascript,process.constrainedMemory=()=>${Number(values.mebibytes) * 2 ** 20}`;
const enter = values.cgroup === undefined ? 'export NODE_OPTIONS="$0"' : 'echo $$ > "$0/cgroup.procs"';
const start = [
  process.execPath,
  join(values.checkout, "bin/akasa.js"),
  "start",
  "--config",
  join(folder, "akasa.yaml"),
];
const script = `${enter} && unset AKASA_DURABILITY && echo "pid $$" && exec "$@"`;
const slowly = { within: 600_000 };
const broker = run("sh", ["-c", script, values.cgroup ?? limit, ...start], slowly);
await using stack = new AsyncDisposableStack();
stack.defer(() => broker.stop());
const pid = (await broker.line(/^pid /)).slice("pid ".length);
await broker.line(new RegExp(`:${httpPort}`));

const target = { host: "127.0.0.1", port, kind, adopt: (client: RawClient) => stack.defer(() => client.close()) };
const persistent = { cleanStart: false, properties: [[prop.sessionExpiryInterval, 3600]] } as const;

const clientIds = Array.from({ length: Number(values.devices) }, (_, number) => `device-${number}`);

let refusals = 0;

/** Like a real client, tries again if the broker is short of memory. */
async function connect(clientId: string): Promise<RawClient> {
  for (let attempt = 0; attempt < 20; attempt++, refusals++) {
    const client = await RawClient.open(target, 5);
    if ((await client.tryConnect({ clientId, ...persistent })) === 0) return client;
    await pause(1000);
  }
  return assert.fail(`${clientId} cannot connect`);
}

/** Connects the devices, 50 at a time. */
async function connectAll(use: (device: RawClient) => Promise<void> | void): Promise<void> {
  const names = clientIds.values();
  const connectSome = async (): Promise<void> => {
    for (const clientId of names) await use(await connect(clientId));
  };
  await Promise.all(Array.from({ length: 50 }, connectSome));
}

async function fetchQueue(device: RawClient): Promise<void> {
  const acknowledgements = [];
  const rate = values["bytes-per-second"];
  if (rate !== undefined) device.pauseReading();
  using _reading = rate === undefined ? null : setInterval(() => device.readSome(Number(rate) / 2), 500);
  for (let count = 0; count < Number(values.messages); count++) {
    const { packetId } = await device.take("publish", slowly);
    acknowledgements.push(pause(Number(values["ack-milliseconds"])).then(() => device.send(packets.puback(packetId))));
  }
  await Promise.all(acknowledgements);
}

function secondsSince(time: number): number {
  return Math.round(performance.now() - time) / 1000;
}

async function bystanderSeconds(): Promise<Record<"bystanderSeconds" | "alarmSeconds", number>> {
  // The slow devices take all the memory that they can get.
  if (values["bytes-per-second"] !== undefined) await pause(10_000);
  const returnedAt = performance.now();
  const bystander = await connect("bystander");
  publisher.publish("command", "alarm");
  const seconds = { bystanderSeconds: 0, alarmSeconds: 0 };
  for (let count = 0; count <= Number(values["bystander-messages"]); count++) {
    const { qos } = await bystander.receive(slowly);
    seconds[qos === 0 ? "alarmSeconds" : "bystanderSeconds"] = secondsSince(returnedAt);
  }
  return seconds;
}

async function publishAll(topic: string, count: string, bytes: string): Promise<void> {
  const payload = Buffer.alloc(Number(bytes), 1);
  for (const packetId of Array.from({ length: Number(count) }, () => publisher.publish(topic, payload, { qos: 1 })))
    assert.equal((await publisher.take("puback", { packetId, ...slowly })).reasonCode, 0);
}

function anonymousMiB(): number {
  return Math.round(Number(/RssAnon:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1]) / 1024);
}

/** In hundredths of a second. */
function cpuTicks(): number {
  const [user, system] = readFileSync(`/proc/${pid}/stat`, "utf8").split(" ").slice(13);
  return Number(user) + Number(system);
}

async function budgetRatio(): Promise<number> {
  const metrics = await (await fetch(`http://127.0.0.1:${httpPort}/metrics`)).text();
  return Number(/^akasa_shard_memory_budget_ratio\S* (.*)/m.exec(metrics)?.[1]);
}

await connectAll(async (device) => {
  await device.subscribe(values.distinct ? device.clientId : "updates", { qos: 1 });
  await device.disconnect();
});
const absent = await RawClient.connected(target, 5, { clientId: "bystander", ...persistent });
await absent.subscribe("command", { qos: 1 });
await absent.disconnect();
const publisher = await RawClient.connected(target, 5);
await publishAll("command", values["bystander-messages"], values["bystander-bytes"] ?? values.bytes);
for (const topic of values.distinct ? clientIds : ["updates"]) await publishAll(topic, values.messages, values.bytes);
const picture = Buffer.alloc(Number(values["retained-bytes"] ?? 0), 1);
for (let number = 0; picture.length > 0; number++)
  if ((await publisher.publishAcked(`pictures/${number}`, picture, { retain: true })).reasonCode >= 0x80) break;

const result = { beforeMiB: anonymousMiB(), peakMiB: 0, peakBudget: 0, seconds: 0 };
const cpuBefore = cpuTicks();
const startedAt = performance.now();
const fetching: Promise<void>[] = [];
const done = connectAll((device) => void fetching.push(fetchQueue(device))).then(async () => {
  Object.assign(result, await bystanderSeconds());
  return Promise.all(fetching);
});
for (let sample = 0; (await Promise.race([done, pause(20, null)])) === null; sample++) {
  result.peakMiB = Math.max(result.peakMiB, anonymousMiB());
  if (sample % 10 === 0) result.peakBudget = Math.max(result.peakBudget, await budgetRatio());
}
result.seconds = secondsSince(startedAt);
process.stdout.write(`${JSON.stringify({ ...result, refusals, cpuSeconds: (cpuTicks() - cpuBefore) / 100 })}\n`);
