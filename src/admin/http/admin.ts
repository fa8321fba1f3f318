import type { IncomingMessage } from "node:http";
import type { AddressInfo, Socket } from "node:net";
import type { FastifyInstance } from "fastify";
import {
  assert,
  type Clock,
  type Fault,
  FaultLogger,
  type LogFeed,
  type Logger,
  pause,
  silentLogger,
  systemClock,
  WatchedFile,
  within,
  AkasaError,
} from "../../foundation/base/mod.ts";
import type { Broker, ClusterStatus, ListenerStats } from "../../server/broker/mod.ts";
import {
  type AcmeFiles,
  addressMatcher,
  type Config,
  createConfig,
  type HttpListenerConfig,
  isLocal,
  type KnownListeners,
  parseListenerAddress,
} from "../../foundation/config/mod.ts";
import { addApi, addJoiningApi, type CallerDependencies } from "./api.ts";
import { type ApiKeys, readApiKeys } from "./auth/api-keys.ts";
import { currentKeysGate } from "./auth/await-current-keys.ts";
import { ScrapeGuard } from "./auth/scrape-guard.ts";
import { BrowserSessions } from "./auth/browser-sessions.ts";
import type { ConfigControl } from "./config-control.ts";
import { addDashboard } from "./dashboard-files.ts";
import { type Health, healthOf } from "./health.ts";
import { type HttpHandshakes, openHandshakes } from "./handshakes.ts";
import { createHttpApp, headerBytesMax, type HttpAppDependencies } from "./http-app.ts";
import { listen } from "./listen.ts";
import { BrokerReader } from "../problems/mod.ts";
import { Metrics } from "../telemetry/mod.ts";
import type { DashboardUsers } from "./auth/dashboard-users.ts";
import { LocalCommands } from "./auth/local-commands.ts";
import { isRebound } from "./auth/dns-rebinding.ts";

/** Options of {@link startAdmin}. */
export interface AdminOptions {
  readonly listener: HttpListenerConfig;
  /** The broker to expose. The caller starts and stops it. */
  readonly broker: Broker;
  /** The node ID reported by /health and `akasa_build_info`. */
  readonly nodeId: string;
  /** The Akasa version reported by /health and `akasa_build_info`. */
  readonly version: string;
  /** The automatic certificate, for `tls` without `cert_file`. Default: none. */
  readonly acme?: AcmeFiles | null;
  /** Default: no logging. */
  readonly logger?: Logger;
  /** Exposes the log through the API. Default: the log is not exposed. */
  readonly log?: LogFeed;
  /** Receives the start and the end of each problem. Default: problems are not logged. */
  readonly problemLog?: Logger;
  /** Lets the API read and change the configuration and the files that it references. Default: no access. */
  readonly control?: ConfigControl;
  /** Default: the system clock. */
  readonly clock?: Clock;
  /** When the broker started, on the monotonic clock. Default: now. */
  readonly startedAt?: number;
  /** Enables the API without a key file, for the holder of a link from {@link Admin.offerLink}. Default: false. */
  readonly offersLink?: boolean;
  /** The listener from {@link startJoiningAdmin}, which is closed just before this one opens. Default: none. */
  readonly replaces?: Admin | null;
}

/** Options of {@link startJoiningAdmin}. */
export interface JoiningAdminOptions extends Pick<
  AdminOptions,
  "listener" | "nodeId" | "version" | "acme" | "logger" | "clock"
> {
  readonly status: () => ClusterStatus;
}

/** The routes of an HTTP listener. */
interface Routes extends Pick<HttpAppDependencies, "health" | "metrics" | "onLocalProbe">, Pick<Admin, "read"> {
  /** Called only if the API is enabled. */
  readonly addApi: (
    server: FastifyInstance,
    callers: CallerDependencies,
    reloadAccounts: () => Promise<void>,
  ) => Promise<void>;
}

/** What an HTTP listener adds to the statistics of its broker. */
interface OwnState {
  readonly listener: () => ListenerStats | null;
  readonly faults: () => readonly Fault[];
  readonly scrapeGuard?: ScrapeGuard;
}

/** The running HTTP listener of a broker. */
export interface Admin {
  /** Returns the metrics and problems that the listener reports. Null while a node joins its cluster. */
  readonly read: BrokerReader["read"] | null;
  /** `host:port`. If port 0 was configured, this is the port that the operating system assigned. */
  readonly address: string;
  readonly port: number;
  /** Returns a one-time login link for the dashboard, or null unless {@link AdminOptions.offersLink} is set. */
  offerLink(): string | null;
  /**
   * Serves the API with the admin role on a connection whose peer the caller has authenticated. The caller closes the
   * socket. Null if the listener has no API.
   */
  readonly serveLocal: ((socket: Socket) => void) | null;
  /** Reloads the certificates. If the new certificates are invalid, the old certificates stay in use. */
  reload(): Promise<void>;
  /**
   * Closes the listener. Idle connections close immediately and active connections after their response. Any that
   * remain after `timeoutMilliseconds` (default 1000) are destroyed. Call this after the broker has stopped, so that
   * /health reports the shutdown. A second call waits for the first.
   */
  stop(timeoutMilliseconds?: number): Promise<void>;
}

