import type { Broker, BrokerStats, CertificateStats } from "../../server/broker/mod.ts";
import type { CurrentProblem } from "./tracker.ts";
import type { PluginMetricValue } from "../../server/plugins/mod.ts";

/** All values that one scrape reports. */
export interface Reading extends Snapshot {
  /** Most severe first. */
  readonly problems: readonly CurrentProblem[];
  /** The lines for `warnings` in /health. */
  readonly warnings: readonly string[];
}

/** The state of a broker and its process at one moment. */
export interface Snapshot extends BrokerStats {
  readonly pluginMetrics?: readonly PluginMetricValue[];
  readonly certificates?: CertificateStats;
  readonly memory: NodeJS.MemoryUsage;
  /** CPU time since process start, in microseconds. */
  readonly cpu: NodeJS.CpuUsage;
  /** Seconds since the Unix epoch. */
  readonly processStart: number;
  readonly build: Build;
  readonly transport: Broker["transport"];
  readonly cluster: Broker["cluster"];
}

/** Identifies the running broker. */
export interface Build {
  readonly version: string;
  readonly nodeId: string;
}
