// The subjects whose tests `npm test -- AREA` runs, in all tiers and setups.

/** For each folder of test/system, the paths with which the other tests of its subject begin. */
export const areas: Readonly<Record<string, readonly string[]>> = {
  access: ["src/security/", "src/server/shard/access/", "src/mqtt/connection/access/", "test/fuzz/auth"],
  cluster: ["src/server/cluster/", "src/server/threads/", "src/mqtt/mesh/", "test/sim/cluster"],
  commands: ["src/admin/cli/"],
  compatibility: ["test/compatibility", "test/stored-formats"],
  dashboard: [],
  delivery: ["src/mqtt/session/", "src/mqtt/connection/", "src/mqtt/router/", "test/delivery/", "test/sim/session"],
  flows: ["src/processing/flow/", "src/integrations/", "test/system/cluster/cluster-flow"],
  http: ["src/admin/http/", "src/admin/telemetry/"],
  limits: [
    "src/mqtt/admission/",
    "src/mqtt/connection/limits/",
    "src/mqtt/session/limits/",
    "src/server/shard/limits/",
  ],
  listeners: ["src/network/", "src/server/shard/listeners/", "test/fuzz/listener/"],
  migration: ["src/admin/migrate/"],
  plugins: ["src/server/broker/"],
  problems: ["src/admin/problems/"],
  rules: ["src/processing/rules/", "src/processing/builtins/", "src/server/shard/hooks/", "test/fuzz/rules/"],
  service: ["src/admin/daemon/", "src/foundation/config/", "src/server/shard/settings/"],
  storage: ["src/storage/", "src/server/shard/store/", "test/conformance/durable/", "test/sim/crash"],
  streams: ["src/mqtt/streams/", "src/storage/store/streams/", "test/system/cluster/cluster-streams"],
};

/** True if a test file, whose path is relative to the repository root, belongs to an area. */
export function isInArea(file: string, area: string): boolean {
  return [`test/system/${area}/`, ...(areas[area] ?? [])].some((prefix) => file.startsWith(prefix));
}
