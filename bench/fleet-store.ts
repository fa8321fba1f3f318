// Measures how the cost of a stored message depends on the size of the fleet.
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { connectAsync, type MqttClient } from "mqtt";
import { SeededRandom } from "../src/base/mod.ts";
import { type BrokerProcess, startBroker } from "./broker-process.ts";
import { Bystander } from "./bystander/bystander.ts";
import { findPeer, flashmqPeer, type Peer } from "./peers.ts";
import { memoryOf } from "./process-memory.ts";
import { threadTimes } from "./thread-times.ts";

const usage = `node bench/fleet-store.ts [options]

One publisher sends 200-byte QoS 1 messages in batches of 1,000, to devices in random order, while a bystander pings.
Prints the broker's costs for each quarter of the messages (Linux only). TMPDIR must be on a disk.

  --workload NAME  offline (default): messages for offline sessions
                   retained: updates of one retained topic per device
                   broadcast: messages for all offline sessions, one at a time; the costs are per session
  --devices LIST   sizes of the fleet (default 1000,100000)
  --messages N     messages, or for a broadcast, queue entries (default 1600000)
  --peers LIST     default akasa,mosquitto; akasa@FOLDER is another checkout. Only Akasa writes to the disk
  --flashmq PATH   also measures this executable of FlashMQ
`;

const { values } = parseArgs({
  options: {
    workload: { type: "string", default: "offline" },
    devices: { type: "string", default: "1000,100000" },
    messages: { type: "string", default: "1600000" },
    peers: { type: "string", default: "akasa,mosquitto" },
    flashmq: { type: "string" },
    help: { type: "boolean", default: false },
  },
});
const { workload } = values;
const payload = randomBytes(200);
const quarters = 4;

function connect({ port }: BrokerProcess, device?: number): Promise<MqttClient> {
  const session = { clientId: `device-${device}`, clean: false, properties: { sessionExpiryInterval: 86_400 } };
  // With MQTT 5, a refused message fails the run.
  const options = { protocolVersion: 5, reconnectPeriod: 0, ...(device !== undefined && session) } as const;
  return connectAsync(`mqtt://127.0.0.1:${port}`, options);
}

async function inBatches(count: number, size: number, run: (index: number) => Promise<unknown>): Promise<void> {
  for (let first = 0; first < count; first += size) {
    await Promise.all(Array.from({ length: Math.min(size, count - first) }, (_, index) => run(first + index)));
  }
}

function topicOf(device: number): string {
  return workload === "broadcast" ? "devices/all" : `devices/${device}`;
}

async function createSession(broker: BrokerProcess, device: number): Promise<void> {
  const client = await connect(broker, device);
  await client.subscribeAsync(topicOf(device), { qos: 1 });
  await client.endAsync();
}

function countersOf({ pid }: BrokerProcess): { readonly microseconds: number; readonly bytes: number } {
  const io = readFileSync(`/proc/${pid}/io`, "utf8");
  return {
    microseconds: [...threadTimes(pid).values()].reduce((sum, { microseconds }) => sum + microseconds, 0),
    bytes: Number(/^write_bytes: (\d+)/m.exec(io)?.[1]),
  };
}

async function measure(peer: Peer, devices: number): Promise<void> {
  await using cleanup = new AsyncDisposableStack();
  const broker = cleanup.adopt(await startBroker(peer), (started) => started.stop());
  const publisher = cleanup.adopt(await connect(broker), (client) => client.endAsync(true));
  const bystander = cleanup.adopt(new Bystander(broker.port), (started) => started.stop());
  const retain = workload === "retained";
  const publish = (device: number): Promise<unknown> =>
    publisher.publishAsync(topicOf(device), payload, { qos: 1, retain });
  await inBatches(devices, 200, retain ? publish : (device) => createSession(broker, device));
  const random = new SeededRandom(1);
  const [receivers, batch] = workload === "broadcast" ? [devices, 1] : [1, 1000];
  const count = Math.ceil(Number(values.messages) / quarters / receivers);
  await bystander.latencies();
  for (let quarter = 1; quarter <= quarters; quarter++) {
    const before = countersOf(broker);
    await inBatches(count, batch, () => publish(random.below(devices)));
    const after = countersOf(broker);
    const figures = [
      `${((after.microseconds - before.microseconds) / count / receivers).toFixed(1)} µs of CPU each`,
      `${Math.round((after.bytes - before.bytes) / count / receivers)} bytes written each`,
      `RSS ${Math.round(Number(memoryOf(broker.pid)["rss_bytes"]) / 1e6)} MB`,
      `longest ping ${(await bystander.latencies()).at(-1)?.toFixed(0) ?? "-"} ms`,
    ];
    process.stdout.write(`${peer.name}, ${devices} devices, quarter ${quarter}: ${figures.join(", ")}\n`);
  }
}

const sizes = values.devices.split(",").map(Number);
const names = values.peers.split(",");
const peers = names.flatMap((name) => findPeer(name) ?? []);
const isValid =
  ["offline", "retained", "broadcast"].includes(workload) &&
  peers.length === names.length &&
  [...sizes, Number(values.messages)].every((count) => Number.isInteger(count) && count > 0);
if (values.help || !isValid) {
  process.stdout.write(usage);
  process.exitCode = values.help ? 0 : 1;
} else {
  if (values.flashmq !== undefined) peers.push(flashmqPeer(values.flashmq));
  for (const peer of peers) for (const devices of sizes) await measure(peer, devices);
}
