// A witness has no API, so the commands on its machine read etcd themselves.
import type { Clock } from "../../../foundation/base/mod.ts";
import { type ClusterConfig, memberOf } from "../../../foundation/config/mod.ts";
import type { EtcdMemberStatus, EtcdStatus, NodeStatus } from "../../shard/mod.ts";
import { listMembers } from "../etcd/etcd-members.ts";
import { MemberSurvey } from "../etcd/member-survey.ts";
import { etcdClientOf, ownName, readClusterTls } from "./cluster-connection.ts";
import { readNodes } from "./cluster-view.ts";
import { readClusterState } from "./membership.ts";

/** The cluster as its witness sees it. */
export interface WitnessStatus {
  readonly witness: string;
  /** The state of the witness's etcd member. */
  readonly state: EtcdMemberStatus["state"];
  /** Null unless that member is healthy. */
  readonly etcd: EtcdStatus | null;
  readonly nodes: readonly Pick<NodeStatus, "name" | "state">[];
}

/** @throws AkasaError the errors of the certificate files */
export async function readWitnessStatus(cluster: ClusterConfig, clock: Clock): Promise<WitnessStatus> {
  const witness = await ownName(cluster);
  const { client: url } = memberOf(cluster, witness);
  using client = etcdClientOf(cluster, clock, readClusterTls(cluster));
  client.setUrls([url]);
  if (cluster.bind_address !== null) client.direct = { url, address: cluster.bind_address };
  using survey = new MemberSurvey(client);
  const { state } = await survey.probe({ clientURLs: [url] });
  if (state !== "healthy") return { witness, state, etcd: null, nodes: [] };
  const read = await Promise.all([listMembers(client), readClusterState(client)]).catch(() => null);
  if (read === null) return { witness, state: "stalled", etcd: null, nodes: [] };
  const [members, latest] = read;
  const nodes =
    latest === null ? [] : readNodes(latest, -1, null).map((node) => ({ name: node.name, state: node.state }));
  return { witness, state, etcd: await survey.read(members), nodes };
}
