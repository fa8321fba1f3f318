// `akasa start`: runs the broker with its log, HTTP listener, telemetry and signal handlers until shutdown.

import type { Command } from "commander";

import { LogFeed, type Logger, packageVersion, systemClock, AkasaError } from "../../base/mod.ts";
import type { Admin, ConfigControl } from "../../http/mod.ts";
import type { Broker, BrokerServices, ClusterStatus } from "../../broker/mod.ts";
import {
  clientListeners,
  type Config,
  createConfig,
  isLocal,
  type LoadedConfig,
  parseListenerAddress,
} from "../../config/mod.ts";
import { BrokerSignals } from "../broker-signals.ts";
import { asConfigError } from "../config-error.ts";
import {
  ConfigReload,
  openLog,
  type ReadConfig,
  readConfigInThread,
  serveSignals,
  ServiceManager,
} from "../../daemon/mod.ts";
import { ExitCode } from "../exit-code.ts";
import { loadConfigFile } from "../load-config-file.ts";
import { orNoFolder } from "../or-no-folder.ts";
import { warningLine } from "../output/warning-line.ts";

interface StartOptions {
  readonly config?: string;
}

const more = `
Without --config the broker listens on 127.0.0.1:1883, where only programs on this machine can reach it, and needs no
password. It logs a link to its dashboard. Environment variables can set every key, for example
AKASA_LISTENERS_MQTT_ADDR=127.0.0.1:2883.

SIGHUP reloads the configuration, hook modules and changed files, which are otherwise checked every second.
SIGUSR2 logs broker statistics.
Ctrl-C (SIGINT) or SIGTERM shuts the broker down cleanly; a second one stops it immediately.
A cluster node first moves its clients to the other nodes, for at most cluster.drain_timeout_seconds.
Exit codes: 0 stopped on request; 78 invalid configuration, nothing was started; 1 any other error.
`;

/** `akasa start` */
export function addStart(program: Command, signals: BrokerSignals | null): void {
  program
    .command("start")
    .description("Start the broker.")
    .option("-c, --config <file>", "configuration file (YAML); akasa default-config prints one")
    .addHelpText("after", more)
    .action((options: StartOptions) => start(options, signals ?? new BrokerSignals(process)));
}

async function start(options: StartOptions, signals: BrokerSignals): Promise<void> {
  const { stop } = signals;
  const loaded = loadConfigFile(options.config);
  const { config, warnings } = loaded;
  const log = await openLog(config);
  const logger = new LogFeed(log.logger);
  for (const warning of warnings) logger.warn(`configuration: ${warningLine(warning)}`);
  const reloadOf = (broker: Broker, onReload: () => Promise<void>): ConfigReload => {
    const source = { file: options.config, env: process.env };
    const load = (): Promise<ReadConfig> => readConfigInThread(options.config);
    const setLevel = (wanted: Config["log_level"]): void => log.logger.setLevel(wanted);
    const reloadRest = async (): Promise<void> => {
      log.reopen();
      await onReload();
    };
    return new ConfigReload({ broker, source, load, started: loaded, setLevel, onReload: reloadRest });
  };
  const left = Promise.withResolvers<string>();
  const onLeft = (): void => left.resolve("left its cluster");
  const hasListeners = hasExplicitListeners(options);
  const running: Broker[] = [];
  const onBroker = (broker: Broker): void => void running.push(broker);
  const started = await Promise.race([
    orNoFolder(config.data_dir, () => startAll(loaded, { logger, hasListeners, reloadOf, onLeft, onBroker })),
    stop,
  ]);
  if (typeof started === "string") {
    // The store is crash-safe, but the level `interval` may already hold the messages of the first clients.
    await running[0]?.stop();
    logger.info("stopped before it was ready", { signal: started });
    await log.close();
    process.exit(ExitCode.success);
  }
  const { broker, admin, reload } = started;
  for (const { name, address } of broker.listeners) logger.info("listening", { listener: name, address });
  if (admin !== null) logger.info("listening", { listener: "http", address: admin.address });
  const logLoginLink = (): void => {
    const link = admin?.offerLink() ?? null;
    if (link !== null) logger.info("dashboard login link (single use, valid for one hour)", { link });
  };
  logLoginLink();
  logAuthenticationStatus(loaded, options, logger);
  const telemetry = await startTelemetry(loaded, broker, logger);
  serveSignals(signals, { broker, config: reload, logger, onReloaded: logLoginLink });
  const manager = serviceManager(broker, logger);
  await manager?.ready();
  const signal = await Promise.race([stop, left.promise]);
  logger.info("stopping", { signal });
  await manager?.stopping();
  if (broker.cluster !== null) await broker.changeDrain({ kind: "shutdown" });
  const deadline = systemClock.now() + config.shutdown_timeout_seconds * 1000;
  telemetry.stop();
  await broker.stop();
  // Stopped last, so that /health reports the shutdown.
  await admin?.stop(Math.max(0, deadline - systemClock.now()));
  logger.info("stopped");
  await log.close();
}

interface Started {
  readonly broker: Broker;
  readonly admin: Admin | null;
  readonly reload: ConfigReload;
}

interface StartDependencies {
  readonly logger: LogFeed;
  readonly hasListeners: boolean;
  readonly reloadOf: (broker: Broker, onReload: () => Promise<void>) => ConfigReload;
  readonly onLeft: () => void;
  /** Called when the broker accepts clients, before the HTTP listener starts. */
  readonly onBroker: (broker: Broker) => void;
}

