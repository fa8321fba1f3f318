import type { FastifyInstance } from "fastify";
import { type Static, Type } from "typebox";
import type { Broker } from "../../broker/mod.ts";
import { type Alert, type AlertKind, alertKinds, type StatusMonitor } from "../../telemetry/mod.ts";
import { oneOf, tenantField } from "../schemas/schema-types.ts";

const AlertSchema = Type.Object(
  {
    kind: oneOf(alertKinds),
    severity: oneOf(["critical", "warning"]),
    subject: Type.String({
      description:
        "The affected flow, node, listener, hook point or client, or the reason of dropped messages. May be empty.",
    }),
    tenant: tenantField,
    since: Type.String({ description: "When the problem was first detected, at most ten seconds after it began." }),
    count: Type.Optional(Type.Integer({ description: "Dropped messages, refused connections, errors or takeovers." })),
    message: Type.String({ description: "The problem in English." }),
  },
  { $id: "Alert" },
);

const rate = Type.Number({ description: "Average over the last 5 to 15 seconds." });

const Status = Type.Object(
  {
    clients: Type.Integer({ description: "Connected clients." }),
    offlineSessions: Type.Integer(),
    subscriptions: Type.Integer(),
    queuedBytes: Type.Integer(),
    messagesInPerSecond: rate,
    messagesOutPerSecond: rate,
    alerts: Type.Array(Type.Ref("Alert"), { description: "Most severe first. Empty if the broker is healthy." }),
  },
  { $id: "Status" },
);

const critical: ReadonlySet<AlertKind> = new Set([
  "storeFailing",
  "noLeader",
  "nodeDown",
  "messagesDropped",
  "flowQueueFull",
]);

const messages: Readonly<Record<AlertKind, (subject: string) => string>> = {
  storeFailing: () => "the store is full or failing, so durable writes are rejected",
  storeAlmostFull: () => "the store is near max_store_bytes, or its disk is almost full",
  noLeader: () => "the cluster has no leader, so durable writes are rejected",
  nodeDown: (node) => `the node ${node} is not running`,
  messagesDropped: (reason) => `messages are being dropped${reason === "" ? "" : `: ${reason}`}`,
  flowQueueFull: (flow) => `the queue of the flow ${flow} is almost full`,
  flowRetrying: (flow) => `the flow ${flow} cannot write to its sink`,
  flowInvalid: (flow) => `the flow ${flow} has an error in its file`,
  flowOrphaned: (flow) => `the flow ${flow} has an orphaned queue`,
  hookErrors: (point) => `a hook fails in ${point}`,
  eventLoopLate: () => "the event loop is delayed by more than 100 ms",
  certificateExpiring: (name) => `a certificate of ${name} has expired or expires within 14 days`,
  clientIdConflict: (clientId) => `several devices use the client identifier ${clientId}`,
  connectionsRefused: () => "connections are being refused",
};

/** Registers the /status route, which the dashboard and `akasa status` share. */
export function addStatusRoutes(api: FastifyInstance, monitor: StatusMonitor, broker: Broker): void {
  api.addSchema(AlertSchema);
  api.addSchema(Status);
  api.get(
    "/status",
    {
      config: { role: "viewer", tenants: "shared" },
      schema: {
        summary: "Get the load and the current problems",
        description:
          "Dropped messages and refused connections are reported until a minute after the last occurrence. Messages " +
          "that are dropped by design (access rules, rules and hooks, expiry, the end of a session) are not a problem. " +
          "An account with a tenant gets the tenant's status.",
        response: { 200: Type.Ref("Status") },
      },
    },
    async ({ owner }) => {
      await monitor.sample();
      const { alerts, ...load } = monitor.status(owner?.tenant);
      const conflicts = await conflictAlerts(broker, owner?.tenant);
      const sorted = [...alerts, ...conflicts].toSorted(
        (one, other) => alertKinds.indexOf(one.kind) - alertKinds.indexOf(other.kind),
      );
      return { ...load, alerts: sorted.map(shownAlert) };
    },
  );
}

/** More conflicts would crowd out the other alerts. GET /client-conflicts lists all of them. */
const conflictAlertsMax = 5;

async function conflictAlerts(broker: Broker, ownTenant: string | undefined): Promise<Alert[]> {
  const { items } = await broker.call("clientConflicts", { tenant: ownTenant });
  return items.slice(0, conflictAlertsMax).map(({ clientId, tenant, firstAt, takeovers }) => ({
    kind: "clientIdConflict",
    subject: clientId,
    ...(tenant === undefined ? {} : { tenant }),
    since: firstAt,
    count: takeovers,
  }));
}

function shownAlert(alert: Alert): Static<typeof AlertSchema> {
  return {
    ...alert,
    severity: critical.has(alert.kind) ? "critical" : "warning",
    since: new Date(alert.since).toISOString(),
    message: messages[alert.kind](alert.subject),
  };
}
