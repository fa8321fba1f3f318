import type { ClusterConfig, Config } from "./config.ts";
import { valueAt } from "./validate.ts";

/**
 * Applies the defaults for a node behind a floating address.
 * @param given the keys that the user has set, which keep their values
 */
export function withFloatingDefaults(config: Config, given: unknown): Config {
  const { cluster } = config;
  if (cluster === null || cluster.floating_address === null) return config;
  const defaults: Partial<ClusterConfig> = {
    // Leaves time for a leader election within a failover of five seconds.
    lease_seconds: 2,
    // The address leaves a draining node after a second, and no disconnect reaches a client after that.
    drain_delay_seconds: 0,
    drain_clients_per_second: 1_000_000,
    // All clients reconnect together, and their first attempts fail while the address moves.
    drain_will_delay_seconds: 90,
    server_reference: cluster.floating_address,
  };
  const unset = Object.entries(defaults).filter(([key]) => valueAt(given, ["cluster", key]) === undefined);
  return { ...config, cluster: { ...cluster, ...Object.fromEntries(unset) } };
}
