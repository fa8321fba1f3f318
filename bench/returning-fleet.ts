// Measures the real memory of a small broker while a fleet fetches its queues, and how long a bystander that returns
// after the fleet waits for one message. Prints one line of JSON.
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { parseArgs } from "node:util";
import { freePorts, packets, prop, RawClient, run, temporaryFolder } from "../test/kit/mod.ts";
import { listenersOf, type TestListener } from "../test/kit/test-listener.ts";

const { values } = parseArgs({
  options: {
    devices: { type: "string", default: "2000" },
    messages: { type: "string", default: "7" },
    bytes: { type: "string", default: "20000" },
    "ack-milliseconds": { type: "string", default: "300" },
    listener: { type: "string", default: "tcp" },
    shards: { type: "string", default: "1" },
    mebibytes: { type: "string", default: "256" },
    // The directory of a cgroup with that limit. Without it, the limit is only reported to the broker.
    cgroup: { type: "string" },
    checkout: { type: "string", default: join(import.meta.dirname, "..") },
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

/** Connects the devices, 50 at a time. */
async function connectAll(use: (device: RawClient) => Promise<void> | void): Promise<void> {
  const names = Array.from({ length: Number(values.devices) }, (_, number) => `device-${number}`).values();
  const connectSome = async (): Promise<void> => {
    for (const clientId of names) await use(await RawClient.connected(target, 5, { clientId, ...persistent }));
  };
  await Promise.all(Array.from({ length: 50 }, connectSome));
}

async function fetchQueue(device: RawClient): Promise<void> {
  const acknowledgements = [];
  for (let count = 0; count < Number(values.messages); count++) {
    const { packetId } = await device.take("publish", slowly);
    acknowledgements.push(pause(Number(values["ack-milliseconds"])).then(() => device.send(packets.puback(packetId))));
  }
  await Promise.all(acknowledgements);
}

async function bystanderSeconds(): Promise<number> {
  const returnedAt = performance.now();
  const bystander = await RawClient.connected(target, 5, { clientId: "bystander", ...persistent });
  bystander.send(packets.puback((await bystander.take("publish", slowly)).packetId));
  return Math.round(performance.now() - returnedAt) / 1000;
}

function anonymousMiB(): number {
  return Math.round(Number(/RssAnon:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1]) / 1024);
}

async function budgetRatio(): Promise<number> {
  const metrics = await (await fetch(`http://127.0.0.1:${httpPort}/metrics`)).text();
  return Number(/^akasa_shard_memory_budget_ratio\S* (.*)/m.exec(metrics)?.[1]);
}

await connectAll(async (device) => {
  await device.subscribe("updates", { qos: 1 });
  await device.disconnect();
});
const absent = await RawClient.connected(target, 5, { clientId: "bystander", ...persistent });
await absent.subscribe("command", { qos: 1 });
await absent.disconnect();
const publisher = await RawClient.connected(target, 5);
await publisher.publishAcked("command", Buffer.alloc(Number(values.bytes), 1));
for (let count = 0; count < Number(values.messages); count++)
  assert.equal((await publisher.publishAcked("updates", Buffer.alloc(Number(values.bytes), 1))).reasonCode, 0);

const result = { beforeMiB: anonymousMiB(), peakMiB: 0, peakBudget: 0, bystanderSeconds: 0, seconds: 0 };
const startedAt = performance.now();
const fetching: Promise<void>[] = [];
const done = connectAll((device) => void fetching.push(fetchQueue(device))).then(async () => {
  result.bystanderSeconds = await bystanderSeconds();
  return Promise.all(fetching);
});
for (let sample = 0; (await Promise.race([done, pause(20, null)])) === null; sample++) {
  result.peakMiB = Math.max(result.peakMiB, anonymousMiB());
  if (sample % 10 === 0) result.peakBudget = Math.max(result.peakBudget, await budgetRatio());
}
process.stdout.write(`${JSON.stringify({ ...result, seconds: Math.round(performance.now() - startedAt) / 1000 })}\n`);
