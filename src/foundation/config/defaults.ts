import { isSection, itemOf, type KeySchema, listAsSection } from "./key-schema.ts";

/** True for a mapping, not for null or a list. */
export function isMapping(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** Returns a copy of `value` with the missing keys filled from the defaults. */
export function withDefaults(schema: KeySchema, value: unknown): unknown {
  const given = value === undefined ? structuredClone(schema.default) : listAsSection(schema, value);
  const item = itemOf(schema);
  if (item !== undefined && Array.isArray(given)) return given.map((entry: unknown) => withDefaults(item, entry));
  if (!isSection(schema) || !isMapping(given)) return given;
  const filled: Record<string, unknown> = { ...given };
  for (const [name, key] of Object.entries(schema.properties)) {
    const entry = withDefaults(key, given[name]);
    if (entry !== undefined) filled[name] = entry;
  }
  return filled;
}
