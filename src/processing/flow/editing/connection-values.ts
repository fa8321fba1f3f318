// Hides the secrets of a connection from API callers, and restores the secrets that a caller has left unchanged.
import { isMapping, type KeySchema, keyAt } from "../../../foundation/config/mod.ts";
import { databasePassword } from "../../../foundation/outbound/mod.ts";
import type { Settings } from "../definition/flow-definition.ts";
import { connectionSchema, sinkOrigins } from "../sinks/mod.ts";

/** Stands for a secret in responses. In a request, it means "keep the current value". */
export const secretMask = "********";

/** A scalar in a connection file. */
export interface Leaf {
  readonly path: readonly string[];
  readonly value: unknown;
}

const wholeReference = /^(?:Bearer |Basic |Token )?\$\{(?:env|file):[^}]+\}$/;
const plainOrigin = /^[a-z]+:\/\/(?:[\w.-]+|\[[\da-f:]+\])(?::\d+)?(?=[/?]|$)/i;
/** `ann:password@host`, or a mistyped `password:` line that YAML has appended to the previous value. */
const misplacedSecret = /:.+@|(?:password|token|key)\s*[:=]/is;

/** All scalars of a value. Null counts as absent. */
export function leavesOf(value: unknown, path: readonly string[] = []): Leaf[] {
  if (value === null || value === undefined) return [];
  if (typeof value !== "object") return [{ path, value }];
  return Object.entries(value).flatMap(([name, inner]) => leavesOf(inner, [...path, name]));
}

/** The value at a path, or undefined. */
export function valueIn(root: unknown, path: readonly string[]): unknown {
  const step = (value: unknown, name: string): unknown =>
    typeof value === "object" && value !== null && Object.hasOwn(value, name) ? (value as Settings)[name] : undefined;
  return path.reduce(step, root);
}

/** The contents of a connection file without its secrets. A value under an unknown key counts as a secret. */
export function maskedConnection(values: Settings): Settings {
  return mapLeaves(values, [], maskOf) as Settings;
}

/** The dotted keys whose values are literal secrets. */
export function literalSecretsIn(values: Settings): readonly string[] {
  return leavesOf(values).flatMap((leaf) => (maskOf(leaf) === leaf.value ? [] : [leaf.path.join(".")]));
}

/** A draft in which the masks are replaced. */
export interface RestoredConnection {
  readonly values: Settings;
  /** The dotted keys whose secrets come from the current file. */
  readonly kept: readonly string[];
  /** The dotted keys with a mask that stands for no current secret. */
  readonly unknown: readonly string[];
}

/** Replaces each mask with the secret that the current file has under the same key. */
export function restoreSecrets(draft: Settings, current: Settings): RestoredConnection {
  const [kept, unknown]: [string[], string[]] = [[], []];
  const values = mapLeaves(draft, [], ({ path, value }) => {
    if (typeof value !== "string" || !value.includes(secretMask)) return value;
    const secret = valueIn(current, path);
    const isKept = secret !== undefined && typeof secret !== "object" && maskOf({ path, value: secret }) === value;
    (isKept ? kept : unknown).push(path.join("."));
    return isKept ? secret : value;
  });
  return { values: values as Settings, kept, unknown };
}

function maskOf({ path, value }: Leaf): unknown {
  const key: KeySchema | undefined = keyAt(connectionSchema(), path);
  const text = String(value);
  if (text === "" || wholeReference.test(text)) return value;
  if (key === undefined || key.properties !== undefined) return secretMask;
  const [system = "", name = ""] = path;
  if (key.secret !== true) {
    return misplacedSecret.test(text) || (name === "user" && text.includes(":")) ? secretMask : value;
  }
  if (!name.endsWith("url") || sinkOrigins().has(system)) return secretMask;
  if ((system === "postgresql" || system === "mysql") && databasePassword(text) === "") return value;
  // An @ anywhere may end a password that has an unescaped slash.
  const origin = text.includes("@") ? undefined : plainOrigin.exec(text)?.[0];
  if (origin === undefined) return secretMask;
  // The path of a webhook is often its token.
  const publicRest = system === "http" ? /^\/?$/ : /^[\w./-]*$/;
  return publicRest.test(text.slice(origin.length)) ? value : `${origin}/${secretMask}`;
}

function mapLeaves(value: unknown, path: readonly string[], map: (leaf: Leaf) => unknown): unknown {
  if (value === null) return null;
  if (Array.isArray(value)) return value.map((item: unknown, index) => mapLeaves(item, [...path, String(index)], map));
  if (!isMapping(value)) return map({ path, value });
  return Object.fromEntries(Object.entries(value).map(([name, item]) => [name, mapLeaves(item, [...path, name], map)]));
}
