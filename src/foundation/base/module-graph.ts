// Node.js keeps modules, the targets of links and package.json files for the life of a thread. This file gets around
// those caches for a user's own files, and notices when the cache holds an outdated package.

import { createHash } from "node:crypto";
import { readFileSync, realpathSync, type Stats, statSync } from "node:fs";
import { createRequire, isBuiltin, type ResolveHookSync } from "node:module";
import { dirname, isAbsolute, join, resolve, sep } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { isModuleNamespaceObject } from "node:util/types";
import { AkasaError } from "./errors/akasa-error.ts";
import { codeEncodingProblemOf } from "./files/code-encoding.ts";
import { shardFiles } from "./files/shard-files.ts";

/** The URL parameter that makes Node.js evaluate an ECMAScript module again. Its value is the generation. */
export const generationKey = "akasa-import";

/** The file that stands for the configuration as the importer of a module. */
export const entryImporter = "akasa.yaml";

const { cache } = createRequire(import.meta.url);

/** A file that a user's module has imported, directly or not. */
interface Source {
  /** The latest load of a user's own file. Null for a file of a package, which is loaded once. */
  generation: string | null;
  /** The file as it was evaluated; null if its next import evaluates it again. */
  loaded: { readonly stamp: string; readonly digest: string } | null;
  /** By digest, the number of the latest evaluation of each version of the file. */
  readonly evaluations: Map<string, number>;
  readonly imports: Set<string>;
  /** The paths, possibly through links, by which the file was imported. */
  readonly aliases: Set<string>;
  /** By importer, the specifiers with which the file was required since it was last dropped from the cache. */
  readonly requests: Map<string, Set<string>>;
  /** The package.json files that led to the file, with their first {@link resolutionOf}. */
  readonly manifests: Map<string, string>;
}

/** The files of one load of a module. */
export interface ImportedCode {
  /** Differs between two loads if the content of the module's own files differs. */
  readonly digest: string;
  /** True if a file has been written or replaced since the load. */
  hasChanged(): boolean;
  /** True if a file that the code has imported after the load, which `digest` cannot cover, now has other content. */
  hasOutdatedImport(): boolean;
  /** Returns the entry file of an installed package that the code imports and that no longer exists; or null. */
  missingPackageFile(): string | null;
  /** Returns one of the module's own files that no longer exists; or null. */
  missingOwnFile(): string | null;
}

/** The files that users' modules have imported on this thread, by real path. */
export class ModuleGraph {
  readonly #sources = new Map<string, Source>();
  #isRefusing = false;
  #evaluationCount = 0;

