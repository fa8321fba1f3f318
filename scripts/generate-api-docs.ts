import { apiReference } from "../src/admin/http/mod.ts";
import { apiTypes, type JsonSchema } from "./generate-api-types.ts";

const reference = (await apiReference()) as { components: { schemas: Record<string, JsonSchema> } };

/** The OpenAPI document and the TypeScript types of its schemas, both generated from the routes. */
export function apiDocs(): Map<string, string> {
  return new Map([
    ["docs/reference/openapi.json", `${JSON.stringify(reference, null, 2)}\n`],
    ["src/admin/http/api-types.ts", apiTypes(reference.components.schemas)],
  ]);
}
