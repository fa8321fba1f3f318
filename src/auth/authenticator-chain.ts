import { createHmac, randomBytes } from "node:crypto";

import { ReasonCode } from "../protocol/mod.ts";
import type {
  AuthenticationExchange,
  AuthenticationRequest,
  Authenticator,
  Refused,
  Unknown,
  Verdict,
} from "./authenticator.ts";

const notKnown: Refused = {
  kind: "refused",
  reasonCode: ReasonCode.badUserNameOrPassword,
  reason: "no authenticator recognizes the client",
};

/**
 * Tries authenticators in order; the first that recognizes the client decides. An unrecognized client is refused with
 * 0x86, after the time that a wrong password would take.
 */
export class AuthenticatorChain implements Authenticator {
  readonly #links: readonly Authenticator[];
  readonly #key: Buffer = randomBytes(32);

  /** @param links can be shared between chains; the caller closes them */
  constructor(links: readonly Authenticator[]) {
    this.#links = links;
  }

  authenticate(request: AuthenticationRequest): Verdict | Promise<Verdict> {
    const decoys: NonNullable<Unknown["decoy"]>[] = [];
    for (const [index, link] of this.#links.entries()) {
      const verdict = link.authenticate(request);
      if (verdict instanceof Promise) return this.#continueAsync(copyOf(request), verdict, index, decoys);
      if (verdict.kind !== "unknown") return verdict;
      if (verdict.decoy !== undefined) decoys.push(verdict.decoy);
    }
    return this.#refuse(request, decoys);
  }

  mayKnowUser(userName: string): boolean {
    return this.#links.some((link) => link.mayKnowUser?.(userName) ?? true);
  }

  begin(method: string, request: AuthenticationRequest): AuthenticationExchange | null {
    for (const link of this.#links) {
      const exchange = link.begin?.(method, request) ?? null;
      if (exchange !== null) return exchange;
    }
    return null;
  }

  close(): void {
    // The caller closes the links.
  }

  /** Continues the chain from the first asynchronous link. */
  async #continueAsync(
    request: AuthenticationRequest,
    first: Promise<Verdict>,
    index: number,
    decoys: NonNullable<Unknown["decoy"]>[],
  ): Promise<Verdict> {
    let verdict = await first;
    for (const link of this.#links.slice(index + 1)) {
      if (verdict.kind !== "unknown") return verdict;
      if (verdict.decoy !== undefined) decoys.push(verdict.decoy);
      verdict = await link.authenticate(request);
    }
    if (verdict.kind !== "unknown") return verdict;
    if (verdict.decoy !== undefined) decoys.push(verdict.decoy);
    return this.#refuse(request, decoys);
  }

  /** Runs one decoy, chosen deterministically by name, because an existing name is also checked by only one link. */
  #refuse(
    { userName }: AuthenticationRequest,
    decoys: readonly NonNullable<Unknown["decoy"]>[],
  ): Verdict | Promise<Verdict> {
    if (decoys.length < 2) return decoys[0]?.() ?? notKnown;
    const pick = createHmac("sha256", this.#key)
      .update(userName ?? "")
      .digest()
      .readUInt32LE();
    return decoys[pick % decoys.length]?.() ?? notKnown;
  }
}

/** Copies the request for use after the call: the transport reuses the password's buffer. */
function copyOf(request: AuthenticationRequest): AuthenticationRequest {
  const { clientId, userName, password, peer, listener, tenant, isWaiting } = request;
  const copy = { clientId, userName, password: password && Buffer.from(password), peer, listener, tenant };
  return isWaiting === undefined ? copy : { ...copy, isWaiting };
}
