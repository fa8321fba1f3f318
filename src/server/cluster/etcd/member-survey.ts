// Checks each etcd member separately. A client with failover would hide a member that is down.
import type { EtcdMemberStatus, EtcdStatus } from "../../shard/mod.ts";
import type { EtcdClient } from "./etcd-client.ts";
import { encoded, paddingKey } from "./etcd-keys.ts";
import { type EtcdMember, majorityOf, peerUrlOf, statusOf } from "./etcd-members.ts";

/** Summarizes the states of all members. */
export function etcdStatusOf(members: readonly EtcdMemberStatus[]): EtcdStatus {
  const voters = members.filter(({ state }) => state !== "learner").length;
  const spare = members.filter(({ state }) => state === "healthy").length - majorityOf(voters);
  // A linearizable read succeeds only with a quorum, even if this node cannot reach all members of that quorum.
  return {
    members,
    hasQuorum: members.some(({ state }) => state === "healthy"),
    failuresTolerated: Math.max(spare, 0),
  };
}

/** Probes etcd members, and keeps a connection to each. */
export class MemberSurvey implements Disposable {
  readonly #source: EtcdClient;
  readonly #clients = new Map<string, EtcdClient>();

  /** @param client provides the credentials and the cluster ID */
  constructor(client: EtcdClient) {
    this.#source = client;
  }

  /** Probes the members concurrently. Takes at most one request timeout. */
  async read(members: readonly EtcdMember[]): Promise<EtcdStatus> {
    const wanted = new Set(members.map(({ clientURLs }) => clientURLs?.[0]));
    for (const url of this.#clients.keys()) if (!wanted.has(url)) this.#forget(url);
    const sorted = members.toSorted((one, other) => (peerUrlOf(one) < peerUrlOf(other) ? -1 : 1));
    return etcdStatusOf(await Promise.all(sorted.map((member) => this.probe(member))));
  }

  /** A member is healthy if it serves a linearizable read, for which it must have applied all committed entries. */
  async probe(member: EtcdMember): Promise<EtcdMemberStatus> {
    const url = member.clientURLs?.[0];
    const isLearner = member.isLearner === true;
    if (url === undefined) return { url: peerUrlOf(member), version: null, state: isLearner ? "learner" : "down" };
    const client = this.#clients.get(url) ?? this.#source.limitedTo([url]);
    this.#clients.set(url, client);
    const [status, read] = await Promise.allSettled([
      statusOf(client),
      isLearner ? null : client.call("/v3/kv/range", { key: encoded(paddingKey) }),
    ]);
    const version = status.status === "fulfilled" ? (status.value.version ?? null) : null;
    // The next probe then connects with the current credentials.
    if (version === null && read.status === "rejected" && this.#clients.get(url) === client) this.#forget(url);
    if (isLearner) return { url, version, state: "learner" };
    // During this alarm, current versions still serve reads and renew leases.
    if (status.status === "fulfilled" && status.value.errors?.some((error) => error.includes("CORRUPT")) === true)
      return { url, version, state: "alarm" };
    return { url, version, state: read.status === "fulfilled" ? "healthy" : version === null ? "down" : "stalled" };
  }

  [Symbol.dispose](): void {
    for (const url of this.#clients.keys()) this.#forget(url);
  }

  #forget(url: string): void {
    this.#clients.get(url)?.close();
    this.#clients.delete(url);
  }
}
