// Derives the body limit of a route from its schema, so that no route refuses an ordinary body that its schema allows.

import type { FastifyInstance } from "fastify";

/** The keywords that determine the size of a value. */
interface Schema {
  readonly $ref?: string;
  readonly type?: string | readonly string[];
  readonly const?: unknown;
  readonly enum?: readonly unknown[];
  readonly anyOf?: readonly Schema[];
  readonly oneOf?: readonly Schema[];
  readonly allOf?: readonly Schema[];
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly items?: Schema;
  readonly maxItems?: number;
  readonly maxLength?: number;
}

/** The size of a JSON value, in bytes. */
interface Size {
  /** With every field present, every list full, and ordinary strings. */
  readonly full: number;
  /** What the longest string adds if it has its maximum length and every character is escaped. */
  readonly extra: number;
}

/** A route that needs more sets its own limit. */
const derivedBytesMax = 16 * 1024 * 1024;
/** An ordinary name, topic or filter. */
const ordinaryBytes = 256;
/** The limit of a string in MQTT, which applies to most strings without `maxLength`. */
const stringBytesMax = 65_535;
/** The assumed length of a list without `maxItems`. */
const ordinaryItems = 100;
/** A number, or the punctuation and indentation around a value. */
const smallBytes = 32;

/** Raises the limit of every route with a body schema to what that schema needs. Call it before adding routes. */
export function deriveBodyLimits(app: FastifyInstance, defaultBytes: number): void {
  app.addHook("onRoute", function (route) {
    const body = route.schema?.body as Schema | undefined;
    if (body === undefined) return;
    const { full, extra } = sizeOf(body, (id) => this.getSchema(id.replace(/#$/, "")) as Schema | undefined);
    route.bodyLimit = Math.max(route.bodyLimit ?? defaultBytes, Math.min(full + extra, derivedBytesMax));
  });
}

function sizeOf(schema: Schema, resolve: (id: string) => Schema | undefined): Size {
  if (schema.$ref !== undefined) return sizeOf(resolve(schema.$ref) ?? {}, resolve);
  if ("const" in schema || schema.enum !== undefined) return { full: 2 * smallBytes, extra: 0 };
  const sizesOf = (parts: readonly Schema[]): Size[] => parts.map((part) => sizeOf(part, resolve));
  const choices = schema.anyOf ?? schema.oneOf;
  if (choices !== undefined) return joined(sizesOf(choices), Math.max);
  if (schema.allOf !== undefined) return joined(sizesOf(schema.allOf), (sum, more) => sum + more);
  if (schema.properties !== undefined) {
    const names = Object.keys(schema.properties).map((name) => ({ full: name.length + smallBytes, extra: 0 }));
    return joined([...names, ...sizesOf(Object.values(schema.properties))], (sum, more) => sum + more);
  }
  if (schema.items !== undefined) {
    const { full, extra } = sizeOf(schema.items, resolve);
    return { full: (schema.maxItems ?? ordinaryItems) * (full + smallBytes), extra };
  }
  const types = [schema.type ?? "string"].flat();
  if (types.every((type) => ["integer", "number", "boolean", "null"].includes(type)))
    return { full: smallBytes, extra: 0 };
  // `maxLength` counts code points, and an escaped surrogate pair has twelve bytes.
  const longest = schema.maxLength === undefined ? 6 * stringBytesMax : 12 * schema.maxLength;
  return (schema.maxLength ?? Infinity) <= ordinaryBytes
    ? { full: longest, extra: 0 }
    : { full: ordinaryBytes, extra: longest };
}

function joined(sizes: readonly Size[], join: (left: number, right: number) => number): Size {
  return sizes.reduce(
    (left, right) => ({ full: join(left.full, right.full), extra: Math.max(left.extra, right.extra) }),
    { full: smallBytes, extra: 0 },
  );
}
