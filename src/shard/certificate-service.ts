import type { Config } from "../config/mod.ts";

/** The state of the automatic certificate. */
export interface AcmeStats {
  /** False until the CA has issued a certificate for the configured names. */
  readonly hasCertificate: boolean;
  /** Failed orders since the last success. */
  readonly failures: number;
  /** False while this node cannot read the shared state, write its files, or respond to a challenge. */
  readonly isSynchronized: boolean;
}

/** The certificates of a process, apart from those that its listeners present. */
export interface CertificateStats {
  /** Null without the section `acme`. */
  readonly acme: AcmeStats | null;
}

/** Looks after certificates once per process, however many shards it has. The broker closes it when it stops. */
export interface CertificateService {
  read(): Promise<CertificateStats>;
  /** Called with each configuration that is applied. */
  apply(config: Config): void;
  close(): Promise<void>;
}
