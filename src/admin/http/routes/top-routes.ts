import type { FastifyInstance } from "fastify";
import { type Static, Type } from "typebox";
import { type Clock, pause, randomToken } from "../../../foundation/base/mod.ts";
import type { Broker } from "../../../server/broker/mod.ts";
import { type TalkerSum, talkerSums } from "../../../server/operations/mod.ts";
import { inTenant } from "../auth/tenant-scope.ts";
import { tenantField } from "../schemas/schema-types.ts";

const query = Type.Object(
  {
    by: Type.Optional(Type.Enum(talkerSums, { description: "Default: messagesIn." })),
    seconds: Type.Optional(Type.Integer({ minimum: 1, maximum: 60, description: "Sampling duration. Default 5." })),
    limit: Type.Optional(
      Type.Integer({ minimum: 1, maximum: 100, description: "Maximum number of clients and of topics. Default 10." }),
    ),
  },
  { additionalProperties: false },
);

const hitters = Type.Array(Type.Object({ name: Type.String(), count: Type.Integer(), tenant: tenantField }));
const TopTalkers = Type.Object(
  {
    clients: hitters,
    topics: hitters,
    error: Type.Integer({ description: "Maximum undercount of each entry: at most 0.1% of the total." }),
  },
  { $id: "TopTalkers" },
);

/** Registers the /top route. */
export function addTalkerRoutes(api: FastifyInstance, { broker, clock }: { broker: Broker; clock: Clock }): void {
  api.addSchema(TopTalkers);
  api.get<{ Querystring: Static<typeof query> }>(
    "/top",
    {
      config: { role: "viewer", tenants: "scoped" },
      schema: {
        summary: "List the busiest clients and topics",
        description: "Samples traffic for the given duration, then responds. Nothing is counted between requests.",
        querystring: query,
        response: { 200: Type.Ref("TopTalkers") },
      },
    },
    async (incoming) => {
      const {
        query: { by: wanted, seconds = 5, limit = 10 },
      } = incoming;
      const by: TalkerSum = wanted ?? "messagesIn";
      const args = { watch: randomToken(), by, limit };
      await inTenant(broker, incoming).call("top", args);
      await pause(clock, seconds * 1000);
      return inTenant(broker, incoming).call("top", { ...args, isLast: true });
    },
  );
}
