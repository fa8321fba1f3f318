// Where `akasa cluster init` and `akasa cluster join` keep the cluster CA and the certificate of a node.

import { join, resolve } from "node:path";
import type { ClusterConfig, Config } from "./config.ts";
import { managedFolder } from "./managed-files.ts";

/** Returns the folder of the cluster CA. */
export function clusterCaFolderOf(dataDirectory: string): string {
  return resolve(dataDirectory, managedFolder, "cluster-ca");
}

/** Returns the `cluster.tls` of a node whose certificate is from the cluster CA. */
export function clusterTlsOf(dataDirectory: string): NonNullable<ClusterConfig["tls"]> {
  const folder = clusterCaFolderOf(dataDirectory);
  return { ca_file: join(folder, "ca.crt"), cert_file: join(folder, "node.crt"), key_file: join(folder, "node.key") };
}

/** False for a standalone broker, and for a cluster whose certificates an operator deploys. */
export function usesClusterCa({ cluster, data_dir }: Pick<Config, "cluster" | "data_dir">): boolean {
  return resolve(cluster?.tls?.ca_file ?? "") === clusterTlsOf(data_dir).ca_file;
}
