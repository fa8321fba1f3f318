import { createRequire } from "node:module";
import type * as Schema from "typebox/schema";

// Loaded on demand for lists and sections: the library has 200 files, and plain values do not need it.
const load = createRequire(import.meta.url);

/** The JSON Schema (draft 2020-12) keywords for scalar values. */
interface PlainSchema {
  readonly type?: string | readonly string[];
  readonly enum?: readonly unknown[];
  readonly anyOf?: readonly PlainSchema[];
  readonly minimum?: number;
  readonly maximum?: number;
  readonly minLength?: number;
  readonly pattern?: string;
}

/** True if the value matches the schema. The caller checks `format`. */
export function fitsSchema(schema: PlainSchema, value: unknown): boolean {
  if (typeof value !== "object" || value === null) return fitsPlain(schema, value);
  // Fast path: most lists are empty.
  const isEmpty = Array.isArray(value) && value.length === 0;
  if (isEmpty && schema.anyOf === undefined && schema.enum === undefined) return fitsType(schema, "array");
  const { Check } = load("typebox/schema") as typeof Schema;
  return Check(schema as object, value);
}

function fitsPlain(schema: PlainSchema, value: unknown): boolean {
  const { enum: choices, anyOf, minimum, maximum, minLength, pattern } = schema;
  if (!fitsType(schema, typeOf(value)) || (choices !== undefined && !choices.includes(value))) return false;
  if (anyOf !== undefined && !anyOf.some((inner) => fitsPlain(inner, value))) return false;
  if (typeof value === "number") return value >= (minimum ?? -Infinity) && value <= (maximum ?? Infinity);
  if (typeof value !== "string") return true;
  return value.length >= (minLength ?? 0) && (pattern === undefined || new RegExp(pattern, "u").test(value));
}

function fitsType({ type }: PlainSchema, found: string): boolean {
  if (type === undefined) return true;
  const types = typeof type === "string" ? [type] : type;
  return types.includes(found) || (found === "integer" && types.includes("number"));
}

function typeOf(value: unknown): string {
  if (value === null) return "null";
  return Number.isInteger(value) ? "integer" : typeof value;
}
