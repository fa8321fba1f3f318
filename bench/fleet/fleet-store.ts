// Measures how the cost of a stored message depends on the size of the fleet.
import { randomBytes } from "node:crypto";
import { parseArgs } from "node:util";
import { SeededRandom } from "../../src/foundation/base/mod.ts";
import { type BrokerProcess, startBroker } from "../harness/broker-process.ts";
import { Bystander } from "../bystander/bystander.ts";
import { CostMeter } from "./cost-meter.ts";
import { connectDevice, FleetClient, type FleetMessage, inParallel, subscribeTo } from "./fleet-client.ts";
import { asBuilt, findPeer, flashmqPeer, type Peer } from "../peers.ts";
import { memoryOf } from "../harness/process-memory.ts";

const usage = `node bench/fleet/fleet-store.ts [options]

One publisher sends 200-byte QoS 1 messages in batches of 1,000, to devices in random order, while a bystander pings.
Prints the broker's costs for each quarter of the messages and in total (Linux only). TMPDIR must be on a disk.
Akasa runs from its build if that is current (npm run build). The sources need more memory.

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

function topicOf(device: number): string {
  return workload === "broadcast" ? "devices/all" : `devices/${device}`;
}

function messageFor(device: number): FleetMessage {
  return { topic: topicOf(device), payload, retain: workload === "retained" };
}

async function createSession({ port }: BrokerProcess, device: number): Promise<void> {
  const client = new FleetClient(port);
  await client.send([connectDevice(device)]);
  await client.send([subscribeTo(topicOf(device))]);
  await client.close();
}

async function measure(peer: Peer, devices: number): Promise<void> {
  await using cleanup = new AsyncDisposableStack();
  const broker = cleanup.adopt(await startBroker(asBuilt(peer)), (started) => started.stop());
  const publisher = cleanup.use(await FleetClient.open(broker.port));
  const bystander = cleanup.adopt(new Bystander(broker.port), (started) => started.stop());
  if (workload === "retained") await publisher.publish(devices, 1000, messageFor);
  else await inParallel(devices, 200, (device) => createSession(broker, device));
  const random = new SeededRandom(1);
  const [receivers, batch] = workload === "broadcast" ? [devices, 1] : [1, 1000];
  const count = Math.ceil(Number(values.messages) / quarters / receivers);
  const print = (part: string, costs: string, ping: number): void => {
    const megabytes = (kind: string): number => Math.round(Number(memoryOf(broker.pid)[kind]) / 1e6);
    const memory = `RSS ${megabytes("rss_bytes")} MB (peak ${megabytes("rss_peak_bytes")})`;
    const figures = `${costs}, ${memory}, longest ping ${ping.toFixed(0)} ms`;
    process.stdout.write(`${peer.name}, ${devices} devices, ${part}: ${figures}\n`);
  };
  await bystander.latencies();
  const total = new CostMeter(broker.pid);
  let longestPing = 0;
  for (let quarter = 1; quarter <= quarters; quarter++) {
    const meter = new CostMeter(broker.pid);
    await publisher.publish(count, batch, () => messageFor(random.below(devices)));
    const ping = (await bystander.latencies()).at(-1) ?? 0;
    longestPing = Math.max(longestPing, ping);
    print(`quarter ${quarter}`, meter.each(count * receivers), ping);
  }
  print("total", total.each(quarters * count * receivers), longestPing);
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
