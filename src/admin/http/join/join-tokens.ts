import { hash } from "node:crypto";
import { AkasaError, type Clock, randomToken, type SharedText, updateShared } from "../../../foundation/base/mod.ts";
import type { JoinRequest } from "./join-protocol.ts";

/** The cluster stores only hashes of secrets. */
interface TokenRecord {
  readonly id: string;
  /** Milliseconds since 1970. */
  readonly expiresAt: number;
  /** Identifies the machine that has used the token. */
  readonly usedBy: string | null;
}

const tokensMax = 100;

/** The join tokens of a cluster. All methods reject without a quorum. */
export class JoinTokens {
  readonly #shared: SharedText;
  readonly #clock: Clock;

  constructor(sharedText: (id: string) => SharedText, clock: Clock) {
    this.#shared = sharedText("join-tokens");
    this.#clock = clock;
  }

  /** Also deletes the expired tokens. @throws AkasaError `usage` if there are too many tokens */
  async create(lifetimeSeconds: number): Promise<{ readonly secret: string; readonly expiresAt: number }> {
    const [secret, now] = [randomToken(), this.#clock.wallTime()];
    const record = { id: hash("sha256", secret), expiresAt: now + lifetimeSeconds * 1000, usedBy: null };
    await updateShared<readonly TokenRecord[]>(this.#shared, [], (before) => {
      const others = before.filter(({ id, expiresAt }) => expiresAt > now && id !== record.id);
      if (others.length < tokensMax) return [...others, record];
      throw new AkasaError("usage", `the cluster has ${tokensMax} tokens; wait until some expire`);
    });
    return { secret, expiresAt: record.expiresAt };
  }

  /**
   * Binds a token to the machine and the node name of a request.
   * @param check runs only for a valid token, and throws to leave the token unused
   * @throws AkasaError `usage`
   */
  use({ secret, attempt, node }: Pick<JoinRequest, "secret" | "attempt" | "node">, check: () => void): Promise<void> {
    const [id, usedBy] = [hash("sha256", secret), hash("sha256", JSON.stringify([attempt, node]))];
    return updateShared<readonly TokenRecord[]>(this.#shared, [], (records) => {
      const found = records.find((record) => record.id === id);
      if (found === undefined) throw refusal("is unknown or has expired");
      if (found.expiresAt <= this.#clock.wallTime()) throw refusal("has expired");
      if ((found.usedBy ?? usedBy) !== usedBy) throw refusal("has already been used");
      check();
      return records.map((record) => (record === found ? { ...found, usedBy } : record));
    });
  }
}

function refusal(problem: string): AkasaError {
  return new AkasaError("usage", `the token ${problem}; create another with akasa cluster token`);
}
