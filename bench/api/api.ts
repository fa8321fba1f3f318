import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { constants, setPriority, tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { makeApiKey } from "../../src/admin/http/mod.ts";
import { ApiClient } from "./api-client.ts";
import { type BrokerProcess, freePort, startBroker, untilReady } from "../harness/broker-process.ts";
import { Bystander, latencyLine } from "../bystander/bystander.ts";
import { LoopTimes } from "../bystander/loop-time.ts";
import { buildGenerator, runGenerator } from "../harness/generator.ts";
import { peers } from "../peers.ts";

const usage = `node bench/api/api.ts [--setup NAME]... [--clients N] [--sessions N] [--seconds N]

  Measures client latency during admin activity: the dashboard, paging through lists, /metrics and a backup. One
  client pings every 5 ms. Also prints the longest time that each operation blocked a shard, as reported in /metrics.

  --setup     memory    one shard, durability memory
              local     one shard, durability local
              shards    two shards, durability local
              proxy     one shard; clients and API use the PROXY protocol, and the API uses TLS
              tls       one shard; clients over TLS
              sessions  a page of 100 out of a million sessions (goal: less than 10 ms)
              Default: memory, local, shards and proxy.
  --clients   connected clients (default 15,000)
  --sessions  sessions of the last setup (default 1,000,000)
  --seconds   measured time per activity (default 2)

  Exits with code 1 if a goal is missed. Steps are measured in wall-clock time, so use an idle machine. With as many
  shards as cores, steps also include scheduling delay, because the main thread needs a core to serve HTTP.
`;

const setups = {
  memory: "durability: memory\nshards: 1",
  local: "shards: 1",
  shards: "shards: 2",
  proxy: "shards: 1",
  tls: "shards: 1",
  sessions: "durability: memory\nshards: 1",
} as const;
type SetupName = keyof typeof setups;

const pageMillisecondsMax = 10;
const retainedMessages = 10_000;
/** The number of pages to request from a list of a million entries. */
const pages = 1000;

interface Options {
  readonly setups: readonly SetupName[];
  readonly clients: number;
  readonly sessions: number;
  readonly seconds: number;
}

function readOptions(): Options | null {
  const { values } = parseArgs({
    options: {
      setup: { type: "string", multiple: true, default: ["memory", "local", "shards", "proxy"] },
      clients: { type: "string", default: "15000" },
      sessions: { type: "string", default: "1000000" },
      seconds: { type: "string", default: "2" },
      help: { type: "boolean", default: false },
    },
  });
  if (values.help) return null;
  const isSetup = (name: string): name is SetupName => Object.hasOwn(setups, name);
  const wanted = values.setup.filter(isSetup);
  if (wanted.length < values.setup.length) throw new Error(`--setup: expected ${Object.keys(setups).join(", ")}`);
  const [clients, sessions, seconds] = [values.clients, values.sessions, values.seconds].map(Number) as [
    number,
    number,
    number,
  ];
  return { setups: wanted, clients, sessions, seconds };
}

/** A broker under measurement with its API. */
interface Scene {
  readonly broker: BrokerProcess;
  readonly api: ApiClient;
  /** The TLS listener's port. */
  readonly securePort: number;
}

async function withScene(name: SetupName, body: (scene: Scene) => Promise<void>): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), "akasa-api-"));
  const keysFile = join(folder, "keys");
  const { key, line } = makeApiKey("bench", "admin");
  writeFileSync(keysFile, `${line}\n`);
  const [apiPort, securePort] = [await freePort(), await freePort()];
  const [isProxied, isSecure] = [name === "proxy", name === "tls"];
  const certificate = "cert_file: '{certificate}', key_file: '{key}'";
  const proxy = isProxied ? ", proxy_mode: Normal" : "";
  const config = [
    "listeners:",
    `  mqtt: { addr: '127.0.0.1:{port}'${proxy} }`,
    isSecure ? `  mqtts: { addr: '127.0.0.1:${securePort}', ${certificate} }` : "",
    `  http: { addr: '127.0.0.1:${apiPort}', keys_file: '${keysFile}'${proxy}${isProxied ? `, tls: { ${certificate} }` : ""} }`,
    "data_dir: '{data}'",
    setups[name],
  ].join("\n");
  const peer = peers.get("akasa");
  if (peer === undefined) throw new Error("akasa is not among the peers");
  const broker = await startBroker({ ...peer, config }, { onAllCores: true });
  using api = new ApiClient({ port: apiPort, key, isProxied });
  try {
    // The HTTP listener starts last.
    await untilReady(broker.child, apiPort, "the API");
    await body({ broker, api, securePort });
  } finally {
    await broker.stop();
    rmSync(folder, { recursive: true, force: true });
  }
}

