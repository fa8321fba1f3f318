import { systemClock } from "../../../foundation/base/mod.ts";
import { usesClusterCa } from "../../../foundation/config/mod.ts";
import { ExitCode } from "../exit-code.ts";
import { loadConfigFile } from "../load-config-file.ts";
import { CommandError } from "../report-error.ts";
import { safeText } from "../safe-text.ts";

/** Options of `akasa cluster resize`. */
export interface ResizeCommandOptions {
  readonly config: string;
  readonly ifRunning?: boolean;
}

/** Time for a node to stop and for its sessions to fail over, beyond the time for its drain. */
const stepSeconds = 60;

/** `akasa cluster resize`: adds and removes nodes until the cluster matches `cluster.nodes`. */
export async function resizeTo({ config: file, ifRunning = false }: ResizeCommandOptions): Promise<void> {
  const { config } = loadConfigFile(file);
  const { cluster } = config;
  if (cluster === null) throw new CommandError(ExitCode.config, `${file}: has no cluster section`);
  if (usesClusterCa(config)) {
    const problem = "cluster.nodes does not track the machines that join with tokens";
    throw new CommandError(ExitCode.usage, `${file}: ${problem}; use akasa cluster join and akasa cluster leave`);
  }
  const { resizeCluster } = await import("../../../server/cluster/mod.ts");
  const print = (line: string): void => void process.stdout.write(`${safeText(line)}\n`);
  const result = await resizeCluster(cluster, {
    clock: systemClock,
    timeoutMilliseconds: (stepSeconds + cluster.drain_timeout_seconds) * 1000,
    onChanged: (change, node) => print(`${change} ${node}`),
  });
  if (result.ok) return print(`the cluster has ${cluster.nodes.length} nodes`);
  const problem = `nothing was changed, because the cluster is not running or has no quorum (${result.reason})`;
  if (!ifRunning) throw new CommandError(ExitCode.failure, problem);
  print(problem);
}
