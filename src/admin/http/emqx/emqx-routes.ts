import type { FastifyInstance } from "fastify";
import { type Static, Type } from "typebox";
import { type Clock, randomToken } from "../../../foundation/base/mod.ts";
import type { Broker } from "../../../server/broker/mod.ts";
import type { OutgoingMessage, PublishReport } from "../../../mqtt/hooks/mod.ts";
import type { ClientFilter, ResultOf } from "../../../server/operations/mod.ts";
import type { ApiAccess } from "../auth/api-access.ts";
import { checkTenantParameter } from "../auth/tenant-scope.ts";
import { timeText } from "../schemas/client-schema.ts";
import { checkComplete, itemsOf, type NumberedPage, numberedPage, type PageQuery, sendPage } from "./emqx-pages.ts";
import {
  type ClientSubscription,
  type SubscriptionsQuery,
  subscriptionsOf,
  subscriptionsPage,
} from "./emqx-subscriptions.ts";
import { type ApiMessage, messageOf, publishAll } from "../routes/message-routes.ts";
import { Problem, type ProblemKind } from "../problem.ts";
import type { Build, Reading } from "../../problems/mod.ts";
import { checkFilter, deleteRetained } from "../routes/retained-routes.ts";

/** Dependencies of the EMQX-compatible routes. */
export interface EmqxDependencies {
  readonly access: ApiAccess;
  readonly broker: Broker;
  readonly build: Build;
  readonly read: () => Promise<Reading>;
  readonly uptime: () => number;
  readonly clock: Clock;
  readonly problemOf: (error: unknown) => Problem;
}

const pageQuery = {
  page: Type.Optional(Type.Integer({ minimum: 1 })),
  limit: Type.Optional(Type.Integer({ minimum: 1, maximum: 10_000 })),
};
const bodyBytesMax = 16 * 1024 * 1024;

/**
 * Unsupported EMQX filters are rejected. If they were ignored, a script that kicks the matches would kick all clients.
 */
const clientsQuery = Type.Object(
  {
    ...pageQuery,
    username: Type.Optional(Type.String()),
    ip_address: Type.Optional(Type.String()),
    conn_state: Type.Optional(Type.Enum(["connected", "idle", "disconnected"])),
    like_clientid: Type.Optional(Type.String()),
    clientid: Type.Optional(Type.Union([Type.String(), Type.Array(Type.String())])),
  },
  { additionalProperties: false },
);

const subscriptionsQuery = Type.Object(
  { ...pageQuery, clientid: Type.Optional(Type.String()), match_topic: Type.Optional(Type.String()) },
  { additionalProperties: false },
);

const retainedQuery = Type.Object(
  { ...pageQuery, topic: Type.Optional(Type.String()) },
  { additionalProperties: false },
);

const Publish = Type.Object({
  topic: Type.String({ minLength: 1 }),
  payload: Type.String(),
  payload_encoding: Type.Optional(Type.Union([Type.Literal("plain"), Type.Literal("base64")])),
  qos: Type.Optional(Type.Integer({ minimum: 0, maximum: 2 })),
  retain: Type.Optional(Type.Boolean()),
  properties: Type.Optional(
    Type.Object({
      payload_format_indicator: Type.Optional(Type.Integer({ minimum: 0, maximum: 1 })),
      message_expiry_interval: Type.Optional(Type.Integer({ minimum: 0, maximum: 0xffff_ffff })),
      response_topic: Type.Optional(Type.String()),
      correlation_data: Type.Optional(Type.String()),
      user_properties: Type.Optional(Type.Record(Type.String(), Type.String())),
      content_type: Type.Optional(Type.String()),
    }),
  ),
});

/** Maps Akasa's field names to their paths in an EMQX request. */
const fieldPaths: Readonly<Record<string, string>> = {
  responseTopic: "properties.response_topic",
  correlationData: "properties.correlation_data",
  userProperties: "properties.user_properties",
  contentType: "properties.content_type",
};