/** Pages through a list. */
async function walk(api: ApiClient, path: string, pagesMax = Infinity): Promise<number[]> {
  const times: number[] = [];
  let after: string | null = null;
  do {
    const rest = after === null ? "" : `&after=${encodeURIComponent(after)}`;
    const { text, milliseconds } = await api.get(`/api/v1${path}${rest}`);
    times.push(milliseconds);
    after = (JSON.parse(text) as { readonly next: string | null }).next;
  } while (after !== null && times.length < pagesMax);
  return times;
}

/** Simulates the dashboard: the requests of its overview page, plus repeated reloads of the client list. */
async function lookAtDashboard(api: ApiClient, milliseconds: number): Promise<void> {
  const over = new AbortController();
  const events = api.get("/api/v1/events", { signal: over.signal, onText: () => {} }).catch(() => {});
  for (const end = performance.now() + milliseconds; performance.now() < end;) {
    await api.get("/api/v1/node");
    await api.get("/api/v1/clients?limit=100");
    await pause(200);
  }
  over.abort();
  await events;
}

async function repeat(milliseconds: number, step: () => Promise<unknown>): Promise<void> {
  for (const end = performance.now() + milliseconds; performance.now() < end;) await step();
}

const pause = (milliseconds: number): Promise<void> => new Promise((resolve) => void setTimeout(resolve, milliseconds));

async function publishRetained(api: ApiClient): Promise<void> {
  for (let at = 0; at < retainedMessages; at += 1000) {
    const topics = Array.from({ length: 1000 }, (_, index) => `state/${(at + index) % 100}/${at + index}`);
    await api.post(
      "/api/v1/messages",
      topics.map((topic) => ({ topic, payload: "on", retain: true })),
    );
  }
}

