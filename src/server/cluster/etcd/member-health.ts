// Monitors the etcd members from one node: for the cluster status, for readiness, and before a drain.
import { AkasaError, type Clock } from "../../../foundation/base/mod.ts";
import type { EtcdStatus } from "../../shard/mod.ts";
import type { EtcdClient } from "./etcd-client.ts";
import { listMembers, majorityOf, type NumberedMember } from "./etcd-members.ts";
import { MemberSurvey } from "./member-survey.ts";

/** The latest known states of the etcd members. */
export class MemberHealth implements Disposable {
  /** Null before the first survey. */
  status: EtcdStatus | null = null;
  /** The member list of the latest survey. It is kept while no member responds. */
  members: readonly NumberedMember[] = [];
  readonly #client: EtcdClient;
  readonly #survey: MemberSurvey;

  constructor(options: { readonly client: EtcdClient; readonly clock: Clock }) {
    this.#client = options.client;
    this.#survey = new MemberSurvey(options);
  }

  /** Probes all members now. */
  async refresh(): Promise<EtcdStatus> {
    this.members = await listMembers(this.#client).catch(() => this.members);
    this.status = await this.#survey.read(this.members);
    return this.status;
  }

  [Symbol.dispose](): void {
    this.#survey[Symbol.dispose]();
  }
}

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