  /** The resolve hook. It passes on the imports of all other code unchanged. */
  readonly resolve: ResolveHookSync = (wanted, context, next) => {
    if (this.#isRefusing) throw new Error("the request only clears a cache");
    const url = context.parentURL?.startsWith("file:") === true ? new URL(context.parentURL) : null;
    const importer = url === null ? "" : fileURLToPath(url);
    const parent = this.#sources.get(importer);
    const generation = url?.searchParams.get(generationKey) ?? parent?.generation ?? null;
    if (url === null || (generation === null && parent === undefined) || isBuiltin(wanted))
      return next(wanted, context);

    const isRequire = !new Set(context.conditions).has("import");
    const alias = pathOf(wanted, url, { isRequire });
    const file = alias === null ? null : realPathOf(alias, { isRequire });
    const real = file === null ? wanted : isRequire ? file : pathToFileURL(file).href + suffixOf(wanted, url);
    const isGone = generation !== null && file !== null && !file.endsWith(sep) && statOf(file) === null;
    // A shard that starts later runs the code of the other shards, even if its file has been removed.
    const resolved = isGone
      ? { url: pathToFileURL(file).href, shortCircuit: true }
      : next(generation === null ? wanted : real, context);
    if (!resolved.url.startsWith("file:")) return resolved;

    const path = fileURLToPath(resolved.url);
    const isOwn = alias !== null || importer.endsWith(sep + entryImporter) || isOwnAlias(wanted, path);
    const isReloaded = generation !== null && isOwn && !path.endsWith(".node");
    const source = this.#sourceOf(path);
    parent?.imports.add(path);
    if (isReloaded) {
      if (source.generation !== generation) this.#forget(path, generation);
      if (alias !== null) source.aliases.add(alias);
      if (isRequire) source.requests.set(importer, new Set(source.requests.get(importer)).add(wanted));
    }
    if (isReloaded) shardFiles()?.read("content", path, Infinity);
    if (isReloaded && source.loaded === null) checkEncoding(path);
    source.loaded ??= { stamp: stampOf(path), digest: digestOf(path) };
    if (isReloaded) source.evaluations.set(source.loaded.digest, ++this.#evaluationCount);
    const manifest = alias === null ? manifestOf(wanted, dirname(importer)) : manifestIn(file);
    if (manifest !== null && !source.manifests.has(manifest)) source.manifests.set(manifest, resolutionOf(manifest));
    if (!isReloaded || isRequire) return resolved;
    const unique = new URL(resolved.url);
    unique.searchParams.set(generationKey, generation);
    return { ...resolved, url: unique.href };
  };

  /** Returns a file that `entry` needs and that has changed, but whose old version Node.js still uses; or null. */
  outdatedFile(entry: string): string | null {
    for (const [path, source] of this.#reachedFrom(entry)) {
      if (isOutdated(path, source)) return path;
      for (const [manifest, before] of source.manifests) {
        if (statOf(manifest) !== null && resolutionOf(manifest) !== before) return manifest;
      }
    }
    return null;
  }

  /** Describes the load of `entry` that has just ended. */
  codeOf(entry: string): ImportedCode {
    const sources = [...this.#reachedFrom(entry)];
    const digests = sources.flatMap(([, { generation, loaded }]) =>
      generation === null ? [] : (loaded?.digest ?? []),
    );
    const paths = sources.flatMap(([path, { generation, aliases }]) => (generation === null ? [] : [path, ...aliases]));
    const stamps = paths.map(stampOf).join();
    const covered = new Set(sources.flatMap(([path, { loaded }]) => (loaded === null ? [] : path)));
    const loadedAt = this.#evaluationCount;
    const own = sources.filter(([, { generation }]) => generation !== null);
    const packageFiles = [entry, ...own.flatMap(([, { imports }]) => [...imports])].filter((path) => {
      const source = this.#sourceOf(path);
      return source.aliases.size === 0 || path.includes(`${sep}node_modules${sep}`);
    });
    return {
      missingPackageFile: () => packageFiles.find((path) => statOf(path) === null) ?? null,
      missingOwnFile: () => own.find(([path]) => statOf(path) === null)?.[0] ?? null,
      hasOutdatedImport: () =>
        [...this.#reachedFrom(entry)].some(
          ([path, source]) => !covered.has(path) && differsSince(loadedAt, path, source),
        ),
      digest: createHash("sha256").update(digests.toSorted().join()).digest("base64"),
      hasChanged: () => paths.map(stampOf).join() !== stamps || this.outdatedFile(entry) !== null,
    };
  }

  #sourceOf(path: string): Source {
    let source = this.#sources.get(path);
    if (source === undefined) {
      source = {
        generation: null,
        loaded: null,
        evaluations: new Map(),
        imports: new Set(),
        aliases: new Set(),
        requests: new Map(),
        manifests: new Map(),
      };
      this.#sources.set(path, source);
    }
    return source;
  }

  /** Drops a file and its own imports from the CommonJS cache at once, because `require` asks that before any hook. */
  #forget(path: string, generation: string): void {
    const source = this.#sourceOf(path);
    source.generation = generation;
    // An ECMAScript module that was loaded by `require` has no URL that could be changed.
    if (isModuleNamespaceObject(cache[path]?.exports)) return;
    source.loaded = null;
    const imports = this.#importsOf(path, source);
    Reflect.deleteProperty(cache, path);
    this.#forgetRequests(source);
    for (const imported of imports) {
      const last = this.#sources.get(imported)?.generation ?? null;
      if (last !== null && last !== generation) this.#forget(imported, generation);
    }
  }

  /**
   * `require` remembers where a request led until it misses that file in the cache. Before then, `import` may put the
   * file there unevaluated, and `require` would return empty exports. So each request is repeated now, and refused.
   */
  #forgetRequests({ requests }: Source): void {
    this.#isRefusing = true;
    for (const [importer, specifiers] of requests) {
      for (const specifier of specifiers) {
        try {
          createRequire(importer)(specifier);
        } catch {
          // The hook has refused the request, as intended.
        }
      }
    }
    this.#isRefusing = false;
    requests.clear();
  }