async function lookAt(name: SetupName, { clients, seconds }: Options): Promise<void> {
  await withScene(name, async ({ broker, api, securePort }) => {
    process.stdout.write(`${name}: ${setups[name].replace("\n", ", ")}, ${clients} clients\n`);
    const isProxied = name === "proxy";
    const ready = Promise.withResolvers<void>();
    const secure = name === "tls" ? { port: securePort, carrier: 1 } : {};
    // Longer than the whole measurement: the load ends when the broker stops.
    const about = { port: broker.port, broker: broker.pid, count: clients, milliseconds: 600_000 };
    const crowd = runGenerator({
      workload: "crowd",
      options: { ...about, ...secure, proxied: isProxied ? 1 : 0 },
      onMark: () => ready.resolve(),
    });
    crowd.catch((error: unknown) => ready.reject(error));
    await ready.promise;
    await publishRetained(api);
    const preface = isProxied ? `PROXY TCP4 192.0.2.3 127.0.0.1 1000 ${broker.port}\r\n` : "";
    const bystander = new Bystander(broker.port, preface);
    const milliseconds = seconds * 1000;
    // A real dashboard runs on another machine, so keep this thread off the broker's core.
    setPriority(constants.priority.PRIORITY_LOW);
    // Exclude the JIT compilation and garbage collection that follow startup.
    await lookAtDashboard(api, 1000);
    for (const path of ["/clients?limit=100", "/subscriptions?topic=crowd/all"]) await walk(api, path, 30);
    await bystander.latencies();
    const longBefore = await longSteps(api);
    const loop = new LoopTimes(broker.pid);
    const works: readonly (readonly [string, () => Promise<unknown>])[] = [
      ["nobody looks", () => pause(milliseconds)],
      ["dashboard", () => lookAtDashboard(api, milliseconds)],
      ["/metrics", () => repeat(milliseconds, () => api.get("/metrics"))],
      ["clients, by 100", () => walk(api, "/clients?limit=100")],
      ["clients, by 1000", () => walk(api, "/clients?limit=1000")],
      ["clients, search", () => repeat(milliseconds / 2, () => walk(api, "/clients?contains=nobody"))],
      ["subscribers of a topic", () => walk(api, "/subscriptions?topic=crowd/all&limit=100")],
      ["retained messages", () => walk(api, "/retained?filter=%23&limit=100")],
      ...(name === "memory" ? [] : ([["backup", () => api.get("/api/v1/backup", { onText: () => {} })]] as const)),
    ];
    for (const [what, work] of works) {
      await work();
      process.stdout.write(`  ${latencyLine(what, await bystander.latencies(), loop.next())}`);
    }
    await tellSteps(api, longBefore);
    await bystander.stop();
    // The generator reports a failure when the broker stops and its clients are disconnected.
    crowd.catch(() => {});
  });
}

/** The number of event loop steps longer than 5 ms since startup. */
async function longSteps(api: ApiClient): Promise<number> {
  const { text } = await api.get("/metrics");
  const counts = text.matchAll(/^akasa_operation_long_steps_total\{.*\} (\d+)$/gm);
  return Array.from(counts, ([, count]) => Number(count)).reduce((sum, count) => sum + count, 0);
}

/**
 * The broker's own report of its longest event loop steps in the last minute.
 * @param before the long steps counted before the measurement
 */
async function tellSteps(api: ApiClient, before: number): Promise<void> {
  const { text } = await api.get("/metrics");
  const steps = Array.from(
    text.matchAll(/^akasa_operation_step_max_seconds\{operation="(\w+)"\} (\S+)$/gm),
    ([, operation = "", seconds]) => ({ operation, milliseconds: Number(seconds) * 1000 }),
  ).toSorted((a, b) => b.milliseconds - a.milliseconds);
  const parts = steps.map(({ operation, milliseconds }) => `${operation} ${milliseconds.toFixed(2)} ms`);
  const long = (await longSteps(api)) - before;
  process.stdout.write(`  longest steps: ${parts.join(", ")}; ${long} of more than 5 ms while it was measured\n`);
}

async function pageMillions({ sessions }: Options): Promise<void> {
  await withScene("sessions", async ({ broker, api }) => {
    await runGenerator({
      workload: "sessions",
      options: { port: broker.port, broker: broker.pid, count: sessions, subscribe: 0, window: 64 },
    });
    await walk(api, "/clients?limit=100", 100);
    const longBefore = await longSteps(api);
    const times = (await walk(api, "/clients?limit=100", pages)).toSorted((a, b) => a - b);
    const at = (part: number): number => times[Math.floor((times.length - 1) * part)] ?? Number.NaN;
    const [median, p99, longest] = [at(0.5), at(0.99), at(1)].map((time) => time.toFixed(2));
    process.stdout.write(
      `${times.length} pages of 100 out of ${sessions} sessions: p50 ${median} ms, p99 ${p99} ms, longest ${longest} ms\n`,
    );
    if (at(0.99) >= pageMillisecondsMax) process.exitCode = 1;
    await tellSteps(api, longBefore);
  });
}

const options = readOptions();
if (options === null) {
  process.stdout.write(usage);
} else {
  buildGenerator();
  for (const name of options.setups) await (name === "sessions" ? pageMillions(options) : lookAt(name, options));
}
