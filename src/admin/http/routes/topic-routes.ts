import type { FastifyInstance } from "fastify";
import { type Static, Type } from "typebox";
import type { Broker } from "../../../server/broker/mod.ts";
import { pageOf, pageQuery, readPage } from "../schemas/page-schema.ts";
import { inTenant } from "../auth/tenant-scope.ts";
import { tenantField } from "../schemas/schema-types.ts";

const Topic = Type.Object({ topic: Type.String(), isRetained: Type.Boolean(), tenant: tenantField }, { $id: "Topic" });

const listQuery = Type.Object(
  {
    ...pageQuery,
    text: Type.Optional(Type.String({ description: "Case-insensitive substring of the topic." })),
  },
  { additionalProperties: false },
);

/** Registers the /topics route. */
export function addTopicRoutes(api: FastifyInstance, broker: Broker): void {
  api.addSchema(Topic);
  api.get<{ Querystring: Static<typeof listQuery> }>(
    "/topics",
    {
      config: { role: "viewer", tenants: "scoped" },
      schema: {
        summary: "List recently active topics",
        description:
          "Each shard caches up to topic_cache_entries topics. A topic that several shards cache may be listed more " +
          "than once.",
        querystring: listQuery,
        response: { 200: pageOf(Type.Ref("Topic")) },
      },
    },
    async (incoming) => inTenant(broker, incoming).call("topics", { ...incoming.query, ...readPage(incoming.query) }),
  );
}
