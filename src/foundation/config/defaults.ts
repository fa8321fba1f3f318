import { parseQuantity } from "../base/mod.ts";
import { isSection, itemOf, keyAt, type KeySchema, listAsSection, quantityUnitOf } from "./key-schema.ts";

/** True for a mapping, not for null or a list. */
export function isMapping(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** Returns a copy of `value` with the missing keys filled from the defaults, and sizes and durations as numbers. */
export function withDefaults(schema: KeySchema, value: unknown): unknown {
  return withNumbers(schema, filledIn(schema, value), "");
}

function filledIn(schema: KeySchema, value: unknown): unknown {
  const given = value === undefined ? structuredClone(schema.default) : listAsSection(schema, value);
  const item = itemOf(schema);
  if (item !== undefined && Array.isArray(given)) return given.map((entry: unknown) => filledIn(item, entry));
  if (!isSection(schema) || !isMapping(given)) return given;
  const filled: Record<string, unknown> = { ...given };
  for (const [name, key] of Object.entries(schema.properties)) {
    const entry = filledIn(key, given[name]);
    if (entry !== undefined) filled[name] = entry;
  }
  return filled;
}

/** Also visits the sections that the user names, which get no defaults. Invalid text is left for the validation. */
function withNumbers(schema: KeySchema | undefined, value: unknown, name: string): unknown {
  if (schema === undefined) return value;
  if (typeof value === "string") {
    const unit = quantityUnitOf(schema, name);
    return unit === null ? value : (parseQuantity(value, unit) ?? value);
  }
  const item = itemOf(schema);
  if (item !== undefined && Array.isArray(value)) return value.map((entry: unknown) => withNumbers(item, entry, name));
  if (!isMapping(value)) return value;
  const changed = Object.entries(value)
    .map(([key, inner]) => [key, withNumbers(keyAt(schema, [key]), inner, key)] as const)
    .filter(([key, inner]) => !Object.is(inner, value[key]));
  return changed.length === 0 ? value : { ...value, ...Object.fromEntries(changed) };
}
