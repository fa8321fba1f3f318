// A namespace import, because old Node.js versions lack the export and must reach the check in src/required-node.ts.
import nodeModule, { createRequire } from "node:module";
import { readFileSync } from "node:fs";
import { dirname, extname, isAbsolute, join, resolve } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { compileFunction } from "node:vm";

import {
  entryImporter,
  generationKey,
  type ImportedCode,
  ModuleGraph,
  realDirectoryFor,
  sharedSourceOf,
} from "./module-graph.ts";
import { shardFiles } from "./files/shard-files.ts";
import { withoutWarnings } from "./platform/without-warnings.ts";

const extension = import.meta.url.endsWith(".ts") ? "ts" : "js";

/** The modules of the running package. Their specifiers always resolve to it, wherever the importing module is. */
const ownModules: ReadonlyMap<string, string> = new Map([
  ["akasa", new URL(`../../mod.${extension}`, import.meta.url).href],
  ["akasa/sink", new URL(`../../sink.${extension}`, import.meta.url).href],
]);

function resolveOwn(specifier: string): nodeModule.ResolveFnOutput | null {
  const url = ownModules.get(specifier);
  return url === undefined ? null : { url, shortCircuit: true };
}

/** Like the module cache that it describes, the graph stays for the life of the thread. So does its hook. */
let graph: ModuleGraph | null = null;

/** A module, and the files that it was loaded from. */
export interface ImportedModule {
  readonly exports: Readonly<Record<string, unknown>>;
  readonly code: ImportedCode;
}

/**
 * Imports a module, bypassing the module cache, as if from a file in the directory `from`. The files that it imports by
 * a path are reloaded too. Packages are loaded once, because they may have native code, or state that others share.
 *
 * @param generation unique for each import on this thread
 * @param check called before the module or one of its imports is resolved from a directory; throws to prevent that
 * @throws Error if the module would run the old version of a file that has changed
 */
export async function importUncached(
  module: string,
  from: string,
  generation: string,
  check: (specifier: string, from: string) => void = () => {},
): Promise<ImportedModule> {
  const specifier = isAbsolute(module) ? pathToFileURL(module).href : module;
  const entry = `${generationKey}:${generation}`;
  const query = `?${generationKey}=${generation}`;
  check(specifier, from);
  const directory = /^(?:\.|file:)/.test(specifier) ? from : realDirectoryFor(specifier, resolve(from));
  const parent = pathToFileURL(join(directory, entryImporter)).href;
  const modules = graph ?? new ModuleGraph();
  if (graph === null && registerIfSupported({ resolve: modules.resolve }) === null) {
    // Only the module itself is reloaded; the files that it imports stay cached.
    const url = pathToFileURL(createRequire(parent).resolve(module));
    const exports = (await import(`${url.href}${query}`)) as ImportedModule["exports"];
    return { exports, code: modules.codeOf(fileURLToPath(url)) };
  }
  graph = modules;
  let path = "";
  const isReplaced = hasReplacedCode();
  const loading = nodeModule.registerHooks({
    ...(isReplaced && { load: loadShared }),
    resolve(wanted, context, next) {
      if (wanted === entry) {
        const resolved = next(specifier, { ...context, parentURL: `${parent}${query}` });
        if (resolved.url.startsWith("file:")) path = fileURLToPath(resolved.url);
        return resolved;
      }
      if (context.parentURL?.endsWith(query) !== true) return next(wanted, context);
      const own = resolveOwn(wanted);
      if (own !== null) return own;
      check(wanted, dirname(fileURLToPath(context.parentURL)));
      return next(wanted, context);
    },
  });
  const [result] = await Promise.allSettled([import(entry) as Promise<ImportedModule["exports"]>]);
  loading.deregister();
  // A file was saved during the import, so the other shards may have evaluated another version.
  if (!isReplaced && hasReplacedCode()) return importUncached(module, from, `${generation}-again`, check);
  // An outdated package also explains a failure, such as a missing export.
  const outdated = modules.outdatedFile(path);
  if (outdated !== null) throw new Error(`${outdated} has changed and cannot be reloaded; the broker needs a restart`);
  if (result.status === "rejected") throw result.reason;
  return { exports: result.value, code: modules.codeOf(path) };
}

/** A load hook changes how Node.js evaluates CommonJS, so it is registered only if it is needed. */
function hasReplacedCode(): boolean {
  return (shardFiles()?.paths() ?? []).some((path) => {
    const source = /\.(?:[cm]?[jt]s|json)$/.test(path) ? sharedSourceOf(path) : null;
    try {
      return source !== null && !readFileSync(path).equals(source);
    } catch {
      // The file has been removed, or has become unreadable.
      return true;
    }
  });
}

const loadShared: nodeModule.LoadHookSync = (url, context, next) => {
  const path = url.startsWith("file:") ? fileURLToPath(url) : null;
  const bytes = path === null ? null : sharedSourceOf(path);
  if (path === null || bytes === null) return next(url, context);
  const source = Buffer.from(bytes).toString();
  return { format: formatOf(path, source, context.format), source, shortCircuit: true };
};

/** Decides as Node.js does, but for the given source. @param declared the format that follows from package.json */
function formatOf(path: string, source: string, declared: string | null | undefined): string {
  const ending = extname(path);
  if (ending === ".json") return "json";
  const suffix = ending.endsWith("ts") ? "-typescript" : "";
  if (ending.startsWith(".m")) return `module${suffix}`;
  if (ending.startsWith(".c")) return `commonjs${suffix}`;
  if (typeof declared === "string" && /^(?:module|commonjs)/.test(declared)) return declared;
  try {
    compileFunction(suffix === "" ? source : withoutWarnings(() => nodeModule.stripTypeScriptTypes(source)));
    return `commonjs${suffix}`;
  } catch {
    // The source has syntax that only an ECMAScript module allows, or the import reports its error.
    return `module${suffix}`;
  }
}

/** Like the modules that need it, this hook stays for the life of the thread. */
let packageHook: nodeModule.ModuleHooks | null = null;

/**
 * Imports a plugin's module, and returns the plugin. From then on, "akasa" resolves to the running package on this
 * thread: also in `require`, in a later `import()` and in dependencies. Most installations have no local copy.
 */
export async function importPlugin(
  module: string,
  from: string,
  generation: string,
): Promise<{ readonly plugin: unknown; readonly code: ImportedCode }> {
  packageHook ??= registerIfSupported({
    resolve: (wanted, context, next) => resolveOwn(wanted) ?? next(wanted, context),
  });
  const { exports, code } = await importUncached(module, from, generation);
  const { plugin, default: exported } = exports;
  // The default export of a CommonJS module is its `exports` object.
  const inner = exported as { readonly plugin?: unknown; readonly default?: unknown } | null | undefined;
  return { plugin: plugin ?? inner?.plugin ?? inner?.default ?? exported, code };
}

/** Returns null where module resolution cannot be customized. */
function registerIfSupported(hooks: nodeModule.RegisterHooksOptions): nodeModule.ModuleHooks | null {
  try {
    return nodeModule.registerHooks(hooks);
  } catch {
    // Bun lacks the function, and Jest replaces it with one that throws.
    return null;
  }
}
