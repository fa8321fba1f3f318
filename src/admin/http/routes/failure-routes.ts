// The same routes for the failed messages of queues, consumer groups and flows.
import type { FastifyInstance } from "fastify";
import { type TObject, type TProperties, Type } from "typebox";
import type { Broker } from "../../../server/broker/mod.ts";
import { inTenant } from "../auth/tenant-scope.ts";
import { pageQuery } from "../schemas/page-schema.ts";
import { oneOf, orNull, tenantField } from "../schemas/schema-types.ts";
import { known } from "./flow-routes.ts";
import { refuseBody } from "./refuse-body.ts";
import { accepted } from "./stream-routes.ts";

const FailedMessage = Type.Object(
  {
    offset: orNull(Type.Integer(), { description: "Null in a flow." }),
    topic: Type.String(),
    tenant: tenantField,
    state: oneOf(["retrying", "dead"]),
    attempts: orNull(Type.Integer(), { description: "Failed attempts. Null if they are not counted." }),
    heldBack: Type.Integer({ description: "Messages that wait for this message." }),
    reason: Type.String({ description: "Empty if unknown." }),
  },
  { $id: "FailedMessage" },
);

/** A kind of consumer, and how a request addresses it. */
interface Consumer {
  readonly noun: string;
  readonly path: string;
  readonly params: TProperties;
  readonly query: TProperties;
}

const queue: Consumer = {
  noun: "queue",
  path: "/queues/:name",
  params: { name: Type.String({ description: "Name of the queue." }) },
  query: {},
};

const group: Consumer = {
  noun: "consumer group",
  path: "/streams/:name/groups/:group",
  params: {
    name: Type.String({ description: "Name of the stream." }),
    group: Type.String({ description: "Name of the consumer group." }),
  },
  query: { filter: Type.Optional(Type.String({ description: "The group's filter, if it has one." })) },
};

const flow: Consumer = {
  noun: "flow",
  path: "/flows/:flow",
  params: { flow: Type.String({ description: "Name of the flow." }) },
  query: {},
};

function schemasOf({ noun, params, query }: Consumer): Readonly<Record<"list" | "retry" | "skip", object>> {
  const schema = (summary: string, fields: TProperties, response: TObject): object => ({
    summary,
    params: Type.Object(params),
    querystring: Type.Object({ ...query, ...fields }, { additionalProperties: false }),
    response: { 200: response },
  });
  const messages = Type.Integer();
  const total = Type.Integer({ description: "The number of all items, including those beyond the limit." });
  const next = orNull(Type.String(), { description: "Unless null, repeat the request with this cursor as `after`." });
  const after = Type.String({ pattern: "^[\\d-]{1,30}$", description: "Cursor: `next` of the previous response." });
  const offsets = Type.String({
    pattern: "^\\d{1,14}(?:,\\d{1,14}){0,499}$",
    description: "Comma-separated. Default: the oldest failing message.",
  });
  return {
    list: schema(
      `List the failed messages of a ${noun}`,
      { limit: pageQuery.limit },
      Type.Object({ items: Type.Array(Type.Ref("FailedMessage")), total }),
    ),
    retry: schema(
      `Retry the failed messages of a ${noun} now`,
      { after: Type.Optional(after) },
      Type.Object({ messages, next }),
    ),
    skip: schema(
      `Skip a failing message of a ${noun}`,
      { offsets: Type.Optional(offsets) },
      Type.Object({ messages, offsets: Type.Array(Type.Integer()) }),
    ),
  };
}

/** Registers the `failures`, `retry` and `skip` routes. The skip of a flow is in flow-routes.ts. */
export function addFailureRoutes(api: FastifyInstance, broker: Broker): void {
  api.addSchema(FailedMessage);
  addDestinationRoutes(api, broker, "queue");
  addDestinationRoutes(api, broker, "stream");
  type Request = { Params: { flow: string }; Querystring: { limit?: number; after?: string } };
  const { list, retry } = schemasOf(flow);
  // The reasons of a flow may quote payloads.
  const config = { role: "operator" } as const;
  api.get<Request>(`${flow.path}/failures`, { config, schema: list }, async ({ params, query }) =>
    known(params.flow, await broker.call("flowFailures", { ...query, ...params })),
  );
  api.post<Request>(
    `${flow.path}/retry`,
    { config, preValidation: refuseBody, schema: retry },
    async ({ params, query }) => known(params.flow, await broker.call("retryFlowFailures", { ...query, ...params })),
  );
}

function addDestinationRoutes(api: FastifyInstance, broker: Broker, kind: "queue" | "stream"): void {
  type Request = {
    Params: { name: string; group?: string };
    Querystring: { filter?: string; limit?: number; after?: string; offsets?: string };
  };
  const consumer = kind === "queue" ? queue : group;
  const { list, retry, skip } = schemasOf(consumer);
  const reading = { config: { role: "viewer", tenants: "scoped" } } as const;
  const changing = { config: { role: "operator", tenants: "scoped" }, preValidation: refuseBody } as const;
  api.get<Request>(`${consumer.path}/failures`, { ...reading, schema: list }, async (incoming) =>
    accepted(kind, await inTenant(broker, incoming).call("failures", { ...incoming.query, ...incoming.params })),
  );
  api.post<Request>(`${consumer.path}/retry`, { ...changing, schema: retry }, async (incoming) =>
    accepted(kind, await inTenant(broker, incoming).call("retryFailures", { ...incoming.query, ...incoming.params })),
  );
  api.post<Request>(`${consumer.path}/skip`, { ...changing, schema: skip }, async (incoming) => {
    const { offsets, ...query } = incoming.query;
    const args = {
      ...query,
      ...incoming.params,
      ...(offsets !== undefined && { offsets: offsets.split(",").map(Number) }),
    };
    return accepted(kind, await inTenant(broker, incoming).call("skipFailures", args));
  });
}
