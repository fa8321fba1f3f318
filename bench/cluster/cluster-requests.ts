// Measures what one CONNECT, SUBSCRIBE or PUBLISH costs a cluster, by the number of its nodes.
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { connectAsync, type IClientOptions, type MqttClient } from "mqtt";
import { countingProxy } from "../../test/kit/counting-proxy.ts";
import { ClusterMachines, loopbackMachines } from "../../test/kit/cluster-machines.ts";
import { bindAddress } from "../../test/kit/shaped-links.ts";

const usage = `node bench/cluster/cluster-requests.ts [--nodes 3,5,7] [--count 300]

Starts a cluster of each size (Linux only), with up to five storage nodes, and sends one request at a time.
Prints per request: the median latency, the CPU time of all nodes and of all etcd members, and the mesh batches between
the nodes, which a proxy counts. The load of the idle cluster is subtracted. Finally one node is paused.

  --nodes  sizes of the cluster, each at least 3
  --count  requests of each kind
`;

const { values } = parseArgs({
  options: {
    nodes: { type: "string", default: "3,5,7" },
    count: { type: "string", default: "300" },
    help: { type: "boolean", default: false },
  },
});
const [sizes, count] = [values.nodes.split(",").map(Number), Number(values.count)];

const persistent = { clean: false, properties: { sessionExpiryInterval: 3600 } };

type Request = (index: number) => Promise<unknown>;

function cpuMicroseconds(pids: readonly number[]): number {
  const threads = pids.flatMap((pid) => readdirSync(`/proc/${pid}/task`).map((id) => `/proc/${pid}/task/${id}`));
  return threads.reduce((sum, thread) => sum + Number.parseInt(readFileSync(`${thread}/schedstat`, "utf8")), 0) / 1000;
}

async function medianMilliseconds(request: Request, first: number, length: number): Promise<number> {
  const times: number[] = [];
  for (let index = first; index < first + length; index++) {
    const since = performance.now();
    await request(index);
    times.push(performance.now() - since);
  }
  return Number(times.toSorted((one, other) => one - other)[length >> 1]?.toFixed(2));
}

async function measure(nodes: number, folder: string): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const site = await loopbackMachines(nodes);
  let batches = 0;
  for (const { node } of site.machines) stack.use(await countingProxy(Number(node.split(":")[1]), () => batches++));
  // The lease is so long that the paused node is not evicted.
  const options = { folder, logs: folder, leaseSeconds: 60, stores: Math.min(nodes, 5), startSeconds: 180 };
  const clusterSettings = { bind_address: bindAddress };
  const cluster = stack.use(await ClusterMachines.start(site, { ...options, clusterSettings, asInstalled: true }));
  const connect = async (node: number, clientId: string, change: IClientOptions = {}): Promise<MqttClient> => {
    const common = { ...cluster.endpointOf(node), protocolVersion: 5, reconnectPeriod: 0, keepalive: 0 } as const;
    const client = await connectAsync({ ...common, clientId, ...change });
    stack.defer(() => void client.end(true));
    return client;
  };
  const sample = () => ({
    at: performance.now(),
    batches,
    nodes: cpuMicroseconds(cluster.numbers.map((each) => cluster.pidOf(each, "node"))),
    etcd: cpuMicroseconds(cluster.storing.map((each) => cluster.pidOf(each, "etcd"))),
  });
  const print = (row: object): void => void process.stdout.write(`${JSON.stringify({ nodes, ...row })}\n`);

  // The nodes start their spare threads meanwhile.
  await sleep(5000);
  const [clean, stored] = [await connect(0, "clean"), await connect(0, "stored", persistent)];
  const requests = {
    "connect-clean": (index) => connect(0, `c${index}`),
    "connect-takeover": (index) => connect(1, `c${index}`),
    "connect-persistent": (index) => connect(0, `p${index}`, persistent),
    "connect-same-node": (index) => connect(0, `p${index}`, persistent),
    "connect-move": (index) => connect(1, `p${index}`, persistent),
    "subscribe-clean": (index) => clean.subscribeAsync(`c/${index}`, { qos: 1 }),
    "subscribe-persistent": (index) => stored.subscribeAsync(`p/${index}`, { qos: 1 }),
    "publish-without-commit": () => clean.publishAsync("none", "x", { qos: 1 }),
    // For an offline session on the same node, which takes one commit and no mesh message.
    "publish-with-commit": () => clean.publishAsync("queued", "x", { qos: 1 }),
  } satisfies Record<string, Request>;
  const offline = await connect(0, "offline", persistent);
  await offline.subscribeAsync("queued", { qos: 1 });
  await offline.endAsync();
  // Warms up the compiler.
  for (const request of Object.values(requests)) await medianMilliseconds(request, count, count);
  await sleep(1000);
  const idleStart = sample();
  await sleep(2000);
  const idleEnd = sample();

  for (const [name, request] of Object.entries(requests)) {
    const start = sample();
    const latency_ms = await medianMilliseconds(request, 0, count);
    const end = sample();
    const idleShare = (end.at - start.at) / (idleEnd.at - idleStart.at);
    const each = (key: keyof typeof start): number =>
      Number(((end[key] - start[key] - idleShare * (idleEnd[key] - idleStart[key])) / count).toFixed(1));
    print({ name, latency_ms, nodes_us: each("nodes"), etcd_us: each("etcd"), batches: each("batches") });
  }
  cluster.signal(nodes - 1, "node", "SIGSTOP");
  for (const [name, request] of Object.entries(requests)) {
    // That SUBACK waits for the eviction.
    if (name === "subscribe-persistent") continue;
    print({ name, paused_latency_ms: await medianMilliseconds(request, 2 * count, 3) });
  }
}

if (values.help || !(count >= 1) || !sizes.every((size) => Number.isInteger(size) && size >= 3)) {
  process.stdout.write(usage);
  process.exitCode = values.help ? 0 : 2;
} else {
  for (const nodes of sizes) {
    const folder = mkdtempSync(join(tmpdir(), "akasa-requests-"));
    await measure(nodes, folder).finally(() => rmSync(folder, { recursive: true, force: true, maxRetries: 5 }));
  }
}
