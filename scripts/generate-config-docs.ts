import { configJsonSchema, configReference } from "./config-reference.ts";

/** Returns the generated configuration files, keyed by repository path. */
export function configDocs(): Map<string, string> {
  return new Map([
    ["docs/reference/config.md", configReference()],
    ["docs/reference/config.schema.json", configJsonSchema()],
  ]);
}
