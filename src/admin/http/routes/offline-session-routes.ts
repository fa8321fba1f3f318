import type { FastifyInstance } from "fastify";
import { Type } from "typebox";
import { type Clock, tenantNamePattern } from "../../../foundation/base/mod.ts";
import type { Broker } from "../../../server/broker/mod.ts";
import type { ClientArgs } from "../../../server/operations/mod.ts";
import { inTenant } from "../auth/tenant-scope.ts";
import { wrongField } from "../problem.ts";
import { readFilters, type SessionFilters, sessionFilters, timeField, timeText } from "../schemas/client-schema.ts";

interface Selection extends SessionFilters {
  readonly clients?: readonly ClientArgs[];
  readonly all?: boolean;
  readonly dryRun?: boolean;
}

const client = Type.Object(
  { clientId: Type.String(), tenant: Type.Optional(Type.String({ pattern: tenantNamePattern.source })) },
  { additionalProperties: false },
);

const selection = Type.Object(
  {
    clients: Type.Optional(Type.Array(client, { maxItems: 1000, description: "Only the sessions of these clients." })),
    ...sessionFilters,
    all: Type.Optional(Type.Boolean({ description: "Must be true to select all offline sessions without a filter." })),
    dryRun: Type.Optional(Type.Boolean({ description: "Only count the sessions." })),
  },
  { additionalProperties: false },
);

const EndedSessions = Type.Object(
  {
    sessions: Type.Integer({ description: "The number of sessions that were ended, or would be ended." }),
    subscriptions: Type.Integer(),
    queuedMessages: Type.Integer(),
    offlineSince: timeField("Pass this value after a dry run, so that only the counted sessions are ended."),
    incomplete: Type.Boolean({ description: "True if a shard did not finish. Repeat the request." }),
  },
  { $id: "EndedSessions" },
);

/** Registers the route that ends many offline sessions. */
export function addOfflineSessionRoutes(api: FastifyInstance, broker: Broker, clock: Clock): void {
  api.addSchema(EndedSessions);
  api.post<{ Body: Selection }>(
    "/offline-sessions/end",
    {
      config: { role: "operator", tenants: "scoped" },
      bodyLimit: 1024 * 1024,
      schema: {
        summary: "End offline sessions",
        description:
          "Deletes the offline sessions that match all filters, with their subscriptions and queued messages. " +
          "Pending wills are published. The session of a connected client is never ended.",
        body: selection,
        response: { 200: Type.Ref("EndedSessions") },
      },
    },
    async (incoming) => {
      const { all = false, dryRun = false, ...filters } = incoming.body;
      // An empty text matches every client, and is usually an unset variable in a script.
      if (!all && !dryRun && Object.values(filters).every((value) => value === "")) {
        throw wrongField("body.all", "true, because the request has no filter");
      }
      const args = readFilters(filters, "body");
      const offlineSince = Math.min(args.offlineSince ?? Infinity, Math.floor(clock.wallTime()));
      const totals = await inTenant(broker, incoming).call("endOfflineSessions", { ...args, offlineSince, dryRun });
      return { ...totals, offlineSince: timeText(offlineSince) };
    },
  );
}
