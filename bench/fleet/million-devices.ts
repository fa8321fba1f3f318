// Runs a large fleet on one node, from its first connections to a recovery from kill -9.
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { makeApiKey } from "../../src/admin/http/mod.ts";
import { ApiClient } from "../api/api-client.ts";
import { type BrokerProcess, freePort, startBroker, untilReady } from "../harness/broker-process.ts";
import { Bystander } from "../bystander/bystander.ts";
import { CostMeter } from "./cost-meter.ts";
import { RotatingFleet } from "./rotating-fleet.ts";
import { positive, selectPeer } from "../harness/options.ts";
import { asBuilt } from "../peers.ts";
import { memoryOf } from "../harness/process-memory.ts";

const usage = `node bench/fleet/million-devices.ts [options]

Each device has a persistent session, two subscriptions and a retained state. The devices connect in rotation, and get
commands and a broadcast. Then come the dashboard's lists, a backup, and a restart after kill -9. Finally, random
devices connect again and check their messages. All messages have 200 bytes and QoS 1. A bystander pings every 5 ms.

Prints the broker's costs per device for each phase (Linux only). Fails if a message is missing or out of order.
TMPDIR must be on a disk. Akasa runs from its build if that is current (npm run build).
Above 500,000 devices, it raises and prints three limits. Each million needs a heap limit of 4 GB, which is the default
with 16 GB of RAM. Otherwise set NODE_OPTIONS=--max-old-space-size=4096.

  --devices N    default 1000000
  --connected N  devices that are connected at a time (default 15000)
  --returning N  devices that connect after the restart (default 200000)
  --commands N   commands per device, up to 200 (default 2)
  --peer NAME    default akasa; akasa@FOLDER is another checkout
  --set LINE     a line for the configuration, such as 'shards: 2'; can be repeated
`;

const { values } = parseArgs({
  options: {
    devices: { type: "string", default: "1000000" },
    connected: { type: "string", default: "15000" },
    returning: { type: "string", default: "200000" },
    commands: { type: "string", default: "2" },
    peer: { type: "string", default: "akasa" },
    set: { type: "string", multiple: true, default: [] },
    help: { type: "boolean", default: false },
  },
});
const devices = Math.ceil(positive(values.devices, "devices"));
const connected = Math.min(devices, Math.ceil(positive(values.connected, "connected")));
const returning = Math.min(devices, Math.ceil(positive(values.returning, "returning")));
const commands = positive(values.commands, "commands");
const fleet = new RotatingFleet(devices, connected);
const worst = { rssBytes: 0, pingMilliseconds: 0 };
const stallSeconds = 180;

// A million devices exceed three default limits. A retained state counts as about 1,330 bytes.
const limit = devices + 1000;
const raised = [`max_sessions: ${limit}`, `max_retained_messages: ${limit}`, `max_retained_bytes: ${limit * 1500}`];
const settings = [...(devices > 500_000 ? raised : []), ...values.set];

const dashboardPaths = [
  "/api/v1/node",
  "/api/v1/status",
  "/api/v1/clients?limit=100",
  "/api/v1/clients?limit=100&sort=clientId",
  "/api/v1/clients?limit=100&sort=connectedAt&order=desc",
  "/api/v1/clients?limit=100&sort=queuedMessages&order=desc&contains=99",
  "/api/v1/subscriptions?limit=100&topic=fleet/commands",
  "/api/v1/retained?limit=100&filter=%23",
  "/metrics",
];

interface Node extends AsyncDisposable {
  readonly broker: BrokerProcess;
  readonly api: ApiClient;
  readonly bystander: Bystander;
}

function print(line: string): void {
  process.stdout.write(`${line}\n`);
}

function secondsSince(start: number): string {
  return `${((performance.now() - start) / 1000).toFixed(1)} s`;
}

