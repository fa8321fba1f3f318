// The first start of the node on which a cluster was restored.
import { pause, AkasaError } from "../../../foundation/base/mod.ts";
import { memberOf } from "../../../foundation/config/mod.ts";
import { hasRun, listMembers, majorityOf, peerUrlOf, votersOf } from "../etcd/etcd-members.ts";
import { logOf, type MemberOptions, probePeers } from "../etcd/member-startup.ts";
import { readClusterState } from "../node/membership.ts";
import { storageNodeNames } from "../node/node-list.ts";
import { retryUntilAvailable } from "../node/retry.ts";
import { clearRestoredMark } from "./restore-folder.ts";
import { pollMilliseconds } from "../poll-intervals.ts";

/** Polls between two warnings. */
const pollsPerWarning = 150;

const waitingMessage = "waiting for a majority of the storage nodes to join the restored cluster";

/**
 * Checks that no peer runs a managed etcd member of another cluster.
 * @throws AkasaError `config_invalid`
 */
export async function checkNoOtherCluster(options: MemberOptions): Promise<void> {
  const { config, name } = options;
  if (config.cluster.etcd.length > 0) return;
  const { peer } = memberOf(config.cluster, name);
  for (const answer of await probePeers(options)) {
    // In the restored cluster, this node's member is the first one that has run.
    const started = answer.kind === "member" ? answer.members.filter(hasRun).map(peerUrlOf) : [];
    if (started.length > 0 && !started.includes(peer)) throw otherCluster(config.data_dir);
  }
}

/**
 * Waits until a majority of the storage nodes has joined this node's etcd cluster. The member has a quorum on its own,
 * but the other nodes could still form a second cluster: by bootstrapping, or around a second restored node.
 * @throws AkasaError `config_invalid` if they have
 */
export async function awaitRestoredMajority(options: MemberOptions): Promise<void> {
  const { config, client, clock, logger, onWait } = options;
  const log = await logOf(config.data_dir, logger);
  using _ = onWait?.({ cause: "noPeers", message: waitingMessage });
  for (let polls = 0; ; polls++) {
    const state = await retryUntilAvailable(options, () => readClusterState(client));
    if (state?.log !== log) throw otherCluster(config.data_dir);
    if (config.cluster.etcd.length > 0) break;
    const voters = votersOf(await retryUntilAvailable(options, () => listMembers(client)));
    if (voters.length >= majorityOf(storageNodeNames(state.list).length)) break;
    await checkNoOtherCluster(options);
    if (polls % pollsPerWarning === 0) logger.warn(waitingMessage);
    await pause(clock, pollMilliseconds.normal);
  }
  await clearRestoredMark(config.data_dir);
}

function otherCluster(path: string): AkasaError {
  return new AkasaError(
    "config_invalid",
    `data_dir: ${path} contains restored data, but the other nodes belong to a different cluster. The data is ` +
      "unchanged. To use it, stop the other nodes, give them new data directories, and start this node first",
  );
}
