import { createHmac, hash, type KeyObject } from "node:crypto";
import { AkasaError, type Clock, randomToken, type SharedText, updateShared } from "../../../foundation/base/mod.ts";
import type { JoinRequest } from "./join-protocol.ts";

/** The cluster stores only hashes of secrets. */
interface TokenRecord {
  /** An HMAC of the secret and the expiry. A witness can write to etcd, but lacks the key to forge a record. */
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
  readonly #key: Buffer;

  /** @param caKey the private key of the cluster CA */
  constructor(sharedText: (id: string) => SharedText, caKey: KeyObject, clock: Clock) {
    this.#key = caKey.export({ type: "pkcs8", format: "der" });
    this.#shared = sharedText("join-tokens");
    this.#clock = clock;
  }

  /** Also deletes the expired tokens. @throws AkasaError `usage` if there are too many tokens */
  async create(lifetimeSeconds: number): Promise<{ readonly secret: string; readonly expiresAt: number }> {
    const [secret, now] = [randomToken(), this.#clock.wallTime()];
    const until = now + lifetimeSeconds * 1000;
    const record = { id: this.#idOf(secret, until), expiresAt: until, usedBy: null };
    await updateShared<readonly TokenRecord[]>(this.#shared, [], (before) => {
      const others = before.filter(({ id, expiresAt }) => expiresAt > now && id !== record.id);
      if (others.length < tokensMax) return [...others, record];
      throw new AkasaError("usage", `the cluster has ${tokensMax} tokens; wait until some expire`);
    });
    return { secret, expiresAt: record.expiresAt };
  }

  /**
   * Binds a token to the machine, the node name and the role of a request.
   * @param check runs only for a valid token, and throws to leave the token unused
   * @throws AkasaError `usage`
   */
  use(
    { secret, attempt, node, isWitness }: Omit<JoinRequest, "replaces" | "publicKey">,
    check: () => void,
  ): Promise<void> {
    const usedBy = hash("sha256", JSON.stringify([attempt, node, isWitness]));
    return updateShared<readonly TokenRecord[]>(this.#shared, [], (records) => {
      const found = records.find(({ id, expiresAt }) => id === this.#idOf(secret, expiresAt));
      if (found === undefined) throw refusal("is unknown or has expired");
      if (found.expiresAt <= this.#clock.wallTime()) throw refusal("has expired");
      if ((found.usedBy ?? usedBy) !== usedBy) throw refusal("has already been used");
      check();
      return records.map((record) => (record === found ? { ...found, usedBy } : record));
    });
  }

  #idOf(secret: string, expiresAt: number): string {
    return createHmac("sha256", this.#key)
      .update(JSON.stringify([secret, expiresAt]))
      .digest("hex");
  }
}

function refusal(problem: string): AkasaError {
  return new AkasaError("usage", `the token ${problem}; create another with akasa cluster token`);
}
