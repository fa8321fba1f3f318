import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { LogFeed, type Logger, packageVersion, silentLogger } from "../src/foundation/base/mod.ts";
import { type Broker, startBroker } from "../src/server/broker/mod.ts";
import { loadConfig } from "../src/foundation/config/mod.ts";
import { ConfigReload, readConfigOf } from "../src/admin/daemon/mod.ts";
import { type Admin, startAdmin } from "../src/admin/http/mod.ts";
import { type DemoFiles, writeDemoFiles } from "./demo-files.ts";
import { startFactory } from "./factory.ts";
import { startFaults } from "./faults.ts";
import { startHome } from "./home.ts";
import { type Scale, scene } from "./scene.ts";
import { canListen, Simulation } from "./simulation.ts";
import { startStreams } from "./streams.ts";

/** Options of {@link startDemo}. */
export interface DemoOptions {
  /** Default: `full`. */
  readonly scale?: Scale;
  /** Seeds the sensor values. Default: 1. */
  readonly seed?: number;
  /** The preferred ports. A port that is in use is replaced by a free port. Default: free ports. */
  readonly ports?: { readonly mqtt: number; readonly http: number };
  /** Top-level configuration keys to add or replace, such as `shards`. */
  readonly settings?: Readonly<Record<string, unknown>>;
  /** Keys to add to `listeners.http`, such as `base_path`. */
  readonly http?: Readonly<Record<string, unknown>>;
  /** Default: the log is available only through the API. */
  readonly logger?: Logger;
}

/** A running demo. Disposing of it stops the clients and the broker, and deletes the folder. */
export interface Demo extends DemoFiles, AsyncDisposable {
  readonly broker: Broker;
  /** The address of the dashboard and the API: `http://127.0.0.1:port`. */
  readonly url: string;
  /** The address of the MQTT listener. */
  readonly host: string;
  readonly port: number;
  /** The temporary folder with the configuration and the data. */
  readonly folder: string;
  /** Returns a new single-use link that logs in as an administrator. */
  loginLink(): string;
}

const host = "127.0.0.1";

/**
 * Starts a broker on loopback and the simulated devices, all in this process. Resolves when every situation of
 * {@link scene} exists. It reads no configuration file and no `AKASA_` variable of the user.
 */
export async function startDemo(options: DemoOptions = {}): Promise<Demo> {
  const { scale = "full", seed = 1, ports = { mqtt: 0, http: 0 }, settings = {}, http = {} } = options;
  await using resources = new AsyncDisposableStack();
  const folder = mkdtempSync(join(tmpdir(), "akasa-demo-"));
  const removeFolder = (): void => rmSync(folder, { recursive: true, force: true, maxRetries: 3 });
  process.once("exit", removeFolder);
  resources.defer(() => {
    process.off("exit", removeFolder);
    removeFolder();
  });
  const [mqttPort, httpPort] = [await availablePort(ports.mqtt), await availablePort(ports.http)];
  const files = writeDemoFiles(folder, { mqttPort, httpPort, settings, http });
  const { broker, admin } = await startServers(files.configFile, options.logger ?? silentLogger, resources);
  const port = broker.listeners[0]?.port ?? mqttPort;
  await until("the flow to start", async () =>
    (await broker.call("flows", null)).some(({ state }) => state === "running"),
  );
  const simulation = resources.use(new Simulation({ port, passwords: files.passwords, seed }));
  await Promise.all([
    startHome(simulation),
    startFactory(simulation, scale),
    startFaults(simulation, scale),
    startStreams(simulation),
  ]);
  await until("the dead letters", async () => {
    const result = await broker.call("queue", { name: scene.queue.name });
    return result.ok && result.queue.deadLetters === scene.queue.deadLetters;
  });
  await until("the tablets to be offline", async () => {
    const { items } = await broker.call("clients", { state: "offline", search: "tablet-" });
    return items.length === scene.offline.sessions;
  });
  await until("the identifier conflict", async () => (await broker.call("clientConflicts", {})).items.length > 0);
  const owned = resources.move();
  const url = `http://${admin.address}`;
  return {
    ...files,
    broker,
    url,
    host,
    port,
    folder,
    loginLink: () => admin.offerLink() ?? url,
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  };
}

async function availablePort(preferred: number): Promise<number> {
  return preferred !== 0 && (await canListen(host, preferred)) ? preferred : 0;
}

async function startServers(
  file: string,
  logger: Logger,
  resources: AsyncDisposableStack,
): Promise<{ readonly broker: Broker; readonly admin: Admin }> {
  const source = { file, env: {} };
  const started = loadConfig(source);
  const { config } = started;
  const listener = config.listeners.http;
  if (listener === null) throw new Error("the demo needs an HTTP listener");
  const log = new LogFeed(logger);
  const broker = resources.use(await startBroker(config, { logger: log }));
  const control = new ConfigReload({
    broker,
    source,
    started,
    load: async () => readConfigOf(loadConfig(source).config),
    logger: log,
    setLevel: () => {},
  });
  const build = { nodeId: config.node_id, version: packageVersion() };
  const admin = await startAdmin({ listener, broker, ...build, logger: log, log, control, offersLink: true });
  resources.defer(() => admin.stop());
  return { broker, admin };
}

async function until(what: string, holds: () => Promise<boolean>): Promise<void> {
  const deadline = performance.now() + 60_000;
  while (!(await holds())) {
    if (performance.now() > deadline) throw new Error(`timed out waiting for ${what}`);
    await sleep(20);
  }
}
