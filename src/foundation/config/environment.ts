// Maps `AKASA_...` environment variables to configuration keys, and applies them over the file's values.

import { editDistance, nearest } from "../base/mod.ts";
import { otherNameOf } from "./aliases.ts";
import { isMapping } from "./defaults.ts";
import { environmentValue } from "./environment-value.ts";
import { isSection, keyAt, type KeySchema, listAsSection } from "./key-schema.ts";
import { dotted, type Problem } from "./problem.ts";
import { keyPaths, valueAt } from "./validate.ts";
import type { ConfigWarning } from "./warnings.ts";
import { emptyTenantSource, tenantSourceKeys } from "./yaml-source.ts";

const prefix = "AKASA_";

/** Variables of the CLI, which may also be set in a broker's environment. */
const commandVariables: ReadonlySet<string> = new Set(["AKASA_API_URL", "AKASA_API_KEY", "AKASA_API_CAFILE"]);

/** The keys whose value null removes a check. */
const protectingKey =
  /(?:^|\.)(?:acl\.(?:file|default)|(?:password|crl|revoked|bans)_file|auth\.users(?:_file)?|allowed_origins|tls)$/;

/** The environment variable that sets a key: `listeners.mqtt.addr` is `AKASA_LISTENERS_MQTT_ADDR`. */
export function variableOf(path: readonly string[]): string {
  return prefix + path.join("_").toUpperCase();
}

/** Maps each valid variable to its key path. A section has a variable only if `null` can disable it. */
export function variables(schema: KeySchema): Map<string, readonly string[]> {
  const found = new Map<string, readonly string[]>();
  for (const path of keyPaths(schema)) {
    const key = keyAt(schema, path);
    if (key === undefined || (isSection(key) && key.type === "object")) continue;
    found.set(variableOf(path), path);
  }
  return found;
}

/** The values with environment overrides applied, and the variable that set each path. */
export interface EnvironmentResult {
  readonly values: Readonly<Record<string, unknown>>;
  readonly problems: readonly Problem[];
  /** By dotted path. */
  readonly origins: ReadonlyMap<string, string>;
  /** Unknown variables that are probably not meant for Akasa, and empty variables that remove a check. */
  readonly warnings: readonly ConfigWarning[];
}

/** Overrides the values of the file with the `AKASA_...` variables. */
export function withEnvironment(
  schema: KeySchema,
  fileValues: Readonly<Record<string, unknown>>,
  env: Readonly<Record<string, string | undefined>>,
): EnvironmentResult {
  const known = variables(schema);
  const values = structuredClone(fileValues) as Record<string, unknown>;
  const problems: Problem[] = [];
  const warnings: ConfigWarning[] = [];
  const origins = new Map<string, string>();
  // By length, so that AKASA_LISTENERS_MQTT=null does not undo AKASA_LISTENERS_MQTT_ADDR, whatever their order.
  const given = Object.keys(env).filter(
    (name) => name.startsWith(prefix) && !commandVariables.has(name) && env[name] !== undefined,
  );
  for (const name of given.toSorted((a, b) => a.length - b.length || (a < b ? -1 : 1))) {
    const path = known.get(name);
    const text = env[name] ?? "";
    if (path === undefined) {
      if (isServiceVariable(name, text)) continue;
      const message = "unknown variable";
      const similar = suggestionFor(name, known);
      if (similar !== undefined) problems.push({ path: [], message: `environment ${name}: ${message}${similar}` });
      else warnings.push({ key: `environment ${name}`, line: undefined, message });
      continue;
    }
    if (text.trim() === "" && tenantSourceKeys.has(path.at(-1))) {
      problems.push({ path: [], message: `environment ${name}: ${emptyTenantSource}` });
    }
    // A shell or Compose file expands a variable that is not defined to empty text.
    if (text.trim() === "" && protectingKey.test(dotted(path))) {
      const message = `is empty, which turns ${dotted(path)} off; write null if that is intended`;
      warnings.push({ key: `environment ${name}`, line: undefined, message });
    }
    const value = environmentValue(keyAt(schema, path) as KeySchema, text);
    if (!setAt(schema, values, path, value)) {
      const list = `${path.slice(0, -1).join(".")} is a list in the file`;
      problems.push({ path: [], message: `environment ${name}: ${list}, and variables cannot set list entries` });
    }
    origins.set(dotted(path), name);
    // A variable overrides the file under both names of a renamed key.
    const other = otherNameOf(path);
    if (other === undefined || origins.has(dotted(other))) continue;
    const section = valueAt(values, path.slice(0, -1));
    if (isMapping(section)) Reflect.deleteProperty(section, other.at(-1) ?? "");
  }
  return { values, problems, origins, warnings };
}

/**
 * True for the variables that Kubernetes and Docker inject for a Service named `akasa` or `akasa-...`, such as
 * `AKASA_SERVICE_HOST`, `AKASA_PORT=tcp://10.0.0.1:1883` and `AKASA_PORT_1883_TCP_ADDR`.
 */
function isServiceVariable(name: string, value: string): boolean {
  if (/_SERVICE_(HOST|PORT(_[A-Z0-9_]+)?)$/.test(name)) return true;
  if (/_PORT_\d+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?$/.test(name)) return true;
  return name.endsWith("_PORT") && /^(tcp|udp|sctp):\/\//.test(value);
}

/** Maximum edit distance at which a variable counts as a misspelled key. */
const misspelledMax = 2;

/**
 * Returns a "did you mean" suffix if the name resembles a key or consists of words from keys. Returns undefined for an
 * unrelated variable, such as the `AKASA_VERSION` of an image.
 */
function suggestionFor(name: string, known: ReadonlyMap<string, unknown>): string | undefined {
  const similar = nearest(name, known.keys());
  const suggestion = similar === undefined ? "" : `; did you mean ${similar}?`;
  // A name that differs in half of its letters is another word: HOME is no misspelling of ACME.
  const editsMax = Math.min(misspelledMax, Math.floor((name.length - prefix.length - 1) / 2));
  if (similar !== undefined && editDistance(name, similar) <= editsMax) return suggestion;
  const words = name.slice(prefix.length).split("_");
  const knownWords = new Set([...known.keys()].flatMap((variable) => variable.split("_")));
  return words.length > 1 && words.every((word) => knownWords.has(word)) ? suggestion : undefined;
}

/** Sets one value. Missing parent sections start with their defaults. Returns false if a parent is a list. */
function setAt(schema: KeySchema, values: Record<string, unknown>, path: readonly string[], value: unknown): boolean {
  let target = values;
  for (const [depth, name] of path.slice(0, -1).entries()) {
    const section = keyAt(schema, path.slice(0, depth + 1));
    let next = section === undefined ? target[name] : listAsSection(section, target[name]);
    if (next === undefined) next = structuredClone(section?.default);
    if (Array.isArray(next)) return false;
    // The file has an invalid value here. Keep it, so that validation reports it.
    if (next !== null && next !== undefined && !isMapping(next)) return true;
    const inner = isMapping(next) ? next : {};
    target[name] = inner;
    target = inner;
  }
  const last = path.at(-1);
  if (last !== undefined) target[last] = value;
  return true;
}
