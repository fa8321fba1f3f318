import { type Config, configSchema, isMapping, itemOf, type KeySchema } from "../../foundation/config/mod.ts";
import type { LoadedPlugin } from "../../server/plugins/mod.ts";

const hidden = "***";

/**
 * Returns the configuration with `***` in place of possible secrets: keys marked as secret, `scram_users`, options of
 * third-party hook modules, plugin options that are secret or unknown, and credentials in URLs.
 */
export function withoutSecrets(
  config: Config,
  loaded: readonly LoadedPlugin[] = [],
): Readonly<Record<string, unknown>> {
  const { scram_users: users, hooks, plugins, ...others } = config;
  const shown = shownBy(configSchema, others) as Record<string, unknown>;
  return {
    ...shown,
    scram_users: Object.fromEntries(Object.keys(users).map((name) => [name, hidden])),
    plugins: plugins.map(({ module, options }) => {
      const schemas = loaded.find(({ reference }) => reference?.module === module)?.plugin.options ?? {};
      const entries = Object.entries(options).map(
        ([name, value]) => [name, Object.hasOwn(schemas, name) ? shownBy(schemas[name], value) : hidden] as const,
      );
      return { module, options: Object.fromEntries(entries) };
    }),
    hooks: hooks.map(({ module, options }) => {
      const isOwn = module.startsWith("akasa:");
      return {
        module,
        options: isOwn ? options : Object.fromEntries(Object.keys(options).map((name) => [name, hidden])),
      };
    }),
  };
}

function shownBy(schema: KeySchema | undefined, value: unknown): unknown {
  if (value === null) return null;
  if (schema?.secret === true) return hidden;
  if (typeof value === "string") return value.replace(/(:\/\/)[^/\s]+@/g, `$1${hidden}@`);
  if (Array.isArray(value)) {
    const item = schema === undefined ? undefined : itemOf(schema);
    return value.map((entry) => shownBy(item, entry));
  }
  if (!isMapping(value)) return value;
  return Object.fromEntries(
    Object.entries(value).map(([name, entry]) => [name, shownBy(schema?.properties?.[name], entry)]),
  );
}
