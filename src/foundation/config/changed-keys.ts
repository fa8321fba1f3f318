import { isAlias } from "./aliases.ts";
import { isMapping } from "./defaults.ts";

/** The keys in which two configurations differ, as `listeners.mqtt.addr`; a list is compared as a whole. */
export function changedKeys(before: unknown, after: unknown, path = ""): string[] {
  if (isAlias(path)) return [];
  if (!isMapping(before) || !isMapping(after)) {
    return JSON.stringify(before) === JSON.stringify(after) ? [] : [path];
  }
  const names = new Set([...Object.keys(before), ...Object.keys(after)]);
  return [...names].flatMap((name) => changedKeys(before[name], after[name], path === "" ? name : `${path}.${name}`));
}