/** The error codes of EMQX that differ from the names of Akasa's problem types. */
const errorCodes: Partial<Record<ProblemKind, string>> = {
  "client-not-found": "CLIENTID_NOT_FOUND",
  "retained-not-found": "NOT_FOUND",
  "no-key": "BAD_API_KEY_OR_SECRET",
  busy: "SERVICE_UNAVAILABLE",
};

type RetainedItem = ResultOf<"retained">["items"][number];
type ClientItem = ResultOf<"clients">["items"][number];

/**
 * Registers the most common routes of the EMQX REST API under /api/v5: publishing, clients, subscriptions, retained
 * messages, bans, nodes and statistics.
 */
export async function addEmqxRoutes(api: FastifyInstance, dependencies: EmqxDependencies): Promise<void> {
  const { access, broker, problemOf } = dependencies;
  api.addHook("onRequest", async (request) => {
    access.check(request);
    checkTenantParameter(request);
  });
  api.addHook("onRoute", (route) => {
    route.schema = { ...route.schema, hide: true };
  });
  api.setErrorHandler(async (error, _request, reply) => {
    const { kind, status, message } = problemOf(error);
    if (status === 401) reply.header("www-authenticate", 'Basic realm="akasa"');
    return reply.code(status).send({ code: errorCodes[kind] ?? kind.toUpperCase().replaceAll("-", "_"), message });
  });
  addPublishRoutes(api, broker);
  addClientRoutes(api, broker, dependencies.build.nodeId);
  addRetainerRoutes(api, broker);
  addStatusRoutes(api, dependencies);
}

function addPublishRoutes(api: FastifyInstance, broker: Broker): void {
  const resultOf = ({ outcome, reason }: PublishReport) => {
    if (reason !== undefined) return { reason_code: 131, message: reason };
    if (outcome === "matched") return { id: randomToken() };
    if (outcome === "unmatched") return { reason_code: 16, message: "no_matching_subscribers" };
    return { reason_code: 151, message: "quota_exceeded" };
  };
  const options = { config: { role: "operator" }, bodyLimit: bodyBytesMax } as const;
  api.post<{ Body: Static<typeof Publish> }>(
    "/publish",
    { ...options, schema: { body: Publish } },
    async ({ body }, reply) => {
      const result = resultOf(await broker.publish({ ...outgoing(body, ""), paced: true }));
      return reply.code("id" in result ? 200 : result.reason_code === 16 ? 202 : 503).send(result);
    },
  );
  api.post<{ Body: readonly Static<typeof Publish>[] }>(
    "/publish/bulk",
    { ...options, schema: { body: Type.Array(Publish, { maxItems: 1000 }) } },
    async ({ body }, reply) => {
      // Validate all messages before publishing any.
      const messages = body.map((message, index) => outgoing(message, `[${index}].`));
      const results = (await publishAll(broker, messages)).map(resultOf);
      return reply.code(results.every((result) => "id" in result) ? 200 : 202).send(results);
    },
  );
}

/** @throws Problem */
function outgoing(
  { payload_encoding: encoding, properties = {}, topic, payload, qos, retain }: Static<typeof Publish>,
  prefix: string,
): OutgoingMessage {
  const { correlation_data: correlationData, user_properties: userProperties, ...others } = properties;
  const fields = {
    payload,
    qos,
    retain,
    encoding: encoding === "base64" ? "base64" : "text",
    payloadFormatIndicator: others.payload_format_indicator,
    messageExpiryInterval: others.message_expiry_interval,
    responseTopic: others.response_topic,
    contentType: others.content_type,
    correlationData: correlationData === undefined ? undefined : Buffer.from(correlationData).toString("base64"),
    userProperties: userProperties === undefined ? undefined : Object.entries(userProperties),
  };
  const given = Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined));
  return messageOf(
    { ...(given as Omit<ApiMessage, "topic">), topic },
    (field) => `${prefix}${fieldPaths[field] ?? field}`,
  );
}

