// `akasa start`: runs the broker with its log, HTTP listener, telemetry and signal handlers until shutdown.

import { existsSync } from "node:fs";
import type { Command } from "commander";

import { AkasaError, LogFeed, type Logger, packageVersion, systemClock, within } from "../../../foundation/base/mod.ts";
import type { Admin, ConfigControl } from "../../http/mod.ts";
import type { Broker, BrokerServices, ClusterStatus } from "../../../server/broker/mod.ts";
import {
  acmeFilesOf,
  clientListeners,
  type Config,
  type ConfigWarning,
  inWorkingDirectory,
  isLocal,
  isPackagedFile,
  type LoadedConfig,
  parseListenerAddress,
  securityWarnings,
  usesClusterCa,
} from "../../../foundation/config/mod.ts";
import { BrokerSignals } from "../broker-signals.ts";
import { asConfigError } from "../config-error.ts";
import {
  ConfigReload,
  ExitDeadline,
  openLog,
  ProblemWatch,
  type ReadConfig,
  readConfigInThread,
  serveJoiningStatus,
  serveLocalCommands,
  serveSignals,
  ServiceManager,
  watchRenames,
} from "../../daemon/mod.ts";
import { BrokerReader } from "../../problems/mod.ts";
import { ExitCode } from "../exit-code.ts";
import { isInitUnfinished } from "../join/unfinished-init.ts";
import { asRootOption, loadConfigAsOwner } from "../load-config-file.ts";
import { orNoFolder } from "../or-no-folder.ts";
import { CommandError } from "../report-error.ts";
import { warningLine } from "../output/warning-line.ts";

interface StartOptions {
  readonly config?: string;
  readonly asRoot?: boolean;
}

/** The time after the shutdown timeout for closing the store. A node also leaves its cluster and stops etcd. */
const graceSeconds = { standalone: 1, node: 4 } as const;

/** A flush that takes longer is waiting for a checkpoint, and stopping the broker ends that wait. */
const earlyFlushMilliseconds = 500;

