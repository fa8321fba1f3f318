// A namespace import, because old Node.js versions lack the export and must reach the check in src/required-node.ts.
import nodeModule, { createRequire } from "node:module";
import { dirname, isAbsolute, join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";

const mark = "akasa-import";

/** The running package. The specifier "akasa" always resolves to it, wherever the importing module is. */
const akasa = new URL(import.meta.url.endsWith(".ts") ? "../mod.ts" : "../mod.js", import.meta.url).href;

/**
 * Imports a module, bypassing the module cache, as if from a file in the directory `from`. Its relative imports are
 * reloaded too; packages are not.
 *
 * @param generation unique for each import on this thread
 * @param check called before the module or one of its imports is resolved from a directory; throws to prevent that
 */
export async function importUncached(
  module: string,
  from: string,
  generation: string,
  check: (specifier: string, from: string) => void = () => {},
): Promise<Readonly<Record<string, unknown>>> {
  const parent = pathToFileURL(join(from, "akasa.yaml")).href;
  const specifier = isAbsolute(module) ? pathToFileURL(module).href : module;
  const entry = `${mark}:${generation}`;
  const query = `?${mark}=${generation}`;
  check(specifier, from);
  const loading = registerIfSupported({
    resolve(wanted, context, next) {
      const isEntry = wanted === entry;
      if (wanted === "akasa" && context.parentURL?.endsWith(query) === true) return { url: akasa, shortCircuit: true };
      if (context.parentURL?.endsWith(query) === true) check(wanted, dirname(fileURLToPath(context.parentURL)));
      const inner = context.parentURL?.endsWith(query) === true && /^\.{1,2}\//.test(wanted);
      if (!isEntry && !inner) return next(wanted, context);
      const resolved = next(isEntry ? specifier : wanted, isEntry ? { ...context, parentURL: parent } : context);
      // CommonJS caches by file name and ignores the query.
      if (resolved.format === "commonjs" && resolved.url.startsWith("file:")) {
        Reflect.deleteProperty(createRequire(parent).cache, fileURLToPath(resolved.url));
      }
      return { ...resolved, url: `${resolved.url}${query}` };
    },
  });
  if (loading === null) {
    // Only the module itself is reloaded; the files that it imports stay cached.
    const url = pathToFileURL(createRequire(parent).resolve(module)).href;
    return (await import(`${url}${query}`)) as Readonly<Record<string, unknown>>;
  }
  try {
    return (await import(entry)) as Readonly<Record<string, unknown>>;
  } finally {
    loading.deregister();
  }
}

/** Like the modules that need it, this hook stays for the life of the thread. */
let packageHook: nodeModule.ModuleHooks | null = null;

/**
 * Imports a plugin's module, and returns the plugin. From then on, "akasa" resolves to the running package on this
 * thread: also in `require`, in a later `import()` and in dependencies. Most installations have no local copy.
 */
export async function importPlugin(module: string, from: string, generation: string): Promise<unknown> {
  packageHook ??= registerIfSupported({
    resolve: (wanted, context, next) =>
      wanted === "akasa" ? { url: akasa, shortCircuit: true } : next(wanted, context),
  });
  const { plugin, default: exported } = await importUncached(module, from, generation);
  // The default export of a CommonJS module is its `exports` object.
  const inner = exported as { readonly plugin?: unknown; readonly default?: unknown } | null | undefined;
  return plugin ?? inner?.plugin ?? inner?.default ?? exported;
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
