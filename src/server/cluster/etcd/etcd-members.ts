import type { EtcdClient } from "./etcd-client.ts";

/** An etcd member from the JSON gateway, which omits empty and false fields. */
export interface EtcdMember {
  /** Empty if the member was added but has not started yet. */
  readonly name?: string;
  /** URLs for Raft traffic from other members. */
  readonly peerURLs?: readonly string[];
  /** URLs for client requests. Empty until the member's first start has been committed by a quorum. */
  readonly clientURLs?: readonly string[] | null;
  /** True while the member catches up with the Raft log and does not vote. */
  readonly isLearner?: boolean;
}

/** An etcd member with its member ID. */
export interface NumberedMember extends EtcdMember {
  readonly ID: string;
}

/** @throws EtcdUnavailable, EtcdError */
export async function listMembers(client: EtcdClient): Promise<readonly NumberedMember[]> {
  return membersIn(await client.call("/v3/cluster/member/list", {}));
}

/** The status of one member. The JSON gateway omits fields that are 0 or empty. */
export interface StatusResponse {
  readonly version?: string;
  readonly dbSize?: string;
  readonly dbSizeInUse?: string;
  readonly leader?: string;
  readonly raftTerm?: string;
  readonly errors?: readonly string[];
}

/** Reads the status of the client's current member. Needs no quorum. @throws EtcdUnavailable, EtcdError */
export function statusOf(client: EtcdClient): Promise<StatusResponse> {
  return client.call("/v3/maintenance/status", {}) as Promise<StatusResponse>;
}

/** Returns the client URL of the leader, or null if there is no leader. @throws EtcdUnavailable, EtcdError */
export async function leaderOf(client: EtcdClient): Promise<string | null> {
  const [{ leader }, members] = await Promise.all([statusOf(client), listMembers(client)]);
  return members.find(({ ID }) => ID === leader)?.clientURLs?.[0] ?? null;
}

/**
 * Adds a non-voting member. A voting member that never starts could make the cluster lose its quorum.
 * @returns all members
 * @throws EtcdUnavailable, also while another member is unreachable; EtcdError
 */
export async function addLearner(client: EtcdClient, peerUrl: string): Promise<readonly NumberedMember[]> {
  return membersIn(await client.call("/v3/cluster/member/add", { peerURLs: [peerUrl], isLearner: true }));
}

/** Promotes a learner to a voting member. @throws EtcdError, also while the learner lags; EtcdUnavailable */
export async function promoteMember(client: EtcdClient, { ID }: NumberedMember): Promise<void> {
  await client.call("/v3/cluster/member/promote", { ID });
}

/** @throws EtcdUnavailable, also if the remaining members would have no quorum; EtcdError */
export async function removeMember(client: EtcdClient, { ID }: NumberedMember): Promise<void> {
  await client.call("/v3/cluster/member/remove", { ID });
}

/** The member's peer URL, which also identifies it. */
export function peerUrlOf({ peerURLs = [] }: EtcdMember): string {
  return peerURLs[0] ?? "";
}

/** The port of a member's URL. `URL` would omit 80 and 443. */
export function portOf(url: string): number {
  return Number(url.slice(url.lastIndexOf(":") + 1));
}

/** True if the member has been part of a quorum, and may therefore have acknowledged writes. */
export function hasRun({ clientURLs }: EtcdMember): boolean {
  return (clientURLs?.length ?? 0) > 0;
}

/** The voting members. */
export function votersOf<Member extends EtcdMember>(members: readonly Member[]): Member[] {
  return members.filter(({ isLearner }) => isLearner !== true);
}

/** Client URLs of the voting members. Learners do not serve requests. */
export function clientUrlsOf(members: readonly EtcdMember[]): string[] {
  return votersOf(members).flatMap(({ clientURLs }) => clientURLs ?? []);
}

/** The quorum size for `count` voting members. */
export function majorityOf(count: number): number {
  return Math.floor(count / 2) + 1;
}

function membersIn(answer: unknown): readonly NumberedMember[] {
  return (answer as { readonly members?: readonly NumberedMember[] }).members ?? [];
}
