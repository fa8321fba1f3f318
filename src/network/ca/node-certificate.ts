import { runInWorker, threadProgram } from "../../foundation/async/mod.ts";

const program = threadProgram("node-certificate-thread", import.meta.url);

/** The input of {@link issueNodeCertificate}. */
export interface NodeRequest {
  /** The folder of the cluster CA. */
  readonly folder: string;
  readonly host: string;
  /** PEM. */
  readonly publicKey: string;
  /** Milliseconds since 1970. */
  readonly now: number;
}

/** Signs the certificate of a joining node in a thread, and returns it as PEM. */
export function issueNodeCertificate(request: NodeRequest): Promise<string> {
  return runInWorker({ program, name: "node certificate", workerData: request });
}
