import { Ajv2020, type ValidateFunction } from "ajv/dist/2020.js";
import fc from "fast-check";
import { nameInPath } from "../../../src/foundation/base/mod.ts";

/** What the schemas of the API are made of. */
export interface Schema {
  readonly $ref?: string;
  readonly type?: string | readonly string[];
  readonly format?: string;
  readonly pattern?: string;
  readonly enum?: readonly unknown[];
  readonly anyOf?: readonly Schema[];
  readonly minimum?: number;
  readonly maximum?: number;
  readonly minLength?: number;
  readonly maxLength?: number;
  readonly minItems?: number;
  readonly maxItems?: number;
  readonly items?: Schema;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly required?: readonly string[];
  readonly additionalProperties?: boolean;
}

interface Parameter {
  readonly in: "query" | "path" | "header";
  readonly name: string;
  readonly required: boolean;
  readonly schema: Schema;
}

interface Operation {
  readonly security: readonly { readonly key: readonly string[] }[];
  readonly parameters?: readonly Parameter[];
  readonly requestBody?: { readonly content: Readonly<Record<string, { readonly schema: Schema }>> };
  readonly responses: Readonly<Record<string, { readonly content?: Readonly<Record<string, { schema: Schema }>> }>>;
}

/** An OpenAPI document, as far as the requests are made from it. */
export interface ApiDocument {
  readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>;
  readonly components: { readonly schemas: Readonly<Record<string, Schema>> };
}

/** One method of one path. */
export interface Route {
  readonly method: string;
  readonly path: string;
  readonly operation: Operation;
  /** The role that it needs; null: none. */
  readonly role: string | null;
}

/** A request that can be sent. */
export interface MadeRequest {
  readonly path: string;
  readonly type: string | null;
  readonly body: string | null;
}

/** A request with one mistake, and the field that the answer has to name. */
export interface WrongRequest extends MadeRequest {
  readonly field: string;
}

export function routesOf({ paths }: ApiDocument): Route[] {
  return Object.entries(paths).flatMap(([path, methods]) =>
    Object.entries(methods).map(([method, operation]) => {
      const role = operation.security[0]?.key[0] ?? null;
      return { method: method.toUpperCase(), path, operation, role };
    }),
  );
}

/** What the broker has is called `a`; then names, topics and filters that mean something, and any others. */
const text = fc.oneof(
  { weight: 2, arbitrary: fc.constant("a") },
  fc.constantFrom("a/b", "a/#", "+", "$SYS/x", "..", "%2F", "ä 漢", "<b>", "\0", "127.0.0.1", "__proto__"),
  fc.string({ unit: "grapheme", maxLength: 12 }),
);

/** An object of which few other keys than the required ones are there: with all of them hardly any would make sense. */
function recordOf(
  values: readonly (readonly [name: string, value: fc.Arbitrary<unknown>])[],
  isRequired: ReadonlySet<string>,
): fc.Arbitrary<Readonly<Record<string, unknown>>> {
  const entries = values.map(([name, value]) => {
    const absent = { weight: 3, arbitrary: fc.constant(undefined) };
    return [name, isRequired.has(name) ? value : fc.oneof(absent, value)] as const;
  });
  return fc
    .record(Object.fromEntries(entries))
    .map((object) => Object.fromEntries(Object.entries(object).filter(([, value]) => value !== undefined)));
}

/** Query and path: headers are not made here. */
function parametersOf({ parameters = [] }: Operation): readonly Parameter[] {
  return parameters.filter((one) => one.in !== "header");
}

/** Compares answers with what the document says of them. */
export class Answers {
  readonly #document: ApiDocument;
  readonly #ajv = new Ajv2020({ strict: false, validateFormats: false });
  readonly #checks = new Map<Schema, ValidateFunction>();

  constructor(document: ApiDocument) {
    this.#document = document;
  }

  /** What the document does not allow in the answer to a request that was taken; empty: nothing. */
  async fault({ operation }: Route, response: Response): Promise<string> {
    const told = operation.responses[String(response.status)];
    if (told === undefined) return `the document has no status ${response.status}`;
    const { schema } = told.content?.["application/json"] ?? {};
    const type = response.headers.get("content-type")?.split(";")[0];
    if (schema === undefined || type !== "application/json") return "";
    const { components } = this.#document;
    const check = this.#checks.get(schema) ?? this.#ajv.compile({ ...schema, components });
    this.#checks.set(schema, check);
    return check(await response.json()) ? "" : this.#ajv.errorsText(check.errors);
  }
}

