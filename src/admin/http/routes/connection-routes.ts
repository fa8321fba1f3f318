import type { FastifyInstance } from "fastify";
import { Type } from "typebox";
import type { Broker } from "../../../server/broker/mod.ts";
import { Problem } from "../problem.ts";

const Connection = Type.Object(
  {
    name: Type.String(),
    system: Type.String({ description: "Type of the external system. Empty if the file is invalid." }),
    problem: Type.String({ description: "The error in the file, if any." }),
  },
  { $id: "Connection" },
);

/** Registers the /connections routes. */
export function addConnectionRoutes(api: FastifyInstance, broker: Broker): void {
  api.addSchema(Connection);
  api.get(
    "/connections",
    {
      config: { role: "viewer" },
      schema: {
        summary: "List flow connections",
        response: { 200: Type.Object({ items: Type.Array(Type.Ref("Connection")) }) },
      },
    },
    async () => ({ items: await broker.call("connections", null) }),
  );
  api.post<{ Params: { connection: string } }>(
    "/connections/:connection/test",
    {
      config: { role: "operator" },
      schema: {
        summary: "Test a connection by connecting and authenticating",
        params: Type.Object({ connection: Type.String({ description: "Name of the connection." }) }),
        response: {
          200: Type.Object({ problem: Type.String({ description: "The error. Empty if the connection works." }) }),
        },
      },
    },
    async ({ params: { connection } }) => {
      const problem = await broker.call("testConnection", { connection });
      if (problem === null) throw new Problem("connection-not-found", `there is no connections/${connection}.yaml`);
      return { problem };
    },
  );
}