/** Starts the broker. Disposal kills it. */
async function startNode(folder: string): Promise<Node> {
  const [{ key, line }, keysFile, port] = [makeApiKey("bench", "admin"), join(folder, "keys"), await freePort()];
  writeFileSync(keysFile, `${line}\n`, { mode: 0o600 });
  const peer = asBuilt(selectPeer(values.peer));
  const http = `listeners: { http: { addr: '127.0.0.1:${port}', keys_file: '${keysFile}' },`;
  const config = peer.config.replace("listeners: {", http) + [`log_to: ${join(folder, "log")}`, ...settings].join("\n");
  const broker = await startBroker({ ...peer, config }, { onAllCores: true, dataFolder: join(folder, "data") });
  broker.child.stderr?.pipe(process.stderr);
  const exited = once(broker.child, "exit");
  await untilReady(broker.child, port, "the API");
  const [api, bystander] = [new ApiClient({ port, key, isProxied: false }), new Bystander(broker.port)];
  const kill = async (): Promise<void> => {
    api[Symbol.dispose]();
    await bystander.stop();
    broker.child.kill("SIGKILL");
    await exited;
    await broker.stop();
    fleet.disconnect();
  };
  return { broker, api, bystander, [Symbol.asyncDispose]: kill };
}

async function phase(
  { broker, bystander }: Node,
  name: string,
  run: (port: number) => Promise<unknown>,
  count = devices,
): Promise<void> {
  const [start, meter] = [performance.now(), new CostMeter(broker.pid)];
  const stall = Promise.withResolvers<never>();
  let { progress } = fleet;
  const watchdog = setInterval(() => {
    if (fleet.progress === progress)
      stall.reject(new Error(`${name} hangs; ${fleet.missing} messages are undelivered`));
    ({ progress } = fleet);
  }, stallSeconds * 1000);
  await Promise.race([run(broker.port), stall.promise]).finally(() => clearInterval(watchdog));
  const ping = (await bystander.latencies()).at(-1) ?? 0;
  const { rss_bytes: rss = 0, rss_peak_bytes: peak = 0 } = memoryOf(broker.pid);
  worst.rssBytes = Math.max(worst.rssBytes, peak);
  worst.pingMilliseconds = Math.max(worst.pingMilliseconds, ping);
  const figures = `RSS ${Math.round(rss / 1e6)} MB, longest ping ${ping.toFixed(0)} ms`;
  print(`${name}: ${secondsSince(start)}, ${meter.each(count)}, ${figures}`);
}

async function untilCrash(folder: string): Promise<void> {
  await using node = await startNode(folder);
  await phase(node, "first connections", (port) => fleet.provision(port));
  for (let round = 1; round <= commands; round++) await phase(node, `command ${round}`, (port) => fleet.command(port));
  await phase(node, "broadcast", (port) => fleet.broadcast(port));
  await phase(node, "dashboard", async () => {
    for (const path of dashboardPaths) await node.api.get(path);
  });
  await phase(node, "backup", () => node.api.get("/api/v1/backup", { onText: () => void fleet.progress++ }));
}

async function afterCrash(folder: string): Promise<void> {
  const start = performance.now();
  await using node = await startNode(folder);
  print(`restart after kill -9: ${secondsSince(start)}, with ${fleet.missing} messages to deliver`);
  await phase(node, `delivery to ${returning} devices`, (port) => fleet.collect(port, returning), returning);
  await phase(node, "retained states", (port) => fleet.readStates(port));
}

async function main(): Promise<void> {
  const openFiles = Number(/^Max open files\s+(\d+)/m.exec(readFileSync("/proc/self/limits", "utf8"))?.[1]);
  if (openFiles < connected + 1000) throw new Error(`raise ulimit -n to ${connected + 1000}, or lower --connected`);
  if (commands > 200) throw new Error("--commands: the maximum is 200");
  const folder = mkdtempSync(join(tmpdir(), "akasa-fleet-"));
  writeFileSync(join(folder, "log"), "");
  process.once("exit", (code) => {
    // The broker's log names the limit that a failed run has reached.
    if (code !== 0) process.stderr.write(readFileSync(join(folder, "log"), "utf8").slice(-3000));
    rmSync(folder, { recursive: true, force: true, maxRetries: 3 });
  });
  print(`${devices} devices, ${connected} connected; settings: ${settings.join(", ") || "default"}`);
  await untilCrash(folder);
  await afterCrash(folder);
  const figures = `peak RSS ${Math.round(worst.rssBytes / 1e6)} MB, longest ping ${worst.pingMilliseconds.toFixed(0)} ms`;
  print(`total: ${secondsSince(0)}, ${figures}, no loss at ${returning} devices, ${fleet.duplicates} duplicates`);
}

// exit() also stops the broker.
for (const signal of ["SIGINT", "SIGTERM"] as const) process.once(signal, () => process.exit(1));

if (values.help) process.stdout.write(usage);
else await main();
