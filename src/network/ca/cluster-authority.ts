import { runInWorker, threadProgram } from "../../foundation/async/mod.ts";

const program = threadProgram("cluster-authority-thread", import.meta.url);

/** The input of {@link createClusterAuthority}. The keys are PEM. */
export interface ClusterAuthorityRequest {
  readonly machines: readonly { readonly host: string; readonly publicKey: string }[];
  /** Milliseconds since 1970. */
  readonly now: number;
}

/** A new cluster CA, as PEM. */
export interface ClusterAuthority {
  readonly certificate: string;
  readonly key: string;
  /** The certificates of the machines, in the order of the request. */
  readonly issued: readonly string[];
}

/** Runs in a thread, so that the certificate library does not stay in memory. */
export function createClusterAuthority(request: ClusterAuthorityRequest): Promise<ClusterAuthority> {
  return runInWorker({ program, name: "cluster CA", workerData: request });
}
