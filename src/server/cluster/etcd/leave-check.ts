import { AkasaError } from "../../../foundation/base/mod.ts";
import { type ClusterConfig, memberOf } from "../../../foundation/config/mod.ts";
import type { EtcdClient } from "./etcd-client.ts";
import { listMembers, majorityOf, peerUrlOf, votersOf } from "./etcd-members.ts";
import { MemberSurvey } from "./member-survey.ts";
import { readClusterState } from "../node/membership.ts";

/**
 * Returns a function that takes the names of the remaining running nodes, and throws AkasaError `usage` if the managed
 * etcd would lose its quorum without the member of node `name`.
 * @throws EtcdUnavailable, EtcdError
 */
export async function leaveCheck(
  client: EtcdClient,
  cluster: ClusterConfig,
  name: string,
): Promise<(staying: readonly string[]) => void> {
  const voters = votersOf(await listMembers(client)).map(peerUrlOf);
  const isVoter = (node: string): boolean => voters.includes(memberOf(cluster, node).peer);
  const { name: witness = name } = (await readClusterState(client))?.witness ?? {};
  using survey = new MemberSurvey(client);
  const probed = witness === name ? null : await survey.probe({ clientURLs: [memberOf(cluster, witness).client] });
  // In a cluster of two, the leaving member votes on its own removal.
  const needed = Math.min(majorityOf(voters.length), voters.length - 1);
  return (staying) => {
    if (!isVoter(name) || staying.filter(isVoter).length + Number(probed?.state === "healthy") >= needed) return;
    const advice = "start the stopped nodes, or wait until they have been removed";
    throw new AkasaError("usage", `removing ${name} would leave too few running storage nodes for a quorum: ${advice}`);
  };
}
