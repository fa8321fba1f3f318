import { nobody } from "./authentication-result.ts";
import type { AuthenticationRequest, Authenticator, Verdict } from "./authenticator.ts";

const accepted: Verdict = { kind: "accepted", ...nobody };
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

  constructor(anonymity: Anonymity = "everyone") {
    this.#anonymity = anonymity;
  }

  authenticate({ userName, password }: AuthenticationRequest): Verdict {
    if (this.#anonymity === "trusted") return userName === "" ? accepted : { kind: "accepted", userName };
    const hasNoCredentials = (userName === null || userName === "") && (password === null || password.length === 0);
    return this.#anonymity === "everyone" || hasNoCredentials ? accepted : unknown;
  }

  mayKnowUser(userName: string): boolean {
    return this.#anonymity !== "nameless" || userName === "";
  }

  close(): void {
    // No resources to release.
  }
}
