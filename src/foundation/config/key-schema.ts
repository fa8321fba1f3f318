import { type QuantityUnit, unitInName } from "../base/mod.ts";

/**
 * The schema of one configuration key: JSON Schema (draft 2020-12) with custom keywords. Error messages, the reference
 * and the default file are generated from it.
 */
export interface KeySchema {
  readonly type?: string | readonly string[];
  readonly enum?: readonly (string | number | null)[];
  readonly minimum?: number;
  readonly maximum?: number;
  readonly pattern?: string;
  readonly format?: string;
  readonly default?: unknown;
  readonly description: string | readonly string[];
  readonly properties?: KeySchemas;
  readonly required?: readonly string[];
  readonly additionalProperties?: boolean | KeySchema;
  readonly items?: KeySchema | { readonly enum: readonly string[] } | { readonly anyOf: readonly object[] };
  /** The value can be one section or a list of sections. */
  readonly several?: boolean;
  /** A list in place of the section is shorthand for this key of the section. */
  readonly listKey?: string;
  /** The value may contain a secret, so messages never quote it. */
  readonly secret?: boolean;
  /** The former name of a renamed key; see aliases.ts. */
  readonly deprecated?: boolean;
  readonly anyOf?: readonly object[];
  /** The unit of a number. */
  readonly unit?: string;
  /** Describes `pattern` in error messages. */
  readonly expects?: string;
  /** Marks a key that is accepted but ignored. The text is logged as a warning if the key has a non-default value. */
  readonly noEffect?: string | readonly string[];
}

/** Keys by name. */
export type KeySchemas = Readonly<Record<string, KeySchema>>;

/** A description as one line. */
export function sentence(text: string | readonly string[]): string {
  return typeof text === "string" ? text : text.join(" ");
}

/** Returns the unit of a key that is a size or a duration: its declared unit, or else the unit in its name. */
export function quantityUnitOf(
  { type = [], unit }: Pick<KeySchema, "type" | "unit">,
  name: string,
): QuantityUnit | null {
  const isNumber = (type.includes("integer") || type.includes("number")) && !type.includes("string");
  return isNumber ? unitInName(unit ?? name) : null;
}

/** Expands the list shorthand of a section. Returns other values unchanged. */
export function listAsSection({ listKey }: KeySchema, value: unknown): unknown {
  return listKey !== undefined && Array.isArray(value) ? { [listKey]: value } : value;
}

/** True for a key that has nested keys with fixed names. */
export function isSection(schema: KeySchema): schema is KeySchema & { readonly properties: KeySchemas } {
  return schema.properties !== undefined;
}

/** Returns the schema of the list items, unless they are plain values. */
export function itemOf(schema: KeySchema): KeySchema | undefined {
  if (schema.several === true) return { ...schema, type: "object", several: false };
  const { items } = schema;
  return items !== undefined && "description" in items ? items : undefined;
}

/** Creates a section schema. Keys without a default are required. */
export function section(description: string, properties: KeySchemas): KeySchema {
  const required = Object.keys(properties).filter((name) => properties[name]?.default === undefined);
  return { type: "object", description, properties, required, additionalProperties: false, default: {} };
}

/** Returns the key at `path`, or undefined if the schema has no such key. */
export function keyAt(root: KeySchema, path: readonly string[]): KeySchema | undefined {
  return path.reduce<KeySchema | undefined>((schema, name) => {
    const { properties = {}, additionalProperties }: Partial<KeySchema> = schema ?? {};
    if (Object.hasOwn(properties, name)) return properties[name];
    if (/^\d+$/.test(name) && schema !== undefined && itemOf(schema) !== undefined) return itemOf(schema);
    return typeof additionalProperties === "object" ? additionalProperties : undefined;
  }, root);
}
