// Validates values against a key schema, with error messages that suggest keys and never quote secrets.

import { isMisspelling, nearest, quantityHint } from "../base/mod.ts";
import { parseAddressRange } from "./address-range.ts";
import { parseListenerAddress } from "./address.ts";
import { isMapping } from "./defaults.ts";
import { expectation, shown } from "./expectation.ts";
import { fitsSchema } from "./fits-schema.ts";
import { isSection, itemOf, keyAt, type KeySchema, quantityUnitOf } from "./key-schema.ts";
import { dotted, type Problem } from "./problem.ts";

/**
 * Returns all schema violations in key order. The traversal is custom, because libraries report few errors and do not
 * suggest keys.
 */
export function schemaProblems(schema: KeySchema, value: unknown): Problem[] {
  const problems: Problem[] = [];
  check({ root: schema, problems }, schema, value, []);
  return problems.map((problem) => ({
    ...problem,
    shownPath: shownPath(schema, value, problem.shownPath ?? problem.path),
  }));
}

/**
 * The path with `*` in place of each user-chosen name that may be a secret. In `{ Authorization:SECRET }` and
 * `{ a: b, SECRET }`, YAML reads the secret as a key without a value.
 */
function shownPath(root: KeySchema, values: unknown, path: readonly string[]): readonly string[] {
  return path.map((name, depth) => {
    const [outer, own] = [path.slice(0, depth), path.slice(0, depth + 1)];
    const { properties = {}, additionalProperties } = keyAt(root, outer) ?? {};
    if (Object.hasOwn(properties, name) || typeof additionalProperties !== "object") return name;
    return /^[\w.-]{1,64}$/.test(name) && valueAt(values, own) !== null ? name : "*";
  });
}

interface Run {
  readonly root: KeySchema;
  readonly problems: Problem[];
}

function check(run: Run, schema: KeySchema, value: unknown, path: readonly string[]): void {
  const item = itemOf(schema);
  if (item !== undefined && Array.isArray(value)) {
    if (schema.several === true && value.length === 0)
      run.problems.push({ path, message: "an empty list; use null to disable it" });
    for (const [index, entry] of value.entries()) check(run, item, entry, [...path, String(index)]);
    return;
  }
  const holdsKeys = isSection(schema) || typeof schema.additionalProperties === "object";
  if (!holdsKeys || !isMapping(value)) {
    if (!fits(schema, value)) run.problems.push({ path, message: mismatch(schema, value, path) });
    return;
  }
  for (const [name, inner] of Object.entries(value)) {
    const key = keyAt(schema, [name]);
    if (key === undefined) run.problems.push(unknownKey(run, schema, path, name));
    else check(run, key, inner, [...path, name]);
  }
  for (const name of schema.required ?? []) {
    if (Object.hasOwn(value, name)) continue;
    const key = keyAt(schema, [name]);
    const message = key === undefined ? "missing" : `missing; expected ${expectation(key)}`;
    run.problems.push({ path: [...path, name], message });
  }
}

function fits(schema: KeySchema, value: unknown): boolean {
  if (!fitsSchema(schema, value)) return false;
  if (typeof value !== "string" || schema.format === undefined) return true;
  if (schema.format === "address-range") return parseAddressRange(value) !== null;
  const address = parseListenerAddress(value);
  return address !== null && (address.kind === "tcp" || schema.format === "listener-address");
}

function mismatch(schema: KeySchema, value: unknown, path: readonly string[]): string {
  // Every value under scram_users is a secret, even under a misspelled key.
  const got = path[0] === "scram_users" || schema.secret === true ? "" : `, got ${shown(value, schema)}`;
  // Common in text copied from a web page: it looks like the space after a colon, but YAML does not treat it as one.
  const cause = typeof value === "string" && value.includes("\u00A0") ? "; it has a no-break space (U+00A0)" : "";
  const unit = typeof value === "string" ? quantityUnitOf(schema, path.at(-1) ?? "") : null;
  const hint = unit === null ? "" : `; ${quantityHint(unit)} is also accepted`;
  return `expected ${expectation(schema)}${got}${cause}${hint}`;
}

/** Returns the value at `path`, or undefined if the path does not exist. */
export function valueAt(value: unknown, path: readonly string[]): unknown {
  let current = value;
  for (const name of path) {
    if (Array.isArray(current)) current = current[Number(name)];
    else current = isMapping(current) && Object.hasOwn(current, name) ? current[name] : undefined;
  }
  return current;
}

/** Maximum number of unknown keys that get a suggestion. Each takes a millisecond. */
const suggestionsMax = 100;

/** The message names the key only if it resembles a known one: `{ password:SECRET }` is an unknown key too. */
function unknownKey({ root, problems }: Run, parent: KeySchema, outer: readonly string[], name: string): Problem {
  const path = [...outer, name];
  if (problems.length >= suggestionsMax) return { path, shownPath: outer, message: "unknown key" };
  const siblings = Object.keys(parent.properties ?? {});
  const elsewhere = findInOtherSection(root, name);
  const isShown = elsewhere !== undefined || isMisspelling(name, siblings);
  const message = unknownKeyText(name, siblings, elsewhere);
  return { path, shownPath: isShown ? path : outer, message };
}

function unknownKeyText(name: string, siblings: readonly string[], elsewhere: string | undefined): string {
  const intended = siblings.find((sibling) => name.startsWith(`${sibling}:`) || name.startsWith(`${sibling}=`));
  if (intended !== undefined) return `unknown key; expected a colon and a space after ${intended}`;
  const similar = elsewhere ?? nearest(name, siblings);
  if (similar !== undefined) return `unknown key; did you mean ${similar}?`;
  return siblings.length > 8 ? "unknown key" : `unknown key; known here: ${siblings.join(", ")}`;
}

/** Finds a key of the same name in another section. */
function findInOtherSection(root: KeySchema, name: string): string | undefined {
  for (const path of keyPaths(root)) if (path.at(-1) === name) return dotted(path);
  return undefined;
}

/** Returns the paths of all keys and sections, parents first. */
export function keyPaths(schema: KeySchema, prefix: readonly string[] = []): string[][] {
  if (!isSection(schema)) return [];
  return Object.entries(schema.properties).flatMap(([name, key]) => {
    const path = [...prefix, name];
    return [path, ...keyPaths(key, path)];
  });
}
