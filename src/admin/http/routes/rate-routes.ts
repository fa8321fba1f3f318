import type { FastifyInstance } from "fastify";
import { type Static, Type } from "typebox";
import { noRates, rateScopes } from "../../../mqtt/admission/mod.ts";
import type { Broker } from "../../../server/broker/mod.ts";
import { Problem, wrongField } from "../problem.ts";
import { tenantField } from "../schemas/schema-types.ts";
import { tenantNamePattern } from "../../../foundation/base/mod.ts";

const scope = Type.Enum(rateScopes);
const perSecond = (what: string) =>
  Type.Optional(
    Type.Integer({ minimum: 0, maximum: 1_099_511_627_776, description: `${what} 0, the default: no limit.` }),
  );

const rates = {
  messagesIn: perSecond("Messages per second from clients."),
  bytesIn: perSecond("Bytes per second from clients."),
  messagesOut: perSecond("Messages per second to clients."),
  bytesOut: perSecond("Bytes per second to clients."),
};

const RateLimits = Type.Object(
  {
    scope,
    name: Type.String(),
    ...rates,
    isSet: Type.Boolean({ description: "True if the limits were set through the API, not in the configuration." }),
    heldBackMilliseconds: Type.Integer({ description: "Current throttling delay of the affected clients." }),
    tenant: tenantField,
  },
  { $id: "RateLimits" },
);

const newRates = Type.Object(rates, { additionalProperties: false });
const targetQuery = Type.Object({
  tenant: Type.Optional(
    Type.String({ pattern: tenantNamePattern.source, description: "The tenant of the client, user or group." }),
  ),
});
const targetParameters = Type.Object({ scope, name: Type.String({ description: "URL-encoded." }) });

/** Registers the /rates routes. */
export function addRateRoutes(api: FastifyInstance, broker: Broker): void {
  api.addSchema(RateLimits);
  api.get(
    "/rates",
    {
      config: { role: "viewer" },
      schema: {
        summary: "List rate limits and their current throttling",
        description:
          "Client limits are listed only if they were set through the API. Configured user, group and listener limits " +
          "are listed while in use, up to 1000 of each per shard.",
        response: { 200: Type.Object({ items: Type.Array(Type.Ref("RateLimits")) }) },
      },
    },
    async () => {
      const items = await broker.call("rates", null);
      return { items: items.map(({ rates: values, ...report }) => ({ ...report, ...values })) };
    },
  );
  api.put<{
    Params: Static<typeof targetParameters>;
    Querystring: Static<typeof targetQuery>;
    Body: Static<typeof newRates>;
  }>(
    "/rates/:scope/:name",
    {
      config: { role: "operator" },
      schema: {
        summary: "Set the rate limits of a client, user, group, listener or tenant",
        description:
          "Overrides the configured limits until restart. All clients of a user, group or listener share the limit.",
        params: targetParameters,
        querystring: targetQuery,
        body: newRates,
        response: { 204: Type.Null({ description: "The limits are in effect." }) },
      },
    },
    async ({ params, query, body }, reply) => {
      checkTenant(params, query);
      const listeners = broker.listeners.map(({ name }) => name);
      if (params.scope === "listener" && !listeners.includes(params.name)) {
        throw wrongField("path.name", `one of ${listeners.join(", ")}`);
      }
      if (!(await broker.call("setRates", { ...params, tenant: query.tenant, rates: { ...noRates, ...body } }))) {
        throw new Problem("busy", "the maximum number of rate limit overrides is reached");
      }
      return reply.code(204).send();
    },
  );
  api.delete<{ Params: Static<typeof targetParameters>; Querystring: Static<typeof targetQuery> }>(
    "/rates/:scope/:name",
    {
      config: { role: "operator" },
      schema: {
        summary: "Restore the configured rate limits",
        params: targetParameters,
        querystring: targetQuery,
        response: { 204: Type.Null({ description: "Done." }) },
      },
    },
    async ({ params, query }, reply) => {
      checkTenant(params, query);
      await broker.call("setRates", { ...params, tenant: query.tenant, rates: null });
      return reply.code(204).send();
    },
  );
}

/** @throws Problem if a tenant is given for a target that cannot belong to a tenant */
function checkTenant(target: Static<typeof targetParameters>, { tenant }: Static<typeof targetQuery>): void {
  if (tenant === undefined || (target.scope !== "listener" && target.scope !== "tenant")) return;
  throw wrongField("query.tenant", "no tenant, because only clients, users and groups belong to a tenant");
}
