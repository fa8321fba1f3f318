import type { FastifyInstance } from "fastify";
import { type Static, Type } from "typebox";
import type { LoadedPlugin, NodePlugins, PluginHost, PluginRequest } from "../../../server/plugins/mod.ts";
import { tenantOfRequest } from "../auth/tenant-scope.ts";
import { Problem } from "../problem.ts";
import { pageQuery } from "../schemas/page-schema.ts";
import { orNull } from "../schemas/schema-types.ts";

const bodyBytesMax = 1024 * 1024;

const Plugin = Type.Object(
  {
    name: Type.String(),
    module: Type.Optional(
      Type.String({ description: "The file or package. Only for admins, and only for a configured plugin." }),
    ),
    state: Type.Union([Type.Literal("running"), Type.Literal("stopped")]),
    hasHooks: Type.Boolean(),
    hasService: Type.Boolean(),
    sinks: Type.Array(Type.String(), { description: "The connection types." }),
    routes: Type.Array(Type.String(), { description: "Such as `GET /status`, below /plugins/NAME." }),
  },
  { $id: "Plugin" },
);

/** Registers /plugins, and the routes of each plugin under /plugins/NAME. */
export function addPluginRoutes(api: FastifyInstance, plugins: NodePlugins | undefined): void {
  api.addSchema(Plugin);
  const next = orNull(Type.String(), { description: "Cursor of the next page. Null on the last page." });
  api.get<{ Querystring: { readonly after?: string; readonly limit?: number } }>(
    "/plugins",
    {
      config: { role: "viewer" },
      schema: {
        summary: "List the plugins of this node",
        querystring: Type.Object(pageQuery),
        response: { 200: Type.Object({ items: Type.Array(Type.Ref("Plugin")), next }) },
      },
    },
    async ({ query: { after = "", limit = 100 }, owner }) => {
      // A reload can load the first plugin.
      const host = plugins?.host ?? null;
      const all = host?.plugins.map((loaded) => describe(loaded, host, owner?.role)) ?? [];
      const rest = all.filter(({ name }) => name > after).toSorted((one, other) => (one.name < other.name ? -1 : 1));
      return { items: rest.slice(0, limit), next: rest.length > limit ? rest[limit - 1]?.name : null };
    },
  );
  if (plugins?.host) addOwnRoutes(api, plugins.host);
}

function describe({ plugin, reference }: LoadedPlugin, host: PluginHost, role?: string): Static<typeof Plugin> {
  return {
    name: plugin.name,
    // Like the rest of the configuration, a path is only for admins.
    ...(role === "admin" && reference !== null && { module: reference.module }),
    state: host.isRunning(plugin.name) ? "running" : "stopped",
    hasHooks: plugin.hooks !== undefined,
    hasService: plugin.start !== undefined,
    sinks: Object.keys(plugin.sinks ?? {}),
    routes: (plugin.routes ?? []).map(({ method, path }) => `${method} ${path}`),
  };
}

function addOwnRoutes(api: FastifyInstance, host: PluginHost): void {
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
