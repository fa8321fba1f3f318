import type { Command } from "commander";
import type { ApiSchemas } from "../../http/mod.ts";
import { addApiOptions, type ApiOptions, listItems } from "../api-connection.ts";
import { printItems } from "../output/print-items.ts";

/** `akasa plugins` */
export function addPlugins(program: Command): void {
  const plugins = program.command("plugins").description("List the plugins of a running broker.");
  addApiOptions(plugins.command("list", { isDefault: true }).description("List the plugins.")).action(list);
}

function list(options: ApiOptions): Promise<void> {
  return printItems(listItems<ApiSchemas["Plugin"]>(options, "/plugins", {}), {
    json: options.json,
    head: ["PLUGIN", "STATE", "PROVIDES", "MODULE"],
    rowOf({ name, state, hasHooks, hasService, sinks, routes, module = "" }) {
      const parts = [hasHooks && "hooks", hasService && "service", routes.length > 0 && "routes"];
      return [name, state, [...parts.filter(Boolean), ...sinks.map((type) => `sink ${type}`)].join(", "), module];
    },
  });
}
