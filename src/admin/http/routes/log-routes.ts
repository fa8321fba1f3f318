import type { FastifyInstance } from "fastify";
import { type Static, Type } from "typebox";
import type { LogFeed } from "../../../foundation/base/mod.ts";
import { detailedLine, shownLine } from "../events/event-sources.ts";
import { Problem } from "../problem.ts";
import { mayReadPayloads } from "../auth/role.ts";
import { oneOf } from "../schemas/schema-types.ts";

const line = Type.Object({
  time: Type.String(),
  level: oneOf(["info", "warn", "error"]),
  message: Type.String(),
  fields: Type.Object({}, { additionalProperties: true }),
  detail: Type.Optional(
    Type.String({ description: "With `details=true`: text that may quote a payload or an access rule." }),
  ),
});

const logQuery = Type.Object({
  details: Type.Optional(Type.Boolean({ description: "Adds `detail` to the lines. Needs the operator role." })),
});

/**
 * Registers the /log route.
 * @param log null if the embedding application does not expose the log
 */
export function addLogRoutes(api: FastifyInstance, log: LogFeed | null): void {
  api.get<{ Querystring: Static<typeof logQuery> }>(
    "/log",
    {
      config: { role: "viewer" },
      schema: {
        summary: "Get recent log lines",
        description: "Returns up to 200 lines, newest last. `GET /events?kinds=log` streams new lines.",
        querystring: logQuery,
        response: { 200: Type.Object({ items: Type.Array(line) }) },
      },
    },
    async ({ owner, query: { details = false } }) => {
      if (details && !mayReadPayloads(owner)) throw new Problem("not-allowed", "details require the operator role");
      return { items: (log?.latest ?? []).map(details ? detailedLine : shownLine) };
    },
  );
}
