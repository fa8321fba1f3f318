import { nobody } from "./authentication-result.ts";
import type { Accepted, AuthenticationRequest, Authenticator, Verdict } from "./authenticator.ts";
import { Credential } from "./credential.ts";

const unknown: Verdict = { kind: "unknown" };

/** The clients that an {@link AnonymousAuthenticator} accepts. */
export type Anonymity =
  /** All clients. A user name is unverified and therefore discarded. */
  | "everyone"
  /** All clients, with the user name that they send. */
  | "trusted"
  /** Clients whose user name and password are absent or empty. All other clients must authenticate. */
  | "nameless";

/** Accepts clients without credentials. */
export class AnonymousAuthenticator implements Authenticator {
  readonly #anonymity: Anonymity;
  readonly #accepted: Accepted = { kind: "accepted", ...nobody, credential: new Credential(this, null) };

  constructor(anonymity: Anonymity = "everyone") {
    this.#anonymity = anonymity;
  }

  authenticate({ userName, password }: AuthenticationRequest): Verdict {
    const accepted = this.#accepted;
    if (this.#anonymity === "trusted") return userName === "" ? accepted : { ...accepted, userName };
    const hasNoCredentials = (userName === null || userName === "") && (password === null || password.length === 0);
    return this.#anonymity === "everyone" || hasNoCredentials ? accepted : unknown;
  }

  mayKnowUser(userName: string): boolean {
    return this.#anonymity !== "nameless" || userName === "";
  }

  lacksUser(): boolean {
    return this.#anonymity !== "trusted";
  }

  close(): void {
    // No resources to release.
  }
}
