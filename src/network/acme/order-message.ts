// The messages of the order thread. It gets an `OrderRequest` as its `workerData`, and responds with the challenges.
// Any message then starts the validation, and the thread responds with the certificate.

import type { AcmeChallengeType, AcmeConfig } from "../../foundation/config/mod.ts";
import type { Challenge } from "./acme-state.ts";

/** What to order, and where. */
export interface OrderRequest {
  readonly directory: string;
  /** The CA of the directory's HTTPS certificate, as PEM. Null: the public CAs. */
  readonly ca: string | null;
  readonly email: string | null;
  readonly accountKey: string;
  readonly domains: readonly string[];
  readonly challenge: AcmeChallengeType;
  readonly keyType: AcmeConfig["key_type"];
  /** The private key to certify, as PEM. Null: a new key. */
  readonly key: string | null;
  /** The external account binding (RFC 8555 section 7.3.4). */
  readonly binding: { readonly kid: string; readonly hmacKey: string } | null;
}

/** The result of a step of an order. */
export type OrderReply<Value> =
  | { readonly ok: true; readonly value: Value }
  | { readonly ok: false; readonly error: string; readonly retryAfter: string | null };

/** The first reply. Names that the CA has validated recently have no challenge. */
export type ChallengesReply = OrderReply<readonly Challenge[]>;

/** The second reply: the private key and its chain, as PEM. */
export type CertificateReply = OrderReply<string>;