  /** The hook does not see a `require` that repeats a request from the same directory. */
  #importsOf(path: string, { imports }: Source): ReadonlySet<string> {
    for (const child of cache[path]?.children ?? []) imports.add(child.filename);
    return imports;
  }

  #reachedFrom(entry: string): ReadonlyMap<string, Source> {
    const reached = new Map([[entry, this.#sourceOf(entry)]]);
    for (const [path, source] of reached) {
      for (const imported of this.#importsOf(path, source)) {
        const known = this.#sources.get(imported);
        if (known !== undefined) reached.set(imported, known);
      }
    }
    return reached;
  }
}

/** Returns the directory from which `specifier` leads to what is installed for `directory` now, without links. */
export function realDirectoryFor(specifier: string, directory: string): string {
  const holder = ancestorsOf(directory).find((each) => statOf(join(each, "node_modules", packageOf(specifier))));
  return statOf(holder ?? directory) === null ? directory : realpathSync.native(holder ?? directory);
}

/** Returns the path that a specifier names, or null for a package or an alias of package.json. */
function pathOf(specifier: string, importer: URL, { isRequire }: { readonly isRequire: boolean }): string | null {
  if (!/^(?:\.{1,2}(?:\/|$)|file:)/.test(specifier) && !isAbsolute(specifier)) return null;
  if (!isRequire) return fileURLToPath(new URL(specifier, importer));
  // A final separator or dot means a directory, even if a file has that name with an extension.
  return resolve(dirname(fileURLToPath(importer)), specifier) + (/(?:^|\/)\.{0,2}$/.test(specifier) ? sep : "");
}

function suffixOf(specifier: string, importer: URL): string {
  const { search, hash } = new URL(specifier, importer);
  return search + hash;
}

/** Follows the links as they are now. Returns null if there is no such file or directory. */
function realPathOf(path: string, { isRequire }: { readonly isRequire: boolean }): string | null {
  const extensions = isRequire && !path.endsWith(sep) ? ["", ".js", ".json", ".node"] : [""];
  for (const extension of extensions) {
    const target = targetOf(path + extension);
    if (target?.isFile === true) return target.path;
  }
  const directory = isRequire ? targetOf(path) : null;
  return directory === null ? null : directory.path + sep;
}

function targetOf(path: string): { readonly path: string; readonly isFile: boolean } | null {
  // The files of packages are loaded once, and always from the disk.
  const version = path.includes(`${sep}node_modules${sep}`) ? undefined : shardFiles()?.read("target", path);
  if (version !== undefined) return version.kind === "target" ? version : null;
  const stats = statOf(path);
  return stats === null ? null : { path: realpathSync.native(path), isFile: stats.isFile() };
}

/** True for an entry of `imports` in package.json that leads to one of the user's files. */
function isOwnAlias(specifier: string, path: string): boolean {
  return specifier.startsWith("#") && !path.includes(`${sep}node_modules${sep}`);
}

/** Returns the package.json that decides where a specifier other than a path leads. */
function manifestOf(specifier: string, directory: string): string | null {
  const ancestors = ancestorsOf(directory);
  const installed = ancestors.map((each) => join(each, "node_modules", packageOf(specifier), "package.json"));
  const own = ancestors.map((each) => join(each, "package.json"));
  return [...installed, ...own].find((path) => statOf(path) !== null) ?? null;
}

function manifestIn(path: string | null): string | null {
  return path?.endsWith(sep) === true ? join(path, "package.json") : null;
}

function packageOf(specifier: string): string {
  return specifier.split("/", specifier.startsWith("@") ? 2 : 1).join("/");
}

function ancestorsOf(directory: string): string[] {
  return dirname(directory) === directory ? [directory] : [directory, ...ancestorsOf(dirname(directory))];
}

/** The facts about a package.json that Node.js caches. */
function resolutionOf(manifest: string): string {
  try {
    const { type, main, exports, imports } = JSON.parse(readFileSync(manifest, "utf8")) as Record<string, unknown>;
    return JSON.stringify([realpathSync.native(manifest), type, main, exports, imports]);
  } catch {
    // Node.js reports an invalid file, and a directory needs none.
    return "";
  }
}

/** A missing file is not outdated: it belongs to a deleted release, or to a package that is no longer used. */
function isOutdated(path: string, { loaded }: Source): boolean {
  const stamp = stampOf(path);
  return loaded !== null && stamp !== "" && stamp !== loaded.stamp && digestOf(path) !== loaded.digest;
}

/** True if a version of the file that was evaluated after evaluation number `since` is no longer the current one. */
function differsSince(since: number, path: string, { evaluations, aliases }: Source): boolean {
  const versions = [...evaluations].filter(([, number]) => number > since);
  // An alias of `require` may lack its extension.
  const paths = [path, ...[...aliases].filter((alias) => statOf(alias)?.isFile())];
  return versions.some(([digest]) => paths.some((each) => digestOf(each) !== digest));
}

function stampOf(path: string): string {
  const stats = statOf(path);
  return stats === null ? "" : `${stats.ino} ${stats.size} ${stats.ctimeMs}`;
}

/** The source that all shards run for a user's own file; null if the file on the disk applies. */
export function sharedSourceOf(path: string): Uint8Array | null {
  const version = shardFiles()?.peek(path);
  return version?.kind === "content" ? version.bytes : null;
}

/** Node.js replaces invalid bytes without an error, so a topic in another encoding would never match. */
function checkEncoding(path: string): void {
  if (!/\.(?:[cm]?[jt]s|json)$/.test(path) || path.includes(`${sep}node_modules${sep}`)) return;
  const problem = codeEncodingProblemOf(sharedSourceOf(path) ?? readFileSync(path));
  if (problem !== null) throw new AkasaError("file_malformed", `${path}: ${problem}`);
}

function digestOf(path: string): string {
  try {
    return createHash("sha256")
      .update(sharedSourceOf(path) ?? readFileSync(path))
      .digest("base64");
  } catch {
    // The import reports the unreadable file.
    return "";
  }
}

function statOf(path: string): Stats | null {
  try {
    return statSync(path, { throwIfNoEntry: false }) ?? null;
  } catch {
    // Node.js also treats a path that cannot be searched as missing.
    return null;
  }
}
