import { ReasonCode } from "../../foundation/protocol/mod.ts";
import type { AuthenticationRequest, Authenticator, Verdict } from "./authenticator.ts";
import { Credential } from "./credential.ts";

const unknown: Verdict = { kind: "unknown" };

/**
 * Accepts clients whose verified certificate contains a user name, as selected by the listener's
 * `use_identity_as_username`. Other clients are passed to the next authenticator.
 */
export class CertificateAuthenticator implements Authenticator {
  readonly #matchClientId: boolean;
  /** The listener checks the certificate itself again. */
  readonly #credential = new Credential(this, null);

  /** @param options `matchClientId`: refuse with 0x85 unless the client identifier equals the certificate's name */
  constructor(options: { readonly matchClientId: boolean }) {
    this.#matchClientId = options.matchClientId;
  }

  authenticate({ clientId, peer }: AuthenticationRequest): Verdict {
    const userName = peer.identity;
    if (userName === null) return unknown;
    if (this.#matchClientId && clientId !== userName) {
      const reason = "the client identifier is not the name in the certificate";
      return { kind: "refused", reasonCode: ReasonCode.clientIdentifierNotValid, reason };
    }
    return { kind: "accepted", userName, credential: this.#credential };
  }

  close(): void {
    // No resources to release.
  }
}
