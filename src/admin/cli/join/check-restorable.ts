import { AkasaError } from "../../../foundation/base/mod.ts";
import { type Config, usesClusterCa } from "../../../foundation/config/mod.ts";

/**
 * A restore checks that the other nodes in `cluster.nodes` are stopped, and waits for their majority. Neither protects
 * against nodes that have joined with a token, possibly after the backup, because the list lacks them.
 * @param standalone how to restore the same data as a standalone broker
 * @throws AkasaError `usage` for a node of a cluster from `akasa cluster init`
 */
export function checkRestorable(config: Config, standalone: string): void {
  if (!usesClusterCa(config)) return;
  throw new AkasaError(
    "usage",
    "restoring this node would create a second cluster. To replace a machine, run akasa cluster token on a running " +
      `node. To rebuild the whole cluster, stop all nodes, ${standalone}, and run akasa cluster init`,
  );
}