async function startAll(
  loaded: LoadedConfig,
  { logger, hasListeners, reloadOf, onLeft, onBroker }: StartDependencies,
): Promise<Started> {
  const { config } = loaded;
  // A node that is evicted during startup joins again, and then reports through another function.
  let status: (() => ClusterStatus) | null = null;
  const joining: { admin: Admin | null } = { admin: null };
  const onJoining = async (current: () => ClusterStatus): Promise<void> => {
    status = current;
    joining.admin ??= await startJoiningAdmin(config, () => (status ?? current)(), logger);
  };
  try {
    const broker = await startBroker(loaded, {
      logger,
      onLeft,
      ...(config.listeners.http === null ? {} : { onJoining }),
    });
    onBroker(broker);
    let admin: Admin | null = null;
    const reload = reloadOf(broker, async () => admin?.reload());
    const services = { broker, logger, log: logger, control: reload, replaces: joining.admin };
    admin = hasListeners ? await startAdmin(loaded, services) : await startDashboard(loaded, services);
    return { broker, admin, reload };
  } finally {
    await joining.admin?.stop();
  }
}

/**
 * Opens the HTTP listener of a cluster node before it joins, so that probes and operators can see what it waits for.
 */
async function startJoiningAdmin(config: Config, status: () => ClusterStatus, logger: Logger): Promise<Admin | null> {
  const listener = config.listeners.http;
  if (listener === null) return null;
  const http = await import("../../http/mod.ts");
  const admin = await http.startJoiningAdmin({
    listener,
    nodeId: config.node_id,
    version: packageVersion(),
    status,
    logger,
  });
  logger.info("serving health checks while the node joins its cluster", { address: admin.address });
  return admin;
}

interface AdminServices {
  readonly broker: Broker;
  readonly logger: LogFeed;
  readonly log: LogFeed;
  readonly control: ConfigControl;
  readonly replaces: Admin | null;
}

/** True if listeners are configured explicitly, in which case no others are opened. */
function hasExplicitListeners({ config: file }: StartOptions): boolean {
  return file !== undefined || Object.keys(process.env).some((name) => name.startsWith("AKASA_LISTENERS_"));
}

/** The dashboard's address if there is no configuration. */
const dashboardAddress = "127.0.0.1:8881";

/**
 * Opens the dashboard of a broker that was started without a configuration. If that fails, the broker keeps running.
 */
async function startDashboard({ config }: LoadedConfig, services: AdminServices): Promise<Admin | null> {
  // All other keys have their defaults.
  const listener = createConfig({ listeners: { ...config.listeners, http: { addr: dashboardAddress } } }).listeners
    .http;
  if (listener === null) return null;
  const http = await import("../../http/mod.ts");
  const nodeInfo = { nodeId: config.node_id, version: packageVersion() };
  try {
    return await http.startAdmin({ listener, ...nodeInfo, ...services, offersLink: true });
  } catch (error) {
    if (!(error instanceof AkasaError)) throw error;
    services.logger.warn("no dashboard", { reason: error.message });
    return null;
  }
}

async function startBroker({ config }: LoadedConfig, services: BrokerServices): Promise<Broker> {
  // Loaded on demand, so that `akasa --help` does not load the broker.
  const broker = await import("../../broker/mod.ts");
  try {
    return await broker.startBroker(config, services);
  } catch (error) {
    throw asConfigError(error);
  }
}

/** Opens the HTTP listener if one is configured. Stops the broker if that fails. */
async function startAdmin({ config }: LoadedConfig, services: AdminServices): Promise<Admin | null> {
  const listener = config.listeners.http;
  if (listener === null) return null;
  const admin = await import("../../http/mod.ts");
  try {
    return await admin.startAdmin({ listener, nodeId: config.node_id, version: packageVersion(), ...services });
  } catch (error) {
    await services.broker.stop();
    throw asConfigError(error);
  }
}

/** Returns null unless systemd expects notifications. */
function serviceManager(broker: Broker, logger: Logger): ServiceManager | null {
  const { env } = process;
  if (env["NOTIFY_SOCKET"] === undefined) return null;
  return new ServiceManager({ env, clock: systemClock, logger, lives: () => broker.read() });
}

/** Starts the OTLP exporters that are configured. */
async function startTelemetry({ config }: LoadedConfig, broker: Broker, logger: Logger): Promise<{ stop(): void }> {
  const { otlp_url: url, otlp_traces_url: tracesUrl, otlp_interval_seconds: intervalSeconds, node_id: nodeId } = config;
  if (url === null && tracesUrl === null) return { stop: () => {} };
  const { Telemetry, TraceExport } = await import("../../telemetry/mod.ts");
  const options = { broker, build: { nodeId, version: packageVersion() }, headers: config.otlp_headers ?? {}, logger };
  const metrics = url === null ? null : new Telemetry({ ...options, url, intervalSeconds });
  const traces = tracesUrl === null ? null : new TraceExport({ ...options, url: tracesUrl });
  return {
    stop() {
      metrics?.stop();
      traces?.stop();
    },
  };
}

function logAuthenticationStatus({ config }: LoadedConfig, options: StartOptions, logger: Logger): void {
  if (config.auth.enable) return;
  const addresses = clientListeners(config.listeners).map(({ settings }) => parseListenerAddress(settings.addr));
  if (addresses.some((address) => address !== null && !isLocal(address))) {
    logger.warn("authentication is disabled (auth.enable is false); any client that reaches a listener may connect");
  } else if (options.config === undefined) {
    logger.info("no configuration file; listening on loopback without authentication");
  }
}
