import { isMapping } from "../../foundation/config/mod.ts";
import type { SinkKey, SinkKeys } from "../../processing/sink/mod.ts";
import type { Plugin, PluginResponse } from "./plugin.ts";

/** The type of each member of an object, or a pattern for a string. A name that ends with `?` is optional. */
type Shape = Readonly<Record<string, "function" | "object" | "list" | "boolean" | "number" | "value" | RegExp>>;

const pluginShape: Shape = {
  name: /^[a-z][a-z0-9-]{0,39}$/,
  "options?": "object",
  "hooks?": "function",
  "counters?": "object",
  "sinks?": "object",
  "start?": "function",
  "reload?": "function",
  "stop?": "function",
  "routes?": "list",
  "metrics?": "object",
  "problems?": "function",
};
const optionShape: Shape = {
  type: /^(string|integer|number|boolean|array|object)$/,
  description: /./,
  "default?": "value",
  "secret?": "boolean",
  "enum?": "list",
  "minimum?": "number",
  "maximum?": "number",
  "pattern?": /./,
};
const sinkKeyTypes = /^(string|integer|number|boolean|array|object|null)$/;
const sinkKeyShape: Shape = {
  ...optionShape,
  // `checkSinkKey` checks these two.
  type: "value",
  description: "value",
  "expects?": /./,
  "items?": "object",
  "properties?": "object",
  "required?": "list",
  "additionalProperties?": "value",
};
const routeShape: Shape = {
  method: /^(GET|POST|PUT|DELETE)$/,
  path: /^(\/(:\w+|\w[\w.-]*))+$/,
  summary: /./,
  "role?": /^(viewer|operator|admin)$/,
  "tenantScoped?": "boolean",
  "schema?": "object",
  handle: "function",
};
const schemaShape: Shape = { "query?": "object", "body?": "object", "response?": "object" };
const metricShape: Shape = { type: /^(counter|gauge)$/, help: /./, read: "function" };
const sinkShape: Shape = {
  connectionKeys: "object",
  "connectionProblem?": "function",
  targetKeys: "object",
  "targetProblem?": "function",
  "overlap?": "function",
  "holdsTopics?": "function",
  expressions: "function",
  open: "function",
  test: "function",
};

/**
 * Validates a plugin, which may be plain JavaScript. A misspelled `role` or `secret` must not go unnoticed.
 * @throws TypeError that names the invalid member
 */
export function checkPlugin(value: unknown): Plugin {
  if (!isMapping(value)) throw new TypeError("expected `export const plugin = definePlugin({ ... })`");
  checkShape("plugin", value, pluginShape);
  const plugin = value as unknown as Plugin;
  const { options = {}, routes = [], metrics = {}, counters = {}, sinks = {} } = plugin;
  checkEach("options", options, optionShape);
  checkEach("metrics", metrics, metricShape);
  checkEach("counters", counters, { help: /./ });
  const taken = Object.keys(counters).find((key) => Object.hasOwn(metrics, key));
  if (taken !== undefined) throw new TypeError(`counters.${taken}: a metric has the same name`);
  checkEach("sinks", sinks, sinkShape);
  for (const [type, { connectionKeys, targetKeys }] of Object.entries(sinks)) {
    checkSinkKeys(`sinks.${type}.connectionKeys`, connectionKeys);
    checkSinkKeys(`sinks.${type}.targetKeys`, targetKeys);
  }
  const seen = new Set<string>();
  for (const [index, route] of routes.entries()) {
    checkShape(`routes.${index}`, route, routeShape);
    const { method, path, schema = {} } = route;
    checkShape(`routes.${index}.schema`, schema, schemaShape);
    if (method === "GET" && schema.body !== undefined) throw new TypeError(`routes.${index}: GET has no body`);
    const key = `${method} ${path.replaceAll(/:\w+/g, ":")}`;
    if (seen.has(key)) throw new TypeError(`routes.${index}: duplicate route`);
    seen.add(key);
  }
  return plugin;
}

/** The HTTP server compiles a schema only on the route's first request. @throws TypeError */
export async function checkRouteSchemas({ routes = [] }: Plugin): Promise<void> {
  if (routes.every(({ schema }) => schema === undefined)) return;
  const { Ajv } = await import("ajv");
  const ajv = new Ajv();
  for (const [index, { schema }] of routes.entries()) {
    for (const part of ["query", "body", "response"] as const) {
      if (ajv.validateSchema(schema?.[part] ?? {}) === true) continue;
      throw new TypeError(ajv.errorsText(ajv.errors?.slice(0, 1), { dataVar: `routes.${index}.schema.${part}` }));
    }
  }
}

/** @throws TypeError if a route's handler has returned its data directly, which would give an empty response */
export function checkResponse(response: unknown = {}): PluginResponse {
  if (isMapping(response)) {
    const { status = 200, body, ...others } = response;
    if (typeof status === "number" && status >= 200 && Object.keys(others).length === 0) return { status, body };
  }
  throw new TypeError("expected the handler to return { status, body }, with the data in body");
}

function checkSinkKeys(path: string, keys: SinkKeys): void {
  checkEach(path, keys, sinkKeyShape);
  for (const [name, key] of Object.entries(keys)) checkSinkKey(`${path}.${name}`, key);
}

/** Unlike an option, the key of a sink may have several types, or only `enum`, and may contain further keys. */
function checkSinkKey(path: string, key: SinkKey): void {
  const { type = key.enum === undefined ? "" : [], description, properties = {}, items, additionalProperties } = key;
  for (const each of [type].flat()) checkShape(path, { type: each }, { type: sinkKeyTypes });
  for (const line of [description].flat()) checkShape(path, { description: line }, { description: /./ });
  checkSinkKeys(`${path}.properties`, properties);
  for (const [name, inner] of Object.entries({ items, additionalProperties })) {
    if (typeof inner === "object" && "description" in inner) checkSinkKeys(path, { [name]: inner });
  }
}

function checkEach(path: string, members: object, shape: Shape): void {
  for (const [name, member] of Object.entries(members)) {
    if (!/^[a-z]\w*$/.test(name)) throw new TypeError(`${path}.${name}: expected a name of letters, digits and _`);
    checkShape(`${path}.${name}`, member, shape);
  }
}

function checkShape(path: string, value: unknown, shape: Shape): void {
  if (!isMapping(value)) throw new TypeError(`${path}: expected object`);
  const unknown = Object.keys(value).find((name) => !(name in shape || `${name}?` in shape));
  if (unknown !== undefined) throw new TypeError(`${path}.${unknown}: unknown member`);
  for (const [key, expected] of Object.entries(shape)) {
    const name = key.replace("?", "");
    const member = value[name];
    if (expected === "value" || (member === undefined && name !== key)) continue;
    const type = Array.isArray(member) ? "list" : member === null ? "null" : typeof member;
    if (typeof expected === "string" ? type === expected : typeof member === "string" && expected.test(member))
      continue;
    const text = typeof expected === "string" ? expected : `a string that matches ${String(expected)}`;
    throw new TypeError(`${path}.${name}: expected ${text}`);
  }
}
