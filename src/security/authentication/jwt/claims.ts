import { isRecord } from "../grants.ts";

/** The value of a path that leads through a claim that is not an object. No reader of claims accepts it. */
const malformed = Symbol("malformed claim");

/**
 * Returns a claim by name, or by a path such as `realm_access.roles`; undefined if the token lacks it. A name may
 * contain dots, as URLs do, so the longest name that exists wins at each level.
 */
export function claimAt(claims: Readonly<Record<string, unknown>>, path: string): unknown {
  if (Object.hasOwn(claims, path)) return claims[path];
  for (let dot = path.lastIndexOf("."); dot > 0; dot = path.lastIndexOf(".", dot - 1)) {
    const name = path.slice(0, dot);
    if (!Object.hasOwn(claims, name)) continue;
    const inner = claims[name];
    const value = isRecord(inner) ? claimAt(inner, path.slice(dot + 1)) : malformed;
    if (value !== undefined) return value;
  }
  return undefined;
}
