import type { FastifyInstance } from "fastify";
import { type Static, Type } from "typebox";
import type { Broker } from "../../broker/mod.ts";
import type { ResultOf } from "../../operations/mod.ts";
import { pageOf, pageQuery, readPage } from "../schemas/page-schema.ts";
import { Problem } from "../problem.ts";
import { orNull, tenantField } from "../schemas/schema-types.ts";
import { inTenant } from "../auth/tenant-scope.ts";

type Report = NonNullable<ResultOf<"client">>;

const clientIdParameter = Type.Object({ clientId: Type.String({ description: "Client identifier, URL-encoded." }) });

const Client = Type.Object(
  {
    clientId: Type.String(),
    connected: Type.Boolean(),
    userName: orNull(Type.String(), { description: "Null if the client has no user name or is offline." }),
    groups: Type.Array(Type.String()),
    listener: orNull(Type.String()),
    address: orNull(Type.String(), { description: "Such as 192.0.2.7:51234." }),
    protocolVersion: orNull(Type.Integer(), { description: "3 (MQTT 3.1), 4 (3.1.1) or 5." }),
    tls: Type.Boolean(),
    sessionExpirySeconds: orNull(Type.Integer(), {
      description: "Session Expiry Interval. Null if the session never expires.",
    }),
    endsInSeconds: orNull(Type.Integer(), { description: "Time until an offline client's session expires." }),
    subscriptions: Type.Integer(),
    queuedMessages: Type.Integer(),
    queuedBytes: Type.Integer(),
    inflightMessages: Type.Integer({ description: "Sent and not acknowledged." }),
    heldBackIn: Type.Boolean({ description: "True while rate limits throttle the client's inbound traffic." }),
    heldBackOut: Type.Boolean({ description: "True while rate limits throttle the client's outbound traffic." }),
    tenant: tenantField,
  },
  { $id: "Client" },
);

const clientsQuery = Type.Object(
  {
    ...pageQuery,
    state: Type.Optional(Type.Union([Type.Literal("connected"), Type.Literal("offline")])),
    search: Type.Optional(Type.String({ description: "Prefix of the client ID." })),
    contains: Type.Optional(Type.String({ description: "Substring of the client ID. Slower than search." })),
    text: Type.Optional(
      Type.String({
        description: "Case-insensitive substring of the client ID, user name or address.",
      }),
    ),
    userName: Type.Optional(Type.String()),
    address: Type.Optional(Type.String({ description: "IP address without the port." })),
    listener: Type.Optional(Type.String()),
  },
  { additionalProperties: false },
);

const disconnectQuery = Type.Object(
  {
    reason: Type.Optional(
      Type.String({ maxLength: 1000, description: "Sent to MQTT 5.0 clients as the Reason String." }),
    ),
    session: Type.Optional(Type.Boolean({ description: "Also delete the session, even if the client is offline." })),
  },
  { additionalProperties: false },
);

/** Registers the /clients routes. */
export function addClientRoutes(api: FastifyInstance, broker: Broker): void {
  api.addSchema(Client);
  api.get<{ Querystring: Static<typeof clientsQuery> }>(
    "/clients",
    {
      config: { role: "viewer", tenants: "scoped" },
      schema: {
        summary: "List connected and offline clients",
        querystring: clientsQuery,
        response: { 200: pageOf(Type.Ref("Client")) },
      },
    },
    async (incoming) => {
      const { query } = incoming;
      const page = await inTenant(broker, incoming).call("clients", { ...query, ...readPage(query) });
      return { ...page, items: page.items.map(shown) };
    },
  );
  api.get<{ Params: Static<typeof clientIdParameter> }>(
    "/clients/:clientId",
    {
      config: { role: "viewer", tenants: "scoped" },
      schema: { summary: "Get a client", params: clientIdParameter, response: { 200: Type.Ref("Client") } },
    },
    async (incoming) => {
      const {
        params: { clientId },
      } = incoming;
      const report = await inTenant(broker, incoming).call("client", { clientId });
      if (report === null) throw new Problem("client-not-found", `no session has the identifier ${clientId}`);
      return shown(report);
    },
  );
  api.delete<{ Params: Static<typeof clientIdParameter>; Querystring: Static<typeof disconnectQuery> }>(
    "/clients/:clientId",
    {
      config: { role: "operator", tenants: "scoped" },
      schema: {
        summary: "Disconnect a client",
        description: "The client's will is published, and its session is kept for the Session Expiry Interval.",
        params: clientIdParameter,
        querystring: disconnectQuery,
        response: { 204: Type.Null({ description: "Disconnected." }) },
      },
    },
    async (request, reply) => {
      const {
        params: { clientId },
        query: { session, ...options },
      } = request;
      if (session === true) {
        const ended = await inTenant(broker, request).call("endSession", { clientId });
        if (ended === null) throw new Problem("client-not-found", `no session has the identifier ${clientId}`);
        return reply.code(204).send();
      }
      const done = await inTenant(broker, request).call("disconnectClient", { ...options, clientId });
      if (done === null) throw new Problem("client-not-connected", `no client is connected as ${clientId}`);
      return reply.code(204).send();
    },
  );
}

function shown({ connection, ...report }: Report): Static<typeof Client> {
  return {
    ...report,
    connected: connection !== null,
    userName: connection?.userName ?? null,
    groups: [...(connection?.groups ?? [])],
    listener: connection?.listener ?? null,
    address: connection?.remoteAddress ?? null,
    protocolVersion: connection?.protocolVersion ?? null,
    tls: connection !== null && connection.peer.tls !== null,
  };
}
