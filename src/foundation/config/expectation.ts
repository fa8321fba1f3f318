import { isSection, type KeySchema } from "./key-schema.ts";

/** Describes the valid values of a key, such as "an integer from 1 to 65535". */
export function expectation(schema: KeySchema): string {
  const types = typeof schema.type === "string" ? [schema.type] : (schema.type ?? []);
  const nullable = types.includes("null") ? " or null" : "";
  return withoutNull(schema, types) + nullable;
}

function withoutNull(schema: KeySchema, types: readonly string[]): string {
  if (schema.enum !== undefined) return `one of ${schema.enum.map(String).join(", ")}`;
  if (schema.format === "listener-address")
    return "host:port (such as 127.0.0.1:1883), [ipv6]:port or unix:/path/to.sock";
  if (schema.format === "socket-address") return "host:port (such as 127.0.0.1:1883) or [ipv6]:port";
  if (schema.format === "address-range") return "an IP address or a range such as 10.0.0.0/8";
  if (schema.expects !== undefined) return schema.expects;
  if (types.includes("integer")) return describeInteger(schema);
  if (types.includes("boolean")) return "true or false";
  if (types.includes("string")) return "text";
  if (types.includes("array")) return `a list of ${itemsOf(schema)}`;
  const list = schema.several === true ? ", or a list of such sections" : "";
  return isSection(schema) ? `a section with ${Object.keys(schema.properties).join(", ")}${list}` : "a section";
}

function itemsOf({ items }: KeySchema): string {
  return items !== undefined && "enum" in items ? items.enum.join(", ") : "values";
}

function describeInteger({ minimum, maximum, unit }: KeySchema): string {
  const counted = unit === undefined ? "" : ` of ${unit}`;
  const range = minimum === undefined || maximum === undefined ? "" : ` from ${minimum} to ${maximum}`;
  return `an integer${counted}${range}`;
}

/** Describes a value without quoting it, since it may be a misplaced secret. Only numeric keys show their number. */
export function shown(value: unknown, { type, enum: choices = [] }: KeySchema): string {
  if (value === undefined) return "nothing";
  if (Array.isArray(value)) return "a list";
  if (value === null || typeof value === "boolean") return String(value);
  if (typeof value === "object") return "a section";
  const types = new Set([type, ...choices.map((choice) => typeof choice)].flat());
  if (typeof value === "number") return types.has("integer") || types.has("number") ? `${value}` : "a number";
  return types.has("string") ? "other text" : "text";
}
