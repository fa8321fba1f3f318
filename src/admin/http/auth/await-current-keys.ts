import { type Clock, pause } from "../../../foundation/base/mod.ts";
import type { ClusterStatus } from "../../../server/broker/mod.ts";
import { Problem } from "../problem.ts";

/** How long after its start a node delays API requests while it cannot reach the cluster. */
const graceMilliseconds = 5000;
const pollMilliseconds = 50;

/**
 * Returns a function that resolves when a joining node may check an API key, which the cluster may have removed while
 * the node was down. A node that cannot reach the cluster uses its old keys, so that an operator can see why.
 * @param reloadKeys loads the key file if it has changed
 */
export function currentKeysGate(
  status: () => ClusterStatus,
  reloadKeys: () => Promise<void>,
  clock: Clock,
): () => Promise<void> {
  const until = clock.now() + graceMilliseconds;
  return async () => {
    while (status().hasOldFiles === true && clock.now() < until) await pause(clock, pollMilliseconds);
    const { hasOldFiles, obstacleCause, obstacle, leader } = status();
    const isUpdateNear = obstacleCause === "starting" || (leader !== null && obstacleCause !== "noSpace");
    if (hasOldFiles === true && isUpdateNear) throw new Problem("not-joined", obstacle ?? "");
    await reloadKeys();
  };
}
