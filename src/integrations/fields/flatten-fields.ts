import type { SinkKey } from "../../sink.ts";

/** Why `all_fields` has no fields. `reason` may quote keys of the payload; `summary` never does. */
export interface FlattenFailure {
  readonly ok: false;
  readonly reason: string;
  readonly summary: string;
}

/** The result of {@link flattenFields}. */
export type FlatFields = { readonly ok: true; readonly fields: Map<string, unknown> } | FlattenFailure;

/** One value of `all_fields`. */
export interface Field {
  /** The keys that lead to the value, joined with underscores. */
  readonly name: string;
  /** Like `name`, but different for `{ a_b: 1 }` and `{ a: { b: 1 } }`. The less nested path sorts first. */
  readonly path: string;
  readonly value: unknown;
}

/** The key of `to` that controls flattening. */
export interface FlattenOptions {
  readonly expand_lists: boolean;
}

/** The schema of `expand_lists`. */
export const expandListsKey: SinkKey = {
  type: "boolean",
  default: false,
  description: "Write each element of a list in all_fields as a field: Power_0, Power_1.",
};

/** Limits the work for a payload that repeats a long prefix in many names. It also limits the recursion depth. */
const nameLengthMax = 1024;

/** A longer list is a series of samples, which would flood the sink with field names. */
const expandedElementsMax = 1000;

/** Column names are derived from paths, so this must never change. */
const pathSeparator = "\uFFFF";

/**
 * Flattens the value of `all_fields`: `{ color: { x: 1 } }` has the field `color_x`. Empty maps, and lists that are not
 * expanded, stay one value, which a sink writes as JSON. Values are not converted, and null is kept. Fails if the value
 * is not a map.
 */
export function listFields(
  value: unknown,
  options: FlattenOptions,
): { readonly ok: true; readonly fields: readonly Field[] } | FlattenFailure {
  const entries = entriesOf(value);
  if (entries === null) return failure("all_fields: expected a map, such as a JSON object");
  const fields: Field[] = [];
  return addFields(fields, null, entries, options) ?? { ok: true, fields };
}

/** Like {@link listFields}, but by name. Also fails if two keys result in the same name. */
export function flattenFields(value: unknown, options: FlattenOptions = { expand_lists: false }): FlatFields {
  const listed = listFields(value, options);
  if (!listed.ok) return listed;
  const fields = new Map<string, unknown>();
  for (const { name, value: inner } of listed.fields) {
    if (fields.has(name)) return failure("all_fields: two keys have the same name after flattening", name);
    fields.set(name, inner);
  }
  return { ok: true, fields };
}

type Entries = readonly (readonly [key: unknown, value: unknown])[];

/** Returns null on success. */
function addFields(
  fields: Field[],
  parent: Field | null,
  entries: Entries,
  options: FlattenOptions,
): FlattenFailure | null {
  for (const [key, value] of entries) {
    const name = parent === null ? String(key) : `${parent.name}_${String(key)}`;
    if (name.length > nameLengthMax) return failure(`all_fields: a name is longer than ${nameLengthMax} characters`);
    const field = { name, path: parent === null ? name : parent.path + pathSeparator + String(key), value };
    const isExpanded = options.expand_lists && Array.isArray(value);
    if (isExpanded && value.length > expandedElementsMax) {
      return failure(`expand_lists: a list has more than ${expandedElementsMax} elements`, name);
    }
    const nested = isExpanded ? [...value.entries()] : entriesOf(value);
    // An empty list has no fields. As "[]", it would give its name the wrong type.
    if (nested !== null && (isExpanded || nested.length > 0)) {
      const failed = addFields(fields, field, nested, options);
      if (failed !== null) return failed;
    } else {
      fields.push(field);
    }
  }
  return null;
}

/** Returns null for a value that is not a map. */
function entriesOf(value: unknown): Entries | null {
  if (typeof value !== "object" || value === null) return null;
  if (value instanceof Map) return [...(value as Map<unknown, unknown>)];
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype === Object.prototype || prototype === null ? Object.entries(value) : null;
}

function failure(summary: string, name?: string): FlattenFailure {
  return { ok: false, reason: name === undefined ? summary : `${summary}: ${JSON.stringify(name)}`, summary };
}
