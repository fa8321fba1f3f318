import type { Broker, BrokerStats, FlowStatus, ListenerStats } from "../broker/mod.ts";
import { certificateWarnings } from "./certificate-warnings.ts";
import { clusterWarnings } from "./cluster-warnings.ts";
import type { Build } from "../telemetry/mod.ts";

/** The JSON response of /health. */
export interface Health {
  readonly status: "ok" | "not_ready" | "stopping" | "stopped";
  /** Why the status is not `ok`. */
  readonly reason?: string;
  /** Problems that need attention although the broker is serving clients. Absent if there are none. */
  readonly warnings?: readonly string[];
  readonly version: string;
  readonly node_id: string;
  readonly uptime_seconds: number;
}

/** A retrying flow is reported once its oldest message is older than this. */
const retrySecondsMax = 60;

/** A running flow is reported as slow beyond this age. Batching alone can delay a message by a minute. */
const delaySecondsMax = 120;

/**
 * Returns the broker's health. Any response at all shows that the event loop is not blocked.
 * @param own the statistics of the HTTP listener, if it has TLS
 */
export async function healthOf(
  broker: Broker,
  build: Build,
  uptimeSeconds: number,
  own: ListenerStats | null = null,
): Promise<Health> {
  const isRunning = broker.state === "running";
  const [flows, ofStats] = isRunning
    ? await Promise.all([broker.call("flows", null), statisticsWarnings(broker, own)])
    : [[], []];
  const { cluster } = broker;
  const warnings = [...ofStats, ...flows.flatMap(warningsOf), ...(cluster === null ? [] : clusterWarnings(cluster))];
  return {
    ...statusOf(broker),
    ...(warnings.length === 0 ? {} : { warnings }),
    version: build.version,
    node_id: build.nodeId,
    uptime_seconds: Math.round(uptimeSeconds * 1000) / 1000,
  };
}

async function statisticsWarnings(broker: Broker, own: ListenerStats | null): Promise<string[]> {
  const stats = await broker.stats();
  const listeners = own === null ? stats.gauges.listeners : [...stats.gauges.listeners, own];
  const ofCertificates = certificateWarnings(listeners, stats.certificates);
  return [
    ...storeWarnings(stats),
    ...((stats.journal.lostBytes ?? 0) > 0 ? ["store: acknowledged data was missing at startup"] : []),
    ...destinationWarnings(stats),
    ...authenticationWarnings(stats),
    ...refusalWarnings(stats),
    ...ofCertificates,
  ];
}

/** Omits the names that belong to tenants: /health is unauthenticated. */
function destinationWarnings({ destinations }: BrokerStats): string[] {
  const { streams = [], queues = [] } = destinations ?? {};
  const nameOf = ({ name, tenant }: { name: string; tenant?: string }): string => (tenant ? "of a tenant" : name);
  const full = queues
    .filter((queue) => queue.full && queue.source !== "removed" && queue.settings.when_full === "refuse")
    .map((queue) => `queue ${nameOf(queue)}: full; publishes are rejected`);
  const drifting = streams
    .filter(({ driftingNodes }) => driftingNodes.length > 0)
    .map((stream) => `stream ${nameOf(stream)}: configuration drift; the lower limits of some nodes do not apply`);
  return [...new Set([...full, ...drifting])];
}

function refusalWarnings({ gauges: { refusals = [] } }: BrokerStats): string[] {
  return refusals.map((reason) => `connections: new connections are refused; ${reason}`);
}

function authenticationWarnings({ authentication }: BrokerStats): string[] {
  const sources = [
    ["a JWKS server", authentication.failingKeyServers],
    ["a user database", authentication.failingDatabases],
    ["an HTTP authenticator", authentication.failingServices],
  ] as const;
  return sources.flatMap(([name, failing]) => (failing > 0 ? [`authentication: ${name} is unavailable`] : []));
}

function storeWarnings({ gauges: { storeRefuses, storeAlmostFull } }: BrokerStats): string[] {
  if (storeRefuses) return ["store: full or failing; durable writes are rejected"];
  return storeAlmostFull === true ? ["store: almost full"] : [];
}

/** Omits the error text, which may contain addresses and user names: /health is unauthenticated. */
function warningsOf(flow: FlowStatus): string[] {
  const { name, state, error, oldestSeconds, almostFull, queueFilled, queuedMessages, deadLetters } = flow;
  const warnings: string[] = [];
  const waits = `its oldest message has waited for ${Math.round(oldestSeconds)} s`;
  if (state === "paused" && error !== "") warnings.push(`flow ${name}: paused by an error`);
  if (state === "retrying" && oldestSeconds > retrySecondsMax) warnings.push(`flow ${name}: cannot write; ${waits}`);
  if (state === "running" && oldestSeconds > delaySecondsMax) warnings.push(`flow ${name}: too slow; ${waits}`);
  const lacksStream = state === "running" && error !== "" && flow.streamLag !== undefined;
  if (lacksStream) warnings.push(`flow ${name}: cannot read from a stream`);
  const contents = `${queuedMessages} queued messages, ${deadLetters} dead letters`;
  if (state === "invalid") warnings.push(`flow ${name}: not running because of an invalid file; ${contents}`);
  else if (flow.fileError !== undefined) warnings.push(`flow ${name}: invalid file; the previous version is in use`);
  if ((flow.orphanedMessages ?? 0) > 0) warnings.push(`flow ${name}: orphaned queue; ${contents}`);
  if (state === "moving") warnings.push(`flow ${name}: not writing during a queue move; ${contents}`);
  if (flow.deadLettersFull) warnings.push(`flow ${name}: its dead-letter queue is full; rejected messages are dropped`);
  if (almostFull) warnings.push(`flow ${name}: its queue is ${Math.floor(queueFilled * 100)} % full`);
  return warnings;
}

function statusOf({ state, cluster }: Broker): Pick<Health, "status" | "reason"> {
  switch (state) {
    case "running": {
      const obstacle = cluster?.obstacle ?? null;
      const reason = cluster?.refusesLogins === true ? `${obstacle ?? "cut off"}; refusing new logins` : obstacle;
      return reason === null ? { status: "ok" } : { status: "not_ready", reason };
    }
    case "stopping":
      return { status: "stopping", reason: "the broker is shutting down and accepts no new connections" };
    case "stopped":
      return { status: "stopped", reason: "the broker has stopped" };
  }
}
