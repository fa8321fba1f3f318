import assert from "node:assert/strict";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { test } from "node:test";
import { AjvCompiler } from "@fastify/ajv-compiler";
import { SerializerSelector } from "@fastify/fast-json-stringify-compiler";
import { fastify, type FastifyInstance, type RouteOptions } from "fastify";
import { startTestApi } from "../../../test/kit/api-under-test.ts";
import { lazyCompilers } from "./lazy-schemas.ts";

test("every schema of the API compiles", async () => {
  const routes: [FastifyInstance, RouteOptions][] = [];
  const record = (message: unknown): void => {
    (message as { fastify: FastifyInstance }).fastify.addHook("onRoute", function (route) {
      routes.push([this, route]);
    });
  };
  subscribe("fastify.initialization", record);
  await using api = await startTestApi({ listeners: { http: { emqx_routes: true } } });
  unsubscribe("fastify.initialization", record);
  assert.equal((await api.request("/clients")).status, 200);
  assert.ok(routes.length > 100, `${routes.length} routes`);
  const validators = AjvCompiler();
  for (const [scope, { method, url, schema: { body, querystring, params, response = {} } = {} }] of routes) {
    const shared = scope.getSchemas() as Record<string, object>;
    for (const schema of [body, querystring, params].flatMap(schemasOf))
      validators(shared, { customOptions: {} })({ schema });
    for (const schema of Object.values(response as object).flatMap(schemasOf)) {
      SerializerSelector()(shared)({ method: String(method), url, httpStatus: "200", schema });
    }
  }
});

function schemasOf(part: unknown): unknown[] {
  if (part === undefined) return [];
  const { content } = part as { content?: Record<string, { schema: unknown }> };
  return content === undefined ? [part] : Object.values(content).map(({ schema }) => schema);
}

test("lazy compilers validate, coerce and serialize like Fastify's own", async () => {
  const answersOf = async (app: FastifyInstance): Promise<string[]> => {
    const list = { type: "array", items: { type: "integer" } };
    const response = { 200: { type: "object", properties: { list } } };
    app.post("/", { schema: { body: list, response } }, ({ body }) => ({ list: body, hidden: true }));
    const headers = { "content-type": "application/json" };
    const answers = ['[1,"2"]', "3", '["x"]', "{}"].map((body) =>
      app.inject({ method: "POST", url: "/", headers, body }),
    );
    return (await Promise.all(answers)).map(({ body }) => body);
  };
  const expected = await answersOf(fastify());
  assert.deepEqual(expected.slice(0, 2), ['{"list":[1,2]}', '{"list":[3]}']);
  assert.deepEqual(await answersOf(fastify({ schemaController: { compilersFactory: lazyCompilers() } })), expected);
});
