import type { FastifyInstance } from "fastify";
import { type Static, Type } from "typebox";
import type { ApiAccess } from "../auth/api-access.ts";
import type { WatchArgs } from "../../../server/operations/mod.ts";
import { parseFilter } from "../../../foundation/protocol/mod.ts";
import {
  type EventDependencies,
  eventKinds,
  eventSources,
  tenantEventSources,
  watchedFromNow,
} from "../events/event-sources.ts";
import { EventStreams } from "../events/event-streams.ts";
import { StreamLimit } from "../events/stream-limit.ts";
import { Problem, wrongField } from "../problem.ts";
import { mayReadPayloads } from "../auth/role.ts";
import { tenantOfRequest } from "../auth/tenant-scope.ts";
import type { TenantChoice } from "../../../mqtt/hooks/mod.ts";

const eventsQuery = Type.Object(
  {
    kinds: Type.Optional(
      Type.String({
        description: `Comma-separated list of: ${eventKinds.join(", ")}. Default: all, or none if client or topic is set.`,
      }),
    ),
    client: Type.Optional(
      Type.String({ description: "Trace all activity of this client ID. Requires the operator role." }),
    ),
    topic: Type.Optional(
      Type.String({ description: "Trace all messages that match this topic filter. Requires the operator role." }),
    ),
  },
  { additionalProperties: false },
);

/** Registers the /events route. Returns a function that ends the streams of revoked accounts. */
export function addEventRoutes(api: FastifyInstance, access: ApiAccess, dependencies: EventDependencies): () => void {
  const limit = new StreamLimit(api.connectionLimit);
  const streams = new EventStreams(dependencies.clock, eventSources(dependencies), ["flows"]);
  // Each tenant has its own sources and limits, so that a tenant can neither read nor displace the events of another.
  const byTenant = new Map<string | null, EventStreams>();
  const streamsOf = (tenant: TenantChoice): EventStreams => {
    if (tenant === undefined) return streams;
    for (const [name, { isIdle }] of byTenant) if (isIdle) byTenant.delete(name);
    const own = byTenant.get(tenant) ?? new EventStreams(dependencies.clock, tenantEventSources(dependencies, tenant));
    byTenant.set(tenant, own);
    return own;
  };
  // Closing the listener waits for open responses, and event streams never end on their own.
  api.addHook("preClose", async () => {
    for (const each of [streams, ...byTenant.values()]) each.stop();
  });
  api.get<{ Querystring: Static<typeof eventsQuery> }>(
    "/events",
    {
      config: { role: "viewer", tenants: "scoped" },
      schema: {
        summary: "Stream server-sent events",
        description: "The schemas whose names end in `Event` describe the kinds of events.",
        querystring: eventsQuery,
        produces: ["text/event-stream"],
      },
    },
    async (request, reply) => {
      const { query, owner } = request;
      const tenant = tenantOfRequest(request);
      const trace = traceOf(query);
      if (trace !== null && !mayReadPayloads(owner))
        throw new Problem("not-allowed", "tracing requires the operator role");
      const kinds = query.kinds?.split(",").map((kind) => kind.trim()) ?? (trace === null ? eventKinds : []);
      const unknown = kinds.find((kind) => !(eventKinds as readonly string[]).includes(kind));
      if (unknown !== undefined) {
        throw wrongField("query.kinds", `a list of ${eventKinds.join(", ")}`);
      }
      const own =
        trace === null ? null : { kind: "trace", source: await watchedFromNow(dependencies, { ...trace, tenant }) };
      // The account's own tenant counts, not the selected tenant: a viewer could select any number of tenants.
      const group = `${owner?.role} ${owner?.tenant ?? ""}`;
      const isActive = tenantActivity(dependencies, owner?.tenant);
      streamsOf(tenant).open(
        reply.raw,
        new Set(kinds),
        { limit, group, isAuthorized: () => access.stillKnows(request) && isActive() },
        own,
      );
      reply.hijack();
    },
  );
  return () => {
    for (const each of [streams, ...byTenant.values()]) each.endUnauthorized();
  };
}

/** Returns a check that fails once an earlier call has found the tenant suspended, which any node may have done. */
function tenantActivity({ broker }: EventDependencies, tenant: string | undefined): () => boolean {
  if (tenant === undefined) return () => true;
  let isActive = true;
  return () => {
    broker.call("tenantState", { tenant }).then(
      (state) => (isActive &&= state === "active"),
      // The next check tries again.
      () => {},
    );
    return isActive;
  };
}

/** Returns the trace filter, or null if the query has neither a client nor a topic. */
function traceOf({ client, topic }: Static<typeof eventsQuery>): Omit<WatchArgs, "watch"> | null {
  if (client === undefined && topic === undefined) return null;
  if (topic !== undefined && parseFilter(topic) === null) throw wrongField("query.topic", "a topic filter");
  return {
    kind: "trace",
    ...(client === undefined ? {} : { clientId: client }),
    ...(topic === undefined ? {} : { topic }),
  };
}
