import type { ApiSchemas } from "../../../src/admin/http/api-types.ts";
import { inTenant, nameInPath } from "../../api/client.ts";

/** The rate limits of one target. */
export type RateLimits = ApiSchemas["RateLimits"];

export const scopes = ["client", "user", "group", "listener", "tenant"] as const;
export const rates = ["messagesIn", "messagesOut", "bytesIn", "bytesOut"] as const;

/** Returns the API path of a target, which also identifies the target. */
export function pathOf({ scope, name, tenant = "" }: Pick<RateLimits, "scope" | "name" | "tenant">): string {
  return inTenant(`rates/${scope}/${nameInPath(name)}`, tenant === "" ? null : tenant);
}