function addClientRoutes(api: FastifyInstance, broker: Broker, node: string): void {
  const config = { role: "viewer" } as const;
  const found = async (clientId: string): Promise<ClientItem> => {
    const client = await broker.call("client", { clientId });
    if (client === null) throw new Problem("client-not-found", "Client ID not found");
    return client;
  };
  api.get<{ Querystring: Static<typeof clientsQuery> }>(
    "/clients",
    { config, schema: { querystring: clientsQuery } },
    async ({ query }, reply) => {
      const { username, ip_address, conn_state, like_clientid, clientid } = query;
      const filter: ClientFilter = {
        tenant: null,
        ...(username === undefined ? {} : { userName: username }),
        ...(ip_address === undefined ? {} : { address: ip_address }),
        ...(like_clientid === undefined ? {} : { contains: like_clientid }),
        ...(clientid === undefined ? {} : { clientIds: [clientid].flat() }),
        ...(conn_state === undefined ? {} : { state: conn_state === "connected" ? "connected" : "offline" }),
      };
      // In EMQX, an idle client has not completed its CONNECT. Akasa does not list such connections.
      if (conn_state === "idle") return sendPage(reply, query, { items: [], count: 0 }, shownClient);
      return sendPage(reply, query, await clientsPage(broker, filter, query), shownClient);
    },
  );
  api.get<{ Params: { readonly clientid: string } }>("/clients/:clientid", { config }, async ({ params }) =>
    shownClient(await found(params.clientid)),
  );
  api.delete<{ Params: { readonly clientid: string } }>(
    "/clients/:clientid",
    { config: { role: "operator" } },
    async ({ params: { clientid: clientId } }, reply) => {
      await found(clientId);
      await broker.call("endSession", { clientId });
      return reply.code(204).send();
    },
  );
  api.get<{ Params: { readonly clientid: string } }>(
    "/clients/:clientid/subscriptions",
    { config },
    async ({ params: { clientid: clientId } }) => {
      await found(clientId);
      const shown: object[] = [];
      for await (const each of subscriptionsOf(broker, clientId)) shown.push(shownSubscription(each, node));
      return shown;
    },
  );
  api.get<{ Querystring: SubscriptionsQuery }>(
    "/subscriptions",
    { config, schema: { querystring: subscriptionsQuery } },
    async ({ query }, reply) =>
      sendPage(reply, query, await subscriptionsPage(broker, query), (each) => shownSubscription(each, node)),
  );
}

async function clientsPage(broker: Broker, filter: ClientFilter, query: PageQuery): Promise<NumberedPage<ClientItem>> {
  const totals = await broker.call("countClients", filter);
  checkComplete(totals);
  return numberedPage(
    query,
    itemsOf((page) => broker.call("clients", { ...filter, ...page })),
    totals.sessions,
  );
}

function shownSubscription(
  [clientid, { filter, qos, noLocal, retainAsPublished }]: ClientSubscription,
  node: string,
): object {
  return { node, clientid, topic: filter, qos, nl: Number(noLocal), rap: Number(retainAsPublished), rh: 0 };
}

function shownClient({ clientId, connection, node, lastConnection: last, ...report }: ClientItem): object {
  return {
    node,
    clientid: clientId,
    username: last.userName,
    connected: connection !== null,
    ip_address: connection?.peer.address ?? null,
    port: connection?.peer.port ?? null,
    listener: connection?.listener ?? null,
    proto_name: "MQTT",
    proto_ver: last.protocolVersion,
    keepalive: last.keepAliveSeconds,
    connected_at: last.connectedAt === null ? null : timeText(last.connectedAt),
    ...(last.disconnectedAt === null ? {} : { disconnected_at: timeText(last.disconnectedAt) }),
    recv_msg: last.messagesIn,
    send_msg: last.messagesOut,
    expiry_interval: report.sessionExpirySeconds ?? 0xffff_ffff,
    subscriptions_cnt: report.subscriptions,
    mqueue_len: report.queuedMessages,
    inflight_cnt: report.inflightMessages,
  };
}

