// One order, from the account to the certificate.

import { type Clock, type Logger, readPemFile } from "../../foundation/base/mod.ts";
import { acmeChallengeOf, type AcmeConfig, acmeDomainsOf } from "../../foundation/config/mod.ts";
import { TaskWorker, threadProgram } from "../../foundation/async/mod.ts";
import type { Challenge } from "./acme-state.ts";
import { withDnsRecords } from "./dns-records.ts";
import type { CertificateReply, ChallengesReply, OrderRequest } from "./order-message.ts";

const program = threadProgram("order-thread", import.meta.url);

/** Options of {@link orderCertificate}. */
export interface OrderOptions {
  readonly config: AcmeConfig;
  readonly accountKey: string;
  /** See {@link OrderRequest.key}. */
  readonly key: string | null;
  /** Resolves when the broker responds to these challenges. Not called for dns-01. */
  readonly respondTo: (challenges: readonly Challenge[]) => Promise<void>;
  readonly signal: AbortSignal;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Orders a certificate. Errors of the CA are returned; local errors, such as a port in use, are thrown. */
export async function orderCertificate(options: OrderOptions): Promise<CertificateReply> {
  const { config, accountKey, key, signal } = options;
  const { eab_key_id: kid, eab_hmac_key: hmacKey } = config;
  signal.throwIfAborted();
  const request: OrderRequest = {
    directory: config.directory,
    ca: config.ca_file === null ? null : readPemFile(config.ca_file),
    email: config.email,
    accountKey,
    domains: acmeDomainsOf(config),
    challenge: acmeChallengeOf(config),
    keyType: config.key_type,
    key,
    binding: kid === null || hmacKey === null ? null : { kid, hmacKey },
  };
  const thread = new TaskWorker<null, unknown>({
    program,
    name: "ACME",
    workerData: request,
  });
  const stop = (): void => void thread.terminate();
  signal.addEventListener("abort", stop);
  try {
    const first = (await thread.nextResult()) as ChallengesReply;
    if (!first.ok) return first;
    const validate = async (): Promise<CertificateReply> => (await thread.run(null)) as CertificateReply;
    if (first.value.length === 0) return await validate();
    if (request.challenge === "dns-01") return await withDnsRecords(first.value, options, validate);
    await options.respondTo(first.value);
    return await validate();
  } finally {
    signal.removeEventListener("abort", stop);
    await thread.terminate();
  }
}
