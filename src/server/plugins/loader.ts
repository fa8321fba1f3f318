// Imports plugins and validates their options. Each thread that runs a part of a plugin imports the plugin itself.
import { statSync } from "node:fs";
import { AkasaError, type ImportedCode, importPlugin, randomToken, Redactor } from "../../foundation/base/mod.ts";
import { loadErrorText } from "../../processing/builtins/mod.ts";
import { dotted, type HookReference, schemaProblems, section, withDefaults } from "../../foundation/config/mod.ts";
import { checkHooks, type HookModule } from "../../mqtt/hooks/mod.ts";
import { withSecrets } from "../../foundation/outbound/mod.ts";
import { checkPlugin, checkRouteSchemas } from "./check-plugin.ts";
import type { HookCounter, Plugin, PluginContext, PluginOption, PluginUse } from "./plugin.ts";

/** A valid plugin with its complete options. */
export interface LoadedPlugin {
  readonly plugin: Plugin;
  readonly options: PluginContext["options"];
  /** Null for a plugin object of the embedding application. */
  readonly reference: HookReference | null;
  /** The plugin's files; absent without a reference. */
  readonly code?: ImportedCode;
  /** Identifies the versions of the files that the `*_file` options name. */
  readonly fileStamps?: string;
}

/** @throws AkasaError `config_invalid`, which names the plugin */
export async function loadPlugins(
  references: readonly HookReference[],
  own: readonly PluginUse[] = [],
): Promise<LoadedPlugin[]> {
  const loaded: LoadedPlugin[] = [];
  const add = async (
    exported: unknown,
    given: object,
    origin: Pick<LoadedPlugin, "reference" | "code">,
  ): Promise<void> => {
    const { reference } = origin;
    const plugin = checkPlugin(exported);
    await checkRouteSchemas(plugin);
    if (plugin.name === "requests" || loaded.some((other) => other.plugin.name === plugin.name)) {
      throw new TypeError(`another plugin has the name ${plugin.name}`);
    }
    if (reference === null && plugin.sinks !== undefined) {
      throw new TypeError("sinks run in another thread; list the plugin's module under `plugins` in the configuration");
    }
    const options = optionsOf(plugin, given, reference?.from ?? process.cwd());
    loaded.push({ plugin, options, fileStamps: fileStampsOf(options), ...origin });
  };
  let label = "";
  try {
    for (const reference of references) {
      const { module, from, options, places } = reference;
      label = `${places?.[""] === undefined ? "" : `${places[""]}: `}plugins: ${module}`;
      const { plugin, code } = await importPlugin(module, from, randomToken());
      await add(plugin, options, { reference, code });
    }
    for (const use of own) {
      const { plugin, options } = "plugin" in use ? use : { plugin: use, options: {} };
      label = `plugin ${plugin.name}`;
      await add(plugin, options, { reference: null });
    }
  } catch (error) {
    throw new AkasaError("config_invalid", `${label}: ${loadErrorText(error)}`, { cause: error });
  }
  return loaded;
}

function optionsOf({ options = {} }: Plugin, given: object, directory: string): LoadedPlugin["options"] {
  const keys = Object.entries(options).map(([name, option]) => [name, withExpectation(option)] as const);
  const schema = section("Options.", Object.fromEntries(keys));
  const values = withSecrets(withDefaults(schema, given) as LoadedPlugin["options"], { env: process.env, directory });
  const problems = schemaProblems(schema, values).map(
    ({ path, shownPath = path, message }) => `${dotted(["options", ...shownPath])}: ${message}`,
  );
  if (problems.length > 0) throw new TypeError(problems.join("; "));
  return values;
}

function fileStampsOf(options: LoadedPlugin["options"]): string {
  const stamps = Object.entries(options).map(([name, path]) => {
    if (!name.endsWith("_file") || typeof path !== "string") return "";
    try {
      const { ino, size, mtimeMs } = statSync(path);
      return `${ino}:${size}:${mtimeMs}`;
    } catch {
      // The service reports a file that it needs and cannot read.
      return "";
    }
  });
  return stamps.join();
}

/** Adds the text for an invalid value. The broker's own keys spell this text out. */
function withExpectation(option: PluginOption): PluginOption & { readonly expects?: string } {
  const { type, pattern, minimum, maximum } = option;
  if (pattern !== undefined) return { ...option, expects: `text that matches ${pattern}` };
  if (type !== "number" && type !== "integer") return option;
  const range = (minimum === undefined ? "" : ` from ${minimum}`) + (maximum === undefined ? "" : ` to ${maximum}`);
  return { ...option, expects: (type === "number" ? "a number" : "an integer") + range };
}

/** Removes the values of a plugin's secret options from a text. */
export function redacted({ plugin, options }: LoadedPlugin, text: string): string {
  const redactor = new Redactor();
  const add = (value: unknown): void => {
    if (typeof value === "string" || typeof value === "number") redactor.add(String(value));
    else if (typeof value === "object" && value !== null) Object.values(value).forEach(add);
  };
  for (const [name, { secret }] of Object.entries(plugin.options ?? {})) if (secret === true) add(options[name]);
  return redactor.redact(text);
}

/** The error for a failed function of a plugin. It has no cause, which could quote a secret. */
export function pluginError(loaded: LoadedPlugin, step: string, error: unknown): AkasaError {
  const reason = redacted(loaded, loadErrorText(error));
  return new AkasaError("config_invalid", `plugin ${loaded.plugin.name}: ${step} failed: ${reason}`);
}

/** The key of a plugin's counter in the statistics of hooks. */
export function counterKey({ name }: Plugin, key: string): string {
  return `${name}/${key}`;
}

function counterIn(counts: Record<string, number>, key: string): HookCounter {
  return {
    add(amount = 1) {
      if (!Number.isFinite(amount) || amount < 0) throw new RangeError(`counter ${key}: expected a number from 0`);
      counts[key] = (counts[key] ?? 0) + amount;
    },
  };
}

/** Creates the hooks of one shard. @param counts belongs to the shard, so the counters survive a reload */
export async function hooksOf(plugins: readonly LoadedPlugin[], counts: Record<string, number>): Promise<HookModule[]> {
  const modules: HookModule[] = [];
  for (const loaded of plugins) {
    const { plugin, options } = loaded;
    const keys = Object.keys(plugin.counters ?? {});
    const counters = Object.fromEntries(keys.map((key) => [key, counterIn(counts, counterKey(plugin, key))]));
    try {
      if (plugin.hooks !== undefined)
        modules.push({ name: plugin.name, hooks: checkHooks(await plugin.hooks(options, { counters })) });
    } catch (error) {
      throw pluginError(loaded, "hooks", error);
    }
  }
  return modules;
}

/** Makes the plugins' connection types known on this thread. */
export async function registerSinks(plugins: readonly LoadedPlugin[]): Promise<void> {
  for (const { plugin, reference } of plugins) {
    if (plugin.sinks === undefined || reference === null) continue;
    const { registerSink } = await import("../../processing/flow/mod.ts");
    const origin = { plugin: plugin.name, module: reference.module, from: reference.from };
    for (const [type, sink] of Object.entries(plugin.sinks)) registerSink(type, sink, origin);
  }
}
