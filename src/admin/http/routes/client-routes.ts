import type { FastifyInstance } from "fastify";
import { type Static, type TObject, Type } from "typebox";
import type { Broker } from "../../../server/broker/mod.ts";
import { clientSorts, type OperationArgs, readSortCursor, type ResultOf } from "../../../server/operations/mod.ts";
import { pageOf, pageQuery, readPage } from "../schemas/page-schema.ts";
import { Problem, wrongField } from "../problem.ts";
import {
  clientSchema,
  readFilters,
  type SessionFilters,
  sessionFilters,
  shownClient,
} from "../schemas/client-schema.ts";
import { inTenant, type ScopedBroker } from "../auth/tenant-scope.ts";

const clientIdParameter = Type.Object({ clientId: Type.String({ description: "Client identifier, URL-encoded." }) });

const clientsQuery = Type.Object(
  {
    ...pageQuery,
    state: Type.Optional(Type.Union([Type.Literal("connected"), Type.Literal("offline")])),
    clientId: Type.Optional(Type.String({ description: "The exact client ID." })),
    ...sessionFilters,
    address: Type.Optional(Type.String({ description: "IP address without the port. Only connected clients match." })),
    listener: Type.Optional(Type.String({ description: "Only connected clients match." })),
    slow: Type.Optional(Type.Boolean({ description: "Only slow consumers, or only the other clients." })),
    sort: Type.Optional(Type.Enum(clientSorts, { description: "Default: no order, which is the fastest." })),
    order: Type.Optional(Type.Enum(["asc", "desc"], { description: "Requires sort. Default: asc." })),
  },
  { additionalProperties: false },
);

type ClientsQuery = SessionFilters &
  Pick<OperationArgs<"sortedClients">, "state" | "address" | "listener" | "slow" | "order" | "limit"> & {
    readonly after?: string;
    readonly clientId?: string;
    readonly sort?: (typeof clientSorts)[number];
  };

const clientPage = Type.Object({
  ...(pageOf(Type.Ref("Client")) as TObject).properties,
  total: Type.Optional(Type.Integer({ description: "With sort: the number of matching clients on all pages." })),
});

const releaseQuery = Type.Object(
  {
    to: Type.Optional(
      Type.String({ minLength: 1, description: "The session's new user. Default: the next user who connects to it." }),
    ),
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
  api.addSchema(clientSchema);
  api.get<{ Querystring: ClientsQuery }>(
    "/clients",
    {
      config: { role: "viewer", tenants: "scoped" },
      schema: {
        summary: "List connected and offline clients",
        querystring: clientsQuery,
        response: { 200: clientPage },
      },
    },
    async (incoming) => {
      const page = await listClients(inTenant(broker, incoming), incoming.query);
      return { ...page, items: page.items.map(shownClient) };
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
      return shownClient(report);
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
  api.post<{ Params: Static<typeof clientIdParameter>; Querystring: Static<typeof releaseQuery> }>(
    "/clients/:clientId/release",
    {
      config: { role: "operator", tenants: "scoped" },
      schema: {
        summary: "Release a session from its user",
        description:
          "Disconnects the client, and lets another user connect to its session despite session_ownership. " +
          "The subscriptions and queued messages are kept.",
        params: clientIdParameter,
        querystring: releaseQuery,
        response: { 204: Type.Null({ description: "Released." }) },
      },
    },
    async (request, reply) => {
      const { clientId } = request.params;
      const done = await inTenant(broker, request).call("releaseSession", { clientId, to: request.query.to });
      if (done === null) throw new Problem("client-not-found", `no session has the identifier ${clientId}`);
      return reply.code(204).send();
    },
  );
}

async function listClients(
  broker: ScopedBroker,
  { sort, clientId, ...query }: ClientsQuery,
): Promise<ResultOf<"clients">> {
  const args = {
    ...readFilters(query, "query"),
    ...readPage(query),
    ...(clientId === undefined ? {} : { clientIds: [clientId] }),
  };
  if (sort === undefined) {
    if (query.order !== undefined) throw wrongField("query.sort", "a field, because the request has an order");
    return broker.call("clients", args);
  }
  if (args.after !== null && readSortCursor({ ...args, sort }, args.after) === null) {
    throw wrongField("query.after", "the `next` cursor of the previous page in the same order");
  }
  return broker.call("sortedClients", { ...args, sort });
}