const stopMilliseconds = 1000;
const noKeys: ApiKeys = new Map();

/**
 * Starts the HTTP listener of a running broker. /health and /metrics (unless `metrics_require_key` is set) need no
 * authentication, so bind the listener to loopback or a private network.
 * @throws AkasaError `address_in_use`, `address_not_available`, `permission_denied`, and for certificates
 * `file_missing`, `file_unreadable`, `file_malformed`. Nothing is left running.
 */
export function startAdmin(options: AdminOptions): Promise<Admin> {
  return serve(options, brokerRoutes(options));
}

/** The API of a broker whose HTTP listener is missing or has no API. */
export type LocalApi = Pick<Admin, "stop"> & { readonly serveLocal: NonNullable<Admin["serveLocal"]> };

/**
 * Starts the API for local commands only. Opens no listener.
 * @param read the reader that already tracks the broker's problems, if there is one
 */
export async function startLocalApi(
  options: Omit<AdminOptions, "listener">,
  read: Admin["read"] = null,
): Promise<LocalApi> {
  const { logger = silentLogger, clock = systemClock } = options;
  const { http: listener } = createConfig({
    listeners: { mqtt: { addr: "127.0.0.1:0" }, http: { addr: "127.0.0.1:0", prometheus: false } },
  }).listeners;
  assert(listener !== null, "the configuration has an HTTP listener");
  const {
    health,
    metrics,
    addApi: addRoutes,
  } = brokerRoutes({ ...options, listener }, read)({ listener: () => null, faults: () => [] });
  const callers = localCallers(logger, clock);
  const extend = async (server: FastifyInstance): Promise<void> => {
    let ratesKnownAt = Infinity;
    // The rates of the first status need a second of history.
    server.addHook("onRequest", async ({ routeOptions }) => {
      if (routeOptions.url === "/api/v1/status" && clock.now() < ratesKnownAt)
        await pause(clock, ratesKnownAt - clock.now());
    });
    await addRoutes(server, callers, async () => {});
    ratesKnownAt = clock.now() + 1000;
  };
  const app = await createHttpApp({ health, metrics, logger, clock, extend });
  return { serveLocal: (socket) => callers.local.serve(socket, app.server, headerBytesMax), stop: () => app.close() };
}

/** Serves the cluster status to commands on this machine while the node joins its cluster. */
export async function startJoiningLocalApi(options: Omit<JoiningAdminOptions, "listener">): Promise<LocalApi> {
  const { logger = silentLogger, clock = systemClock } = options;
  const { node, health } = joiningNode(options);
  const callers = localCallers(logger, clock);
  const extend = (server: FastifyInstance): Promise<void> => addJoiningApi(server, node, callers, async () => {});
  const app = await createHttpApp({ health, metrics: null, logger, clock, extend });
  return { serveLocal: (socket) => callers.local.serve(socket, app.server, headerBytesMax), stop: () => app.close() };
}

/** Admits only commands on this machine. */
function localCallers(logger: Logger, clock: Clock): CallerDependencies & { readonly local: LocalCommands } {
  const local = new LocalCommands();
  const sessions = new BrowserSessions(clock, { secure: false, path: "/" });
  return {
    logger,
    clock,
    sessions,
    local,
    isSafe: false,
    isTrustedProxy: () => false,
    users: null,
    keys: () => noKeys,
  };
}

function brokerRoutes(options: AdminOptions, read: Admin["read"] = null): (own: OwnState) => Routes {
  const { listener, broker, version, nodeId, log = null, problemLog, control = null, clock = systemClock } = options;
  const build = { version, nodeId };
  const { startedAt = clock.now() } = options;
  const uptime = (): number => (clock.now() - startedAt) / 1000;
  return (own) => {
    const faults = (): Fault[] => [...own.faults(), ...(control?.faults ?? [])];
    const readNow = read ?? new BrokerReader({ broker, build, clock, listener: own.listener, faults, problemLog }).read;
    const api = { broker, build, read: readNow, uptime, log, control, hasEmqxRoutes: listener.emqx_routes };
    const metrics = listener.prometheus ? new Metrics({ read: readNow, clock }) : null;
    const guardedMetrics = listener.metrics_require_key === false ? null : metrics;
    return {
      health: () => healthOf(broker, build, uptime(), readNow),
      onLocalProbe: broker.noteReadinessProbe,
      read: readNow,
      metrics,
      async addApi(server, callers, reloadAccounts) {
        await addApi(server, {
          ...api,
          ...callers,
          reloadAccounts,
          guardedMetrics,
          scrapeGuard: own.scrapeGuard,
          valuesMax: listener.max_values,
        });
        await addDashboard(server, listener.frame_ancestors);
      },
    };
  };
}