/** As in EMQX, the topic parameter may be a filter. */
function addRetainerRoutes(api: FastifyInstance, broker: Broker): void {
  type OfTopic = { readonly Params: { readonly topic: string } };
  const nothingFor = (topic: string): Problem => new Problem("retained-not-found", `nothing is retained for ${topic}`);
  api.get<{ Querystring: Static<typeof retainedQuery> }>(
    "/mqtt/retainer/messages",
    { config: { role: "viewer" }, schema: { querystring: retainedQuery } },
    async ({ query }, reply) => {
      const { topic: filter = "#" } = query;
      checkFilter(filter, "topic");
      const messages = itemsOf((page) => broker.call("retained", { tenant: null, filter, ...page }));
      return sendPage(reply, query, await numberedPage(query, messages), shownRetained);
    },
  );
  api.delete("/mqtt/retainer/messages", { config: { role: "operator" } }, async (_request, reply) => {
    await deleteRetained(broker, "#", Infinity);
    return reply.code(204).send();
  });
  api.get<OfTopic>("/mqtt/retainer/message/:topic", { config: { role: "operator" } }, async ({ params }) => {
    checkFilter(params.topic, "topic");
    const { items } = await broker.call("retained", { tenant: null, filter: params.topic, limit: 1, payloads: true });
    const [found] = items;
    if (found === undefined) throw nothingFor(params.topic);
    return { ...shownRetained(found), payload: Buffer.from(found.payload ?? []).toString("base64") };
  });
  api.delete<OfTopic>(
    "/mqtt/retainer/message/:topic",
    { config: { role: "operator" } },
    async ({ params: { topic } }, reply) => {
      checkFilter(topic, "topic");
      const { deleted } = await deleteRetained(broker, topic, Infinity);
      if (deleted === 0) throw nothingFor(topic);
      return reply.code(204).send();
    },
  );
}

function shownRetained({ topic, qos, publisherId }: RetainedItem): object {
  return { topic, qos, from_clientid: publisherId };
}

function addStatusRoutes(api: FastifyInstance, { broker, build, read, uptime, clock }: EmqxDependencies): void {
  const config = { role: "viewer" } as const;
  const { nodeId: node, version } = build;
  api.get<{ Querystring: PageQuery }>(
    "/banned",
    { config, schema: { querystring: Type.Object(pageQuery) } },
    async ({ query }, reply) => {
      const bans = await numberedPage(
        query,
        itemsOf((page) => broker.call("bans", { ...page, tenant: null })),
      );
      const until = (seconds: number | null): string =>
        seconds === null ? "infinity" : new Date(clock.wallTime() + seconds * 1000).toISOString();
      const kinds = {
        logins: "peerhost",
        address: "peerhost",
        flapping: "clientid",
        client: "clientid",
        user: "username",
      };
      return sendPage(reply, query, bans, ({ name, cause, endsInSeconds }) => ({
        as: kinds[cause],
        who: name,
        reason: cause,
        until: until(endsInSeconds),
      }));
    },
  );
  api.get("/nodes", { config }, async () => {
    const { statistics } = await read();
    const status = broker.state === "running" ? "running" : "stopped";
    return [
      { node, node_status: status, version, uptime: Math.round(uptime() * 1000), connections: statistics.connections },
    ];
  });
  api.get("/stats", { config }, async () => {
    const { statistics, gauges } = await read();
    return [
      {
        node,
        "connections.count": statistics.connections,
        "live_connections.count": statistics.clients,
        "sessions.count": gauges.sessions,
        "subscriptions.count": gauges.subscriptions,
        "subscriptions.shared.count": gauges.sharedSubscriptions,
        "retained.count": gauges.retainedMessages,
        "delayed.count": statistics.delayedMessages,
      },
    ];
  });
}
