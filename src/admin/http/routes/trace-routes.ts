import type { FastifyInstance } from "fastify";
import { type Static, Type } from "typebox";
import type { Broker } from "../../../server/broker/mod.ts";
import { inTenant, tenantOfRequest } from "../auth/tenant-scope.ts";
import { shownPayload } from "../schemas/message-schema.ts";
import { oneOf, orNull, tenantField } from "../schemas/schema-types.ts";
import { checkFilter } from "./retained-routes.ts";

const traceQuery = Type.Object(
  {
    id: Type.String({ maxLength: 64, description: "A random ID, which the caller repeats in each request." }),
    client: Type.Optional(Type.String({ description: "Only the activity of this client ID." })),
    topic: Type.Optional(Type.String({ description: "Only messages that match this topic filter." })),
    deliveries: Type.Optional(Type.Boolean({ description: "Include the `sent` events. Default true." })),
  },
  { additionalProperties: false },
);

const event = Type.Object(
  {
    time: Type.String(),
    event: Type.String({ description: "As in the `trace` events of /events." }),
    clientId: Type.Optional(orNull(Type.String())),
    publisherId: Type.Optional(Type.String()),
    tenant: tenantField,
    topic: Type.Optional(orNull(Type.String())),
    filter: Type.Optional(Type.String()),
    qos: Type.Optional(Type.Integer()),
    retain: Type.Optional(Type.Boolean()),
    payload: Type.Optional(Type.String({ description: "Truncated to 1024 bytes." })),
    encoding: Type.Optional(oneOf(["text", "base64"])),
    payloadBytes: Type.Optional(Type.Integer()),
    reason: Type.Optional(orNull(Type.String())),
  },
  { additionalProperties: true },
);

const TraceBatch = Type.Object(
  {
    events: Type.Array(event),
    missed: Type.Integer({ description: "Events that were only counted: each shard buffers 250 between requests." }),
  },
  { $id: "TraceBatch" },
);

/** Registers /trace, the polling counterpart of the `trace` events. It holds no connection open. */
export function addTraceRoutes(api: FastifyInstance, broker: Broker): void {
  api.addSchema(TraceBatch);
  api.get<{ Querystring: Static<typeof traceQuery> }>(
    "/trace",
    {
      config: { role: "operator", tenants: "scoped" },
      schema: {
        summary: "Poll a trace of a client or topic filter",
        description:
          "Returns the events since the previous request with the same parameters. The first request starts the " +
          "trace, which ends 10 to 20 seconds after the last request.",
        querystring: traceQuery,
        response: { 200: Type.Ref("TraceBatch") },
      },
    },
    async (incoming) => {
      const { id, client, topic, deliveries = true } = incoming.query;
      if (topic !== undefined) checkFilter(topic, "query.topic");
      // The caller chooses the ID, so the name includes everything that separates one caller's trace from another's.
      const watch = JSON.stringify([
        incoming.owner?.name,
        { tenant: tenantOfRequest(incoming) },
        id,
        client,
        topic,
        deliveries,
      ]);
      const { events, missed } = await inTenant(broker, incoming).call("watch", {
        watch,
        kind: "trace",
        deliveries,
        ...(client === undefined ? {} : { clientId: client }),
        ...(topic === undefined ? {} : { topic }),
      });
      const shown = events.map(({ time, payload, ...fields }) => ({
        ...fields,
        time: new Date(time).toISOString(),
        ...(payload instanceof Uint8Array ? shownPayload(Buffer.from(payload), Number(fields["payloadBytes"])) : {}),
      }));
      return { events: shown, missed };
    },
  );
}