/**
 * Starts the HTTP listener of a cluster node that has not joined yet. It serves the health routes and the cluster
 * status.
 * @throws AkasaError as {@link startAdmin}
 */
export function startJoiningAdmin(options: JoiningAdminOptions): Promise<Admin> {
  const { status, clock = systemClock } = options;
  const { node, health } = joiningNode(options);
  // Password logins need the full API.
  const listener = { ...options.listener, users_file: null };
  return serve({ ...options, listener }, () => ({
    health,
    read: null,
    metrics: null,
    addApi: (server, callers, reloadKeys) =>
      addJoiningApi(server, node, callers, currentKeysGate(status, reloadKeys, clock)),
  }));
}

function joiningNode(
  options: Omit<JoiningAdminOptions, "listener">,
): Pick<Routes, "health"> & { node: Pick<Broker, "cluster"> } {
  const { status, version, nodeId, clock = systemClock } = options;
  const startedAt = clock.now();
  const node = {
    get cluster() {
      return status();
    },
  };
  const health = (): Promise<Health> => {
    const uptime_seconds = Math.round(clock.now() - startedAt) / 1000;
    return Promise.resolve({
      status: "not_ready",
      reason: status().obstacle ?? "",
      version,
      node_id: nodeId,
      uptime_seconds,
    });
  };
  return { node, health };
}

async function serve(
  options: Pick<AdminOptions, "listener" | "acme" | "logger" | "clock" | "offersLink" | "replaces" | "control"> &
    Partial<Pick<AdminOptions, "broker">>,
  routesOf: (own: OwnState) => Routes,
): Promise<Admin> {
  const { listener, offersLink = false, clock = systemClock, replaces = null } = options;
  const logger = new FaultLogger(options.logger ?? silentLogger);
  let handshakes: HttpHandshakes | null = null;
  const scrapeGuard = new ScrapeGuard({
    requiresKey: listener.metrics_require_key,
    broker: options.broker,
    logger,
    clock,
  });
  const faults = (): Fault[] => [...logger.faults, ...logger.refusals(clock.now())];
  const own = { listener: () => handshakes?.read() ?? null, faults, scrapeGuard };
  const { health, metrics, ...routes } = routesOf(own);
  const keys = await openKeys(listener, { clock, logger });
  const users = await openUsers(listener, { clock, logger }).catch((error: unknown) => {
    keys?.close();
    throw error;
  });
  const isLoopback = isLocalListener(listener);
  const isSecure = listener.tls !== null || listener.proxy_mode === "TlsTermination";
  const isSafe = isSecure || isLoopback || listener.allow_plaintext;
  const basePath = listener.base_path.replace(/\/$/, "");
  const sessions = new BrowserSessions(clock, { secure: isSecure, path: `${basePath}/` });
  const isTrustedProxy = addressMatcher(listener.trusted_proxies ?? []);
  const { max_values: valuesMax, metrics_require_key: metricsRequireKey } = listener;
  const local = new LocalCommands();
  const hasApi = keys !== null || users !== null || listener.proxy_user_header !== null || offersLink;
  const newLink = (): string => {
    const { address, port } = app.server.address() as AddressInfo;
    const origin = `${listener.tls === null ? "http" : "https"}://${hostInLink(address, options.control?.current)}:${port}`;
    return `${origin}${basePath}/#token=${sessions.offerToken()}`;
  };
  const callers = {
    newLink,
    local,
    logger,
    clock,
    isSafe,
    isTrustedProxy,
    sessions,
    users,
    ...(await singleSignOn(listener, isTrustedProxy)),
  };
  const extend = async (server: FastifyInstance): Promise<void> => {
    if (!hasApi) return;
    await routes.addApi(server, { ...callers, keys: () => keys?.content ?? noKeys }, async () => {
      await Promise.all([keys?.reload(), users?.reload()]);
    });
  };
  // DNS rebinding cannot reach the listener through a proxy or over TLS.
  const isExposed = isLoopback && !isSecure && listener.proxy_mode === null;
  const isForeign = (request: IncomingMessage): boolean => isExposed && isRebound(request, listener.allowed_hosts);
  const app = await createHttpApp({
    health,
    metrics,
    checkScrape: hasApi && metricsRequireKey !== false ? null : (request) => scrapeGuard.check(request),
    onLocalProbe: routes.onLocalProbe,
    logger,
    clock,
    basePath,
    valuesMax,
    isForeign,
    extend,
  });
  const close = async (timeoutMilliseconds: number): Promise<void> => {
    const endsAt = clock.now() + timeoutMilliseconds;
    const deadline = clock.after(timeoutMilliseconds, () => app.server.closeAllConnections());
    handshakes?.close();
    await app.close();
    deadline.cancel();
    await within(clock, Math.max(0, endsAt - clock.now()), app.changes.ended());
    metrics?.stop();
    keys?.close();
    users?.close();
  };
  let stopping: Promise<void> | null = null;
  try {
    const { control, broker } = options;
    const listeners = (): KnownListeners | null =>
      control === undefined ? null : { configured: control.current.listeners, open: broker?.listeners ?? [] };
    handshakes = await openHandshakes(app.server, listener, { clock, logger, acme: options.acme ?? null, listeners });
    await replaces?.stop();
    const { address, port, local: isLocalOnly } = await listen(app.server, listener);
    const isOpen = !isLocalOnly && listener.tls?.fail_if_no_peer_cert !== true;
    if (isOpen && metricsRequireKey !== true && replaces === null)
      logger.warn("HTTP listener exposes health and metrics without authentication", { address });
    return {
      address,
      port,
      read: routes.read,
      offerLink: () => (offersLink ? newLink() : null),
      serveLocal: hasApi ? (socket) => local.serve(socket, app.server, headerBytesMax) : null,
      reload: async () => handshakes?.reload(),
      stop: (timeoutMilliseconds = stopMilliseconds) => (stopping ??= close(timeoutMilliseconds)),
    };
  } catch (error) {
    await close(0);
    throw error;
  }
}

