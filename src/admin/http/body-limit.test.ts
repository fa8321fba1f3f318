import assert from "node:assert/strict";
import { once } from "node:events";
import { type IncomingMessage, request } from "node:http";
import { after, before, it } from "node:test";
import { startTestApi, type TestApi } from "../../../test/kit/api-under-test.ts";

interface Schema {
  readonly $ref?: string;
  readonly type?: string | readonly string[];
  readonly enum?: readonly unknown[];
  readonly anyOf?: readonly Schema[];
  readonly oneOf?: readonly Schema[];
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly items?: Schema;
  readonly maxItems?: number;
  readonly maxLength?: number;
}

type Operation = { readonly requestBody?: { readonly content: Readonly<Record<string, { readonly schema: Schema }>> } };

interface Document {
  readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>;
  readonly components: { readonly schemas: Readonly<Record<string, Schema>> };
}

let api: TestApi;
let document: Document;
let routes: { readonly method: string; readonly path: string; readonly schema: Schema }[];

before(async () => {
  api = await startTestApi();
  document = (await api.json("/openapi.json")) as unknown as Document;
  routes = Object.entries(document.paths).flatMap(([path, operations]) =>
    Object.entries(operations).flatMap(([method, { requestBody }]) => {
      const schema = requestBody?.content["application/json"]?.schema;
      return schema === undefined
        ? []
        : [{ method: method.toUpperCase(), path: path.replace(/\{\w+\}/g, "1"), schema }];
    }),
  );
});
after(() => api[Symbol.asyncDispose]());

/** Returns the JSON size of the body with all fields and full lists, and the size of its longest possible string. */
function sizesOf(schema: Schema): [full: number, longest: number] {
  if (schema.$ref !== undefined) return sizesOf(document.components.schemas[schema.$ref.split("/").at(-1) ?? ""] ?? {});
  if (schema.enum !== undefined) return [Math.max(...schema.enum.map((value) => JSON.stringify(value).length)), 0];
  const choices = schema.anyOf ?? schema.oneOf;
  const parts = (choices ?? Object.values(schema.properties ?? {})).map(sizesOf);
  const longest = Math.max(0, ...parts.map(([, size]) => size));
  if (choices !== undefined) return [Math.max(...parts.map(([size]) => size)), longest];
  if (schema.properties !== undefined) {
    return [parts.reduce((sum, [size]) => sum + size, JSON.stringify(Object.keys(schema.properties)).length), longest];
  }
  if (schema.items !== undefined) {
    const [item, ofItem] = sizesOf(schema.items);
    return [(schema.maxItems ?? 10) * (item + 1), ofItem];
  }
  if (![schema.type].flat().includes("string")) return [20, 0];
  const length = schema.maxLength ?? 65_535;
  return length <= 200 ? [6 * length, 0] : [200, 6 * length];
}

/** Sends a body that is not JSON, so that the route reads it and changes nothing. Returns the status. */
async function statusOf(method: string, path: string, bytes: number, sentBytes = bytes): Promise<number | undefined> {
  const headers = { authorization: `Bearer ${api.keys.admin}`, "content-type": "application/json" };
  const own = { "x-akasa-dashboard": "1", "content-length": bytes };
  const sent = request(api.admin.url + path, { method, headers: { ...headers, ...own }, agent: false });
  sent.write(Buffer.alloc(sentBytes, "x"));
  const [response] = (await once(sent, "response")) as [IncomingMessage];
  sent.on("error", () => {}).destroy();
  return response.statusCode;
}

it("every route reads a body with all fields, full lists and one string of maximum length, up to 16 MiB", async () => {
  assert.ok(routes.length > 25 && routes.some(({ path }) => path.endsWith("/topics/tree")));
  for (const { method, path, schema } of routes) {
    const [full, longest] = sizesOf(schema);
    assert.equal(await statusOf(method, path, Math.min(full + longest, 16 * 1024 * 1024)), 400, `${method} ${path}`);
  }
});

it("every route refuses a larger JSON body before it arrives, and the login allows only a small one", async () => {
  for (const { method, path } of routes) {
    const bytes = path === "/api/v1/session" ? 8192 : 65 * 1024 * 1024;
    assert.equal(await statusOf(method, path, bytes, 1), 413, `${method} ${path}`);
  }
});
