import { metricsReference } from "../src/admin/telemetry/mod.ts";

/** Returns the generated metrics reference, keyed by repository path. */
export function metricsDocs(): Map<string, string> {
  return new Map([["docs/reference/metrics.md", metricsReference()]]);
}
