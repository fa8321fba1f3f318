// Checks before a drain that etcd keeps its quorum.
import { AkasaError } from "../../../foundation/base/mod.ts";
import type { EtcdStatus } from "../../shard/mod.ts";
import { majorityOf } from "./etcd-members.ts";

/**
 * @param own client URL of the member whose node is about to be drained
 * @param draining client URLs of the members whose nodes are already draining, and so about to stop
 * @throws AkasaError `usage` if the other members would have no quorum
 */
export function checkQuorumWithout({ members }: EtcdStatus, own: string, draining: readonly string[]): void {
  const voters = members.filter(({ state }) => state !== "learner");
  if (!voters.some(({ url, state }) => url === own && state !== "down")) return;
  const staying = voters.filter(({ url, state }) => state === "healthy" && url !== own && !draining.includes(url));
  if (staying.length >= majorityOf(voters.length)) return;
  const reason = `without it, ${staying.length} of ${voters.length} etcd members are healthy and not draining`;
  const advice = "see akasa cluster status, or use --force";
  throw new AkasaError("usage", `stopping this node would lose the quorum: ${reason}; ${advice}`);
}
