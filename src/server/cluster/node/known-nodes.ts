// A join with a token changes no configuration file of the other nodes. Each node remembers its peers, so that
// it finds them after it has lost its etcd member.
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { errorDetail, replaceFileAsync } from "../../../foundation/base/mod.ts";
import { clusterCaFolderOf, nodeName, parseNodeAddress, usesClusterCa } from "../../../foundation/config/mod.ts";
import type { ClusterNodeConfig, IncarnationOptions } from "./incarnation.ts";
import { type ListedNode, namesOf } from "./node-list.ts";

/** Beside the certificate, without which the node cannot start. The dot keeps the file out of backups. */
function fileOf({ data_dir }: ClusterNodeConfig): string {
  return join(clusterCaFolderOf(data_dir), ".nodes");
}

/** Appends the remembered nodes to `cluster.nodes`. */
export async function withKnownNodes(config: ClusterNodeConfig): Promise<ClusterNodeConfig> {
  if (!usesClusterCa(config)) return config;
  const text = await readFile(fileOf(config), "utf8").catch(() => "");
  const known = text.split(/\s+/).filter((name) => name !== "" && parseNodeAddress(name) !== null);
  const nodes = [...new Set([...config.cluster.nodes, ...known].map(nodeName))];
  return { ...config, cluster: { ...config.cluster, nodes } };
}

/** Returns a function that saves the node list in the background whenever it has changed. */
export function nodeRecorder({
  config,
  logger,
}: Pick<IncarnationOptions, "config" | "logger">): (list: readonly ListedNode[]) => void {
  let [saved, saving] = ["", Promise.resolve()];
  return (list) => {
    const text = `${namesOf(list).join("\n")}\n`;
    if (text === saved || !usesClusterCa(config)) return;
    saved = text;
    saving = saving
      .then(() => replaceFileAsync({ path: fileOf(config), content: Buffer.from(text), expected: null }))
      .catch((error: unknown) => logger.warn("cannot save the list of nodes", { reason: errorDetail(error) }));
  };
}
