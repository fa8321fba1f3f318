import { isIP } from "node:net";
import { isLocal } from "./address.ts";
import { memberPortsProblem, nodeName, parseNodeAddress } from "./cluster-addresses.ts";
import type { Config } from "./config.ts";
import { durabilityLevels } from "./durability.ts";
import type { Problem } from "./problem.ts";

/** Finds contradictions in the cluster settings. */
export function clusterProblems({ cluster, durability }: Config): Problem[] {
  const levels = durabilityLevels({ durability });
  if (cluster === null) {
    if (!levels.includes("quorum")) return [];
    return [{ path: ["durability"], message: "expected local: quorum needs a cluster (see cluster.nodes)" }];
  }
  const problems: Problem[] = [];
  const refuse = (key: string, message: string): void => void problems.push({ path: ["cluster", key], message });
  const { nodes, node, tls, trusted_network: isTrusted } = cluster;
  const invalid = nodes.find((name) => parseNodeAddress(name) === null);
  if (invalid !== undefined) refuse("nodes", `expected host or host:port in entry ${nodes.indexOf(invalid) + 1}`);
  if (node !== null && parseNodeAddress(node) === null) refuse("node", "expected host or host:port");
  const { bind_address: bound } = cluster;
  if (bound !== null && isIP(bound) === 0) refuse("bind_address", "expected an IP address without a port");
  else if (bound !== null && tls === null && !isTrusted && !isLocal({ kind: "tcp", host: bound, port: 0 })) {
    refuse("bind_address", "expected a loopback address, unless cluster.tls or cluster.trusted_network is set");
  }
  for (const key of ["server_reference", "floating_address"] as const) {
    if (cluster[key] !== null && parseNodeAddress(cluster[key]) === null) refuse(key, "expected host or host:port");
  }
  if (!levels.includes("quorum") || levels.includes("local") || levels.includes("interval")) {
    problems.push({ path: ["durability"], message: "expected quorum, because there is a cluster" });
  }
  if (nodes.length < 1 || nodes.length > 32) refuse("nodes", `expected 1 to 32 nodes, got ${nodes.length}`);
  const names = nodes.map(nodeName);
  const duplicate = names.find((name, index) => names.indexOf(name) !== index);
  if (duplicate !== undefined) refuse("nodes", `${duplicate} is in the list twice`);
  if (cluster.witness && (node === null || names.includes(nodeName(node))))
    refuse("node", "expected the address of the witness, which must not be in cluster.nodes");
  if (cluster.witness && cluster.etcd.length > 0) refuse("witness", "expected false, because etcd is external");
  const all = [...nodes, ...(node === null ? [] : [node])];
  const ports = cluster.etcd.length === 0 ? memberPortsProblem(all) : null;
  if (ports !== null) refuse("nodes", ports);
  for (const url of cluster.etcd) {
    if (!URL.canParse(url) || !/^https?:$/.test(new URL(url).protocol))
      refuse("etcd", "expected http:// or https:// URLs");
    else if (url.startsWith("https:") && tls === null)
      refuse("tls", "expected a section, because cluster.etcd has an https:// URL");
  }
  if ((cluster.etcd_user === null) !== (cluster.etcd_password_file === null)) {
    refuse("etcd_user", "expected both etcd_user and etcd_password_file, or neither");
  } else if (cluster.etcd_user !== null && cluster.etcd.length === 0) {
    refuse("etcd_user", "expected null, because cluster.etcd lists no external etcd");
  }
  const open = all.find((name) => {
    const address = parseNodeAddress(name);
    return address !== null && !isLocal({ kind: "tcp", ...address });
  });
  if (open !== undefined && tls === null && !isTrusted) {
    refuse("tls", `missing, and ${open} is another machine: expected certificates, or trusted_network: true`);
  }
  return problems;
}