/** Makes what schemas allow and forbid. */
export class Requests {
  readonly #document: ApiDocument;

  constructor(document: ApiDocument) {
    this.#document = document;
  }

  /** Requests that the document allows. */
  allowed(route: Route): fc.Arbitrary<MadeRequest> {
    const parameters = parametersOf(route.operation);
    const isRequired = new Set(parameters.filter(({ required }) => required).map(({ name }) => name));
    const values = recordOf(
      parameters.map(({ name, schema }) => [name, this.#allowed(schema)]),
      isRequired,
    );
    const body = this.#bodyOf(route);
    const bodies = body === null ? fc.constant(null) : this.#allowed(body.schema);
    return fc.tuple(values, bodies).map(([given, content]) => made(route, given, body?.type ?? null, content));
  }

  /** Requests with one mistake; null: the document forbids nothing. */
  forbidden(route: Route): fc.Arbitrary<WrongRequest> | null {
    const parameters = parametersOf(route.operation);
    const body = this.#bodyOf(route);
    const right = this.allowed(route);
    const wrong: fc.Arbitrary<WrongRequest>[] = [];
    for (const { in: part, name, schema } of parameters) {
      const mistakes = this.#forbidden(schema);
      if (mistakes === null) continue;
      const field = `${part}.${name}`;
      wrong.push(
        fc.tuple(right, mistakes).map(([request, { value }]) => ({ ...withValue(request, route, name, value), field })),
      );
    }
    const query = parameters.filter((one) => one.in === "query");
    // Routes that were released without query parameters still ignore unknown parameters.
    if (query.some(({ name }) => name !== "download" && name !== "tenant")) {
      wrong.push(right.map((request) => ({ ...withValue(request, route, "surplus", "1"), field: "query.surplus" })));
    }
    for (const { name } of query.filter(({ required }) => required)) {
      wrong.push(right.map((request) => ({ ...withValue(request, route, name, null), field: `query.${name}` })));
    }
    const mistakes = body === null ? null : this.#forbidden(body.schema);
    if (mistakes !== null) {
      wrong.push(
        fc.tuple(right, mistakes).map(([request, { value, place }]) => ({
          ...request,
          body: JSON.stringify(value),
          field: `body${place}`,
        })),
      );
    }
    return wrong.length === 0 ? null : fc.oneof(...wrong);
  }

  /** Null: the route takes none. */
  #bodyOf({ operation }: Route): { readonly type: string; readonly schema: Schema } | null {
    const [found] = Object.entries(operation.requestBody?.content ?? {});
    if (found === undefined) return null;
    const [type, { schema }] = found;
    if (schema.format !== "binary") return { type, schema };
    return { type: type === "*/*" ? "application/octet-stream" : type, schema: { type: "string" } };
  }

  #resolved(schema: Schema): Schema {
    const name = schema.$ref?.split("/").at(-1);
    return name === undefined ? schema : (this.#document.components.schemas[name] ?? {});
  }

  #allowed(given: Schema): fc.Arbitrary<unknown> {
    const schema = this.#resolved(given);
    const { minimum = 0, maximum = Number.MAX_SAFE_INTEGER, minLength = 0, minItems = 0 } = schema;
    if (schema.enum !== undefined) return fc.constantFrom(...schema.enum);
    if (schema.anyOf !== undefined) return fc.oneof(...schema.anyOf.map((one) => this.#allowed(one)));
    if (typeof schema.type === "object")
      return fc.oneof(...schema.type.map((type) => this.#allowed({ ...schema, type })));
    switch (schema.type) {
      case "string":
        if (schema.format === "date-time") return fc.nat().map((seconds) => new Date(seconds * 1000).toISOString());
        if (schema.pattern !== undefined) return fc.stringMatching(new RegExp(schema.pattern));
        return text.filter((value) => Array.from(value).length >= minLength);
      case "integer":
        return fc.oneof(fc.constantFrom(minimum, maximum), fc.integer({ min: minimum, max: Math.min(maximum, 1000) }));
      case "boolean":
        return fc.boolean();
      case "null":
        return fc.constant(null);
      case "array": {
        const maxLength = Math.min(schema.maxItems ?? 3, 3);
        return fc.array(this.#allowed(schema.items ?? {}), { minLength: minItems, maxLength });
      }
      default: {
        const { properties = {}, required = [] } = schema;
        const values = Object.entries(properties).map(([name, one]) => [name, this.#allowed(one)] as const);
        return recordOf(values, new Set(required));
      }
    }
  }

  /** Values with one mistake, and where in them it is. Numbers as text, and the like, are taken for what they mean. */
  #forbidden(given: Schema): fc.Arbitrary<{ readonly value: unknown; readonly place: string }> | null {
    const schema = this.#resolved(given);
    const { type, minimum, maximum, maxLength, properties = {}, required = [], items } = schema;
    const here = (...values: readonly unknown[]) => fc.constantFrom(...values).map((value) => ({ value, place: "" }));
    if (schema.enum !== undefined) return here("nonsense");
    if (schema.anyOf?.[0]?.type === "array") return this.#forbidden(schema.anyOf[0]);
    if (schema.anyOf !== undefined) {
      return schema.anyOf.every((one) => one.enum !== undefined || one.type === "integer") ? here("nonsense") : null;
    }
    if (type === "integer") {
      return here(
        "many",
        1.5,
        ...(minimum === undefined ? [] : [minimum - 1]),
        ...(maximum === undefined ? [] : [maximum + 1]),
      );
    }
    if (type === "boolean") return here("maybe");
    if (type === "string") return maxLength === undefined ? null : here("x".repeat(maxLength + 1));
    if (type === "array") {
      const inner = this.#forbidden(items ?? {});
      const before = fc.array(this.#allowed(items ?? {}), { maxLength: Math.min(schema.maxItems ?? 2, 2) - 1 });
      if (inner === null) return null;
      return fc.tuple(before, inner).map(([list, { value, place }]) => ({
        value: [...list, value],
        place: `[${list.length}]${place}`,
      }));
    }
    if (type !== "object") return null;
    const right = this.#allowed(schema) as fc.Arbitrary<Readonly<Record<string, unknown>>>;
    const wrong = Object.entries(properties).flatMap(([name, one]) => {
      const inner = this.#forbidden(one);
      if (inner === null) return [];
      return [
        fc.tuple(right, inner).map(([object, { value, place }]) => ({
          value: { ...object, [name]: value },
          place: `.${name}${place}`,
        })),
      ];
    });
    if (schema.additionalProperties === false) {
      wrong.push(right.map((object) => ({ value: { ...object, surplus: 1 }, place: ".surplus" })));
    }
    for (const name of required) {
      wrong.push(
        right.map((object) => ({
          value: Object.fromEntries(Object.entries(object).filter(([key]) => key !== name)),
          place: `.${name}`,
        })),
      );
    }
    return wrong.length === 0 ? null : fc.oneof(...wrong);
  }
}

/** A parameter as it stands in a URL. */
function textOf(value: unknown): string {
  return typeof value === "string" ? value : JSON.stringify(value);
}

function made(
  route: Route,
  given: Readonly<Record<string, unknown>>,
  type: string | null,
  content: unknown,
): MadeRequest {
  const query = new URLSearchParams();
  let { path } = route;
  for (const { in: part, name } of parametersOf(route.operation)) {
    const value = given[name];
    if (part === "path") path = path.replace(`{${name}}`, inPath(textOf(value)));
    else if (value !== undefined) query.set(name, textOf(value));
  }
  const body = type === null ? null : type === "application/json" ? JSON.stringify(content) : String(content);
  return { path: query.size === 0 ? path : `${path}?${query.toString()}`, type, body };
}

/** An empty name would make another path. */
function inPath(name: string): string {
  return name === "" ? "x" : nameInPath(name);
}

/** The request with another value for one parameter; null: without it. */
function withValue(request: MadeRequest, route: Route, name: string, value: unknown): MadeRequest {
  const [path = "", search = ""] = request.path.split("?");
  const place = route.path.split("/").indexOf(`{${name}}`);
  if (place >= 0) {
    const parts = path.split("/");
    parts[place] = inPath(textOf(value));
    return { ...request, path: [parts.join("/"), ...(search === "" ? [] : [search])].join("?") };
  }
  const query = new URLSearchParams(search);
  if (value === null) query.delete(name);
  else query.set(name, textOf(value));
  return { ...request, path: `${path}?${query.toString()}` };
}