const more = `
Without --config the broker listens on 127.0.0.1:1883, where only programs on this machine can reach it, and needs no
password. It logs a link to its dashboard, and keeps what you create there in ./akasa-data. To accept other machines,
run akasa init. Environment variables can set every key, for example AKASA_LISTENERS_MQTT_ADDR=127.0.0.1:2883.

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
    .option("-c, --config <file>", "configuration file (YAML); akasa init writes one")
    .option(...asRootOption)
    .addHelpText("after", more)
    .action((options: StartOptions) => start(options, signals ?? new BrokerSignals(process)));
}

async function start(options: StartOptions, signals: BrokerSignals): Promise<void> {
  const { stop } = signals;
  const loaded = loadConfigAsOwner(options.config, { ...options, isStart: true });
  const { config, warnings } = loaded;
  if (isInitUnfinished(config))
    throw new CommandError(ExitCode.config, "akasa cluster init was interrupted; the data is intact, so repeat it");
  const log = await openLog(config);
  const logger = new LogFeed(log.logger);
  const loggedByBroker = securityWarnings(config);
  for (const warning of warnings) {
    if (!isAmong(loggedByBroker, warning)) logger.warn(`configuration: ${warningLine(warning)}`);
  }
  if (config.cluster?.witness === true) {
    await (await import("../run-witness.ts")).runWitness({ ...config, cluster: config.cluster }, logger, stop);
    await log.close();
    process.exit(ExitCode.success);
  }
  const reloadOf = (broker: Broker, onReload: () => Promise<void>): ConfigReload => {
    const source = { file: options.config, env: process.env, hasStartDefaults: true };
    const load = async (): Promise<ReadConfig> => {
      const read = await readConfigInThread(options.config);
      const added = read.warnings.filter((warning) => !isAmong(warnings, warning));
      for (const warning of added) logger.warn(`configuration: ${warningLine(warning)}`);
      return read;
    };
    const setLevel = (wanted: Config["log_level"]): void => log.logger.setLevel(wanted);
    const reloadRest = async (): Promise<void> => {
      log.reopen();
      await onReload();
    };
    return new ConfigReload({ broker, source, load, started: loaded, logger, setLevel, onReload: reloadRest });
  };
  const left = Promise.withResolvers<string>();
  const onLeft = (): void => left.resolve("left its cluster");
  const running: Broker[] = [];
  const onBroker = (broker: Broker): void => void running.push(broker);
  const watch = new ProblemWatch(systemClock);
  const exit = new ExitDeadline(config.shutdown_timeout_seconds, () => {
    logger.warn("shutdown timed out; exiting");
    return log.close();
  });
  const stopSeconds = config.shutdown_timeout_seconds + graceSeconds[config.cluster === null ? "standalone" : "node"];
  void Promise.race([stop, left.promise]).then(() =>
    exit.limitTo(stopSeconds + (config.cluster?.drain_timeout_seconds ?? 0)),
  );
  const started = await Promise.race([
    orNoFolder(config.data_dir, () => startAll(loaded, { logger, options, reloadOf, onLeft, onBroker, watch, exit })),
    stop,
  ]).catch((error: unknown) => {
    const isTaken = error instanceof AkasaError && error.code === "address_in_use";
    // systemd does not retry this exit code. A retry would take the port, without passwords, when its broker restarts.
    throw isTaken && isPackagedFile(options.config ?? "") ? new CommandError(ExitCode.config, error.message) : error;
  });
  if (typeof started === "string") {
    // The store is crash-safe, but the level `interval` may already hold the messages of the first clients.
    await (running[0]?.stop() ?? exit.flush());
    logger.info("stopped before it was ready", { signal: started });
    await log.close();
    process.exit(ExitCode.success);
  }
  const { broker, admin, reload, read } = started;
  // The metric history of the API takes snapshots already.
  if ((admin?.serveLocal ?? null) === null) watch.start(read, config);
  const joins = usesClusterCa(config) ? await startJoins(started, logger) : null;
  const localCommands = await serveLocalCommands({ broker, admin, read, control: reload, log: logger });
  for (const { name, address } of broker.listeners) logger.info("listening", { listener: name, address });
  if (admin !== null) logger.info("listening", { listener: "http", address: admin.address });
  const logLoginLink = (): void => {
    const link = admin?.offerLink() ?? null;
    // Not through the feed, in which a viewer could read the link.
    if (link !== null) log.logger.info("dashboard login link (single use, valid for one hour)", { link });
  };
  logLoginLink();
  if (admin !== null && config.managed_files && options.config !== undefined)
    logger.info("akasa dashboard prints a login link");
  await logAuthenticationStatus(loaded, options, logger);
  const telemetry = await startTelemetry(loaded, started, logger);
  const renames = watchRenames(config, { broker, control: reload, logger }, systemClock);
  serveSignals(signals, { broker, config: reload, logger, onReloaded: logLoginLink });
  const manager = serviceManager(broker, logger);
  await manager?.ready();
  const signal = await Promise.race([stop, left.promise]);
  logger.info("stopping", { signal });
  watch.stop();
  renames?.cancel();
  joins?.[Symbol.dispose]();
  await manager?.stopping();
  if (broker.cluster !== null) await broker.changeDrain({ kind: "shutdown" });
  exit.limitTo(stopSeconds);
  const deadline = systemClock.now() + config.shutdown_timeout_seconds * 1000;
  telemetry.stop();
  // Plugins stop before the store does, and could block the event loop.
  if (exit.isHeld) await within(systemClock, earlyFlushMilliseconds, broker.call("flushStore", null));
  await broker.stop();
  // Stopped last, so that /health reports the shutdown.
  await admin?.stop(Math.max(0, deadline - systemClock.now()));
  await localCommands.stop();
  logger.info("stopped");
  await log.close();
}

interface Started {
  readonly broker: Broker;
  readonly admin: Admin | null;
  readonly reload: ConfigReload;
  /** The one reader that tracks and logs the problems. */
  readonly read: BrokerReader["read"];
}

interface StartDependencies {
  readonly logger: LogFeed;
  readonly options: StartOptions;
  readonly reloadOf: (broker: Broker, onReload: () => Promise<void>) => ConfigReload;
  readonly watch: ProblemWatch;
  readonly exit: ExitDeadline;
  readonly onLeft: () => void;
  /** Called when the broker accepts clients, before the HTTP listener starts. */
  readonly onBroker: (broker: Broker) => void;
}

async function startAll(
  loaded: LoadedConfig,
  { logger, options, reloadOf, onLeft, onBroker, watch, exit }: StartDependencies,
): Promise<Started> {
  const { config } = loaded;
  // A node that is evicted during startup joins again, and then reports through another function.
  let status: (() => ClusterStatus) | null = null;
  const joining: { admin: Admin | null; commands: { stop(): Promise<void> } | null } = { admin: null, commands: null };
  const onJoining = async (current: () => ClusterStatus): Promise<void> => {
    status = current;
    joining.commands ??= await serveJoiningStatus(config, () => (status ?? current)(), logger);
    joining.admin ??= await startJoiningAdmin(config, () => (status ?? current)(), logger);
  };
  try {
    const broker = await startBroker(loaded, {
      logger,
      onLeft,
      onJoining,
      onStatistics: watch.onStatistics,
      onBuffering: exit.onBuffering,
    });
    onBroker(broker);
    let admin: Admin | null = null;
    const reload = reloadOf(broker, async () => admin?.reload());
    const services = { broker, logger, log: logger, problemLog: logger, control: reload, replaces: joining.admin };
    admin = await startAdmin(loaded, services, options);
    const build = { nodeId: config.node_id, version: packageVersion() };
    const read =
      admin?.read ?? new BrokerReader({ ...services, build, clock: systemClock, faults: () => reload.faults }).read;
    return { broker, admin, reload, read };
  } finally {
    await joining.admin?.stop();
    await joining.commands?.stop();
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
    acme: acmeFilesOf(config),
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
  readonly problemLog: Logger;
  readonly control: ConfigControl;
  readonly replaces: Admin | null;
}

/** True if listeners are configured explicitly, in which case no others are opened. */
function hasExplicitListeners({ config: file }: StartOptions): boolean {
  return file !== undefined || Object.keys(process.env).some((name) => name.startsWith("AKASA_LISTENERS_"));
}

async function startBroker({ config }: LoadedConfig, services: BrokerServices): Promise<Broker> {
  // Loaded on demand, so that `akasa --help` does not load the broker.
  const broker = await import("../../../server/broker/mod.ts");
  try {
    return await broker.startBroker(config, services);
  } catch (error) {
    throw asConfigError(error);
  }
}

/**
 * Opens the HTTP listener if one is configured. If that fails, stops the broker, unless the listener is the dashboard
 * that a broker without a configuration opens unasked.
 */
async function startAdmin(
  { config }: LoadedConfig,
  services: AdminServices,
  options: StartOptions,
): Promise<Admin | null> {
  const listener = config.listeners.http;
  if (listener === null) return null;
  const http = await import("../../http/mod.ts");
  const isOptional = !hasExplicitListeners(options);
  // A link in the log is the only login of a new broker. Configured accounts make it unnecessary.
  const hasAccounts = ["KEYS_FILE", "USERS_FILE", "PROXY_USER_HEADER"].some(
    (key) => `AKASA_LISTENERS_HTTP_${key}` in process.env,
  );
  const address = parseListenerAddress(listener.addr);
  const isBare = options.config === undefined && config.managed_files && !hasAccounts;
  const offersLink = isOptional || (isBare && address !== null && isLocal(address));
  try {
    return await http.startAdmin({
      listener,
      acme: acmeFilesOf(config),
      nodeId: config.node_id,
      version: packageVersion(),
      ...services,
      offersLink,
    });
  } catch (error) {
    if (isOptional && error instanceof AkasaError) {
      services.logger.warn("no dashboard", { reason: error.message });
      return null;
    }
    await services.broker.stop();
    throw asConfigError(error);
  }
}

/** Opens the join port. A failure is only logged, because clients do not need the port. */
async function startJoins({ broker, reload }: Started, logger: Logger): Promise<Disposable | null> {
  const { serveJoins } = await import("../../http/mod.ts");
  return serveJoins({ broker, control: reload, clock: systemClock, logger }).catch((error: unknown) => {
    logger.error("cannot open the join port; machines must join through another node", { reason: String(error) });
    return null;
  });
}

/** Returns null unless systemd expects notifications. */
function serviceManager(broker: Broker, logger: Logger): ServiceManager | null {
  const { env } = process;
  if (env["NOTIFY_SOCKET"] === undefined) return null;
  return new ServiceManager({ env, clock: systemClock, logger, lives: () => broker.stats() });
}

/** Starts the OTLP exporters that are configured. */
async function startTelemetry(
  { config }: LoadedConfig,
  { broker, read }: Started,
  logger: Logger,
): Promise<{ stop(): void }> {
  const { otlp_url: url, otlp_traces_url: tracesUrl, otlp_interval_seconds: intervalSeconds, node_id: nodeId } = config;
  if (url === null && tracesUrl === null) return { stop: () => {} };
  const { Telemetry, TraceExport } = await import("../../telemetry/mod.ts");
  const options = { broker, build: { nodeId, version: packageVersion() }, headers: config.otlp_headers ?? {}, logger };
  const metrics = url === null ? null : new Telemetry({ ...options, read, url, intervalSeconds });
  const traces = tracesUrl === null ? null : new TraceExport({ ...options, url: tracesUrl });
  return {
    stop() {
      metrics?.stop();
      traces?.stop();
    },
  };
}

function isAmong(warnings: readonly ConfigWarning[], { key, message }: ConfigWarning): boolean {
  return warnings.some((other) => other.key === key && other.message === message);
}

async function logAuthenticationStatus({ config }: LoadedConfig, options: StartOptions, logger: Logger): Promise<void> {
  if (options.config === undefined && existsSync(inWorkingDirectory.file)) {
    logger.warn(
      `${inWorkingDirectory.file} is not used; to use it, run akasa start --config ${inWorkingDirectory.file}`,
    );
  }
  const { anonymous_file: file } = config;
  const { enable } = config.auth;
  if (
    enable &&
    (file === null || !(await (await import("../../../security/authentication/mod.ts")).readAnonymousFile(file)))
  )
    return;
  const addresses = clientListeners(config.listeners).map(({ settings }) => parseListenerAddress(settings.addr));
  if (addresses.some((address) => address !== null && !isLocal(address))) {
    const cause = enable ? "anonymous_file says allow" : "auth.enable is false";
    logger.warn(`authentication is disabled (${cause}); any client that reaches a listener may connect`);
  } else if (options.config === undefined) {
    logger.info("no configuration file; listening on loopback without authentication");
  }
}
