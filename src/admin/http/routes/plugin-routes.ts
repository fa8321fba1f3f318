import type { FastifyInstance } from "fastify";
import type { PluginHost, PluginRequest } from "../../../server/plugins/mod.ts";
import { tenantOfRequest } from "../auth/tenant-scope.ts";
import { Problem } from "../problem.ts";

const bodyBytesMax = 1024 * 1024;

/** Registers the routes of each plugin under /plugins/NAME. */
export function addPluginRoutes(api: FastifyInstance, host: PluginHost | null = null): void {
  if (host === null) return;
  for (const [name, routes] of host.routes) {
    for (const [index, { method, path, summary, role = "admin", tenantScoped, schema = {} }] of routes.entries()) {
      // Fastify changes schemas in place, and a reload compares them.
      const own = JSON.parse(JSON.stringify(schema)) as typeof schema;
      api.route<{ Params: PluginRequest["params"]; Querystring: PluginRequest["query"] }>({
        method,
        url: `/plugins/${name}${path}`,
        config: { role, ...(tenantScoped === true ? { tenants: "scoped" } : {}) },
        bodyLimit: bodyBytesMax,
        schema: {
          summary,
          ...(own.query === undefined ? {} : { querystring: own.query }),
          ...(own.body === undefined ? {} : { body: own.body }),
          ...(own.response === undefined ? {} : { response: { 200: own.response } }),
        },
        handler: async (request, reply) => {
          const { params, query, body, owner } = request;
          const caller = { account: owner?.name ?? "", tenant: tenantOfRequest(request) ?? null };
          const response = await host.handle(name, index, { params, query, body, ...caller });
          if (response === null) throw new Problem("no-such-path", `the plugin ${name} is not running`);
          reply.code(response.status ?? 200);
          if (typeof response.body !== "string") return reply.send(response.body);
          return reply.type("application/json").send(JSON.stringify(response.body));
        },
      });
    }
  }
}
