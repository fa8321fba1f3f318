import type { Config } from "../../../foundation/config/mod.ts";

/** What a certificate is for. A use that ends with `_ca` verifies the other side. */
export const certificateUses = [
  "listener",
  "listener_ca",
  "cluster",
  "cluster_ca",
  "flow_client",
  "flow_ca",
  "authenticator_client",
  "authenticator_ca",
  "acme_ca",
] as const;

/** One of {@link certificateUses}. */
export type CertificateUse = (typeof certificateUses)[number];

/** The state of the automatic certificate. */
export interface AcmeStats {
  /** The file from which listeners load it. */
  readonly file: string;
  /** The whole validity period; null without a certificate. */
  readonly lifetimeDays: number | null;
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
  /** True if a server certificate from the local CA is due for renewal, and cannot be renewed. */
  readonly isRenewalFailing?: boolean;
  /** The device CA, if there is one. `due` counts the users whose certificate has expired or expires soon. */
  readonly devices?: {
    readonly due: number;
    /** The names of the first of these users. */
    readonly firstDue?: readonly string[];
    readonly isCrlOutdated: boolean;
    /** The first ten users whose certificates log in outside their tenants. */
    readonly firstMisplaced?: readonly string[];
  };
  /** CAs and client certificates. `name` is a listener, a connection, an authenticator, `cluster` or `acme`. */
  readonly files: readonly {
    readonly use: CertificateUse;
    readonly name: string;
    readonly file: string;
    readonly daysLeft: number;
  }[];
}

/** Looks after certificates once per process, however many shards it has. The broker closes it when it stops. */
export interface CertificateService {
  read(): Promise<CertificateStats>;
  /** Called with each configuration that is applied. */
  apply(config: Config): void;
  close(): Promise<void>;
}
