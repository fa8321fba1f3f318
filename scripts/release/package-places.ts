import { readFileSync } from "node:fs";
import { join } from "node:path";
import { root } from "./run.ts";

/** A package entry in package-lock.json. */
interface LockedPackage {
  readonly version?: string;
  readonly integrity?: string;
  readonly os?: readonly string[];
  readonly cpu?: readonly string[];
  readonly libc?: readonly string[];
  readonly dependencies?: Readonly<Record<string, string>>;
  readonly optionalDependencies?: Readonly<Record<string, string>>;
  readonly peerDependencies?: Readonly<Record<string, string>>;
}

/** The packages in package-lock.json by path, such as `node_modules/a/node_modules/b`. "" is the root project. */
export interface Lock {
  readonly packages: Readonly<Record<string, LockedPackage>>;
}

/** Returns the paths of the named packages and their transitive dependencies. */
export function packagePlaces(packages: Lock["packages"], names: readonly string[]): ReadonlySet<string> {
  const found = new Set<string>();
  const add = (name: string, from: string): void => {
    const place = placeOf(packages, name, from);
    if (place === undefined || found.has(place)) return;
    found.add(place);
    const { dependencies, optionalDependencies } = packages[place] ?? {};
    for (const needed of Object.keys({ ...dependencies, ...optionalDependencies })) add(needed, place);
  };
  for (const name of names) add(name, "");
  return found;
}

/** Resolves like Node.js: first in the requiring package, then in each parent directory. */
function placeOf(packages: Lock["packages"], name: string, from: string): string | undefined {
  const place = `${from === "" ? "" : `${from}/`}node_modules/${name}`;
  if (packages[place] !== undefined) return place;
  return from === ""
    ? undefined
    : placeOf(packages, name, from.slice(0, Math.max(0, from.lastIndexOf("/node_modules/"))));
}

/** The lock file of this project. */
export function readLock(): Lock {
  return JSON.parse(readFileSync(join(root, "package-lock.json"), "utf8")) as Lock;
}

/** Returns the paths of Akasa's dependencies, including the database drivers for flows. */
export function packagesInside(): ReadonlySet<string> {
  const { packages } = readLock();
  const { dependencies, peerDependencies } = packages[""] ?? {};
  return packagePlaces(packages, Object.keys({ ...dependencies, ...peerDependencies }));
}