/**
 * Validates the API key file and the dashboard user file by loading them as {@link startAdmin} does.
 * @param logger receives the warnings that startup would log
 * @returns the errors that would prevent the listener from starting
 */
export async function problemsInAccounts(listener: HttpListenerConfig, logger: Logger): Promise<readonly AkasaError[]> {
  const problems: AkasaError[] = [];
  for (const open of [openKeys, openUsers]) {
    try {
      (await open(listener, { clock: systemClock, logger }))?.close();
    } catch (error) {
      if (!(error instanceof AkasaError)) throw error;
      problems.push(error);
    }
  }
  return problems;
}

/** Opens and watches the API key file. Returns null if none is configured. */
function openKeys(
  { keys_file: path }: HttpListenerConfig,
  services: { readonly clock: Clock; readonly logger: Logger },
): Promise<WatchedFile<ApiKeys> | null> {
  if (path === null) return Promise.resolve(null);
  const fields = (keys: ApiKeys): { readonly keys: number } => ({ keys: keys.size });
  return WatchedFile.open({ path, name: "key file", read: readApiKeys, fields, stays: "the previous keys" }, services);
}

/** Opens the dashboard user file. Returns null if none is configured. */
async function openUsers(
  { users_file: path }: HttpListenerConfig,
  services: { readonly clock: Clock; readonly logger: Logger },
): Promise<DashboardUsers | null> {
  if (path === null) return null;
  // Loaded lazily, because most brokers have no user file.
  const { DashboardUsers: Opened } = await import("./auth/dashboard-users.ts");
  return Opened.open(path, services);
}

/** Loads the login by proxy, if it is configured. */
async function singleSignOn(
  listener: HttpListenerConfig,
  isTrustedProxy: (address: string) => boolean,
): Promise<Pick<CallerDependencies, "proxyLogin">> {
  if (listener.proxy_user_header === null) return {};
  const { proxyLogin } = await import("./auth/proxy-login.ts");
  return { proxyLogin: proxyLogin(listener, isTrustedProxy) };
}

function isLocalListener({ addr }: HttpListenerConfig): boolean {
  const address = parseListenerAddress(addr);
  return address !== null && isLocal(address);
}

/** The host under which a browser most likely reaches a listener, and finds a matching certificate. */
function hostInLink(address: string, config: Config | undefined): string {
  // An automatic certificate is valid for no address.
  const isAutomatic = config?.listeners.http?.tls?.cert_file === "";
  const domain = isAutomatic ? config.acme?.domains.find((name) => !name.startsWith("*")) : undefined;
  if (address === "0.0.0.0" || address === "::") return domain ?? "localhost";
  // A public name does not lead to a loopback address.
  if (domain !== undefined && !isLocal({ kind: "tcp", host: address, port: 0 })) return domain;
  return address.includes(":") ? `[${address}]` : address;
}
