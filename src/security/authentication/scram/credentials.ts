// SCRAM user lookup. Unknown names get decoy credentials, which prevents user enumeration.

import { createHmac, randomBytes } from "node:crypto";

import { iterationsMin, type ScramCredential } from "./credential.ts";
import { digestLength } from "./digest-length.ts";
import { digestOf, type ScramMechanism } from "./mechanism.ts";
import { prepared } from "./prepare.ts";

/** The result of a user lookup. */
export interface ScramCandidate {
  /** The normalized user name. */
  readonly userName: string;
  readonly credential: ScramCredential;
  /** False: the user does not exist, and the credential is a decoy. */
  readonly real: boolean;
}

/** Looks up a normalized user name. Returns null for an unknown user. */
export type FindCredential = (userName: string) => ScramCredential | null;

/** The users of one mechanism, and decoys for names that are not among them. */
export class ScramCredentials {
  readonly #mechanism: ScramMechanism;
  readonly #find: FindCredential;
  #size = 0;
  /** The distinct salting parameters of all users. */
  readonly #parameterSets = new Map<string, SaltParameters>();
  /**
   * Derives the salts of decoys. Like a real salt, a decoy's salt must survive restarts and the addition of users, so
   * this secret is derived from the first user instead of being random.
   */
  #secret: Buffer = randomBytes(32);

  /** @param find looks up a user. The caller must also call {@link add} for each user. */
  constructor(mechanism: ScramMechanism, find: FindCredential) {
    this.#mechanism = mechanism;
    this.#find = find;
  }

  /** Creates the credentials for a fixed set of users. */
  static of(mechanism: ScramMechanism, users: ReadonlyMap<string, ScramCredential>): ScramCredentials {
    const known = new Map<string, ScramCredential>();
    const credentials = new ScramCredentials(mechanism, (userName) => known.get(userName) ?? null);
    for (const [userName, credential] of users) {
      known.set(prepared(userName) ?? userName, credential);
      credentials.add(credential);
    }
    return credentials;
  }

  get size(): number {
    return this.#size;
  }

  /** Looks up a normalized user name. Returns null for an unknown user. */
  get(userName: string): ScramCredential | null {
    return this.#find(userName);
  }

  /** Returns the user's credential. For an unknown name, returns a deterministic decoy that resembles a real user. */
  candidate(userName: string): ScramCandidate {
    const name = prepared(userName) ?? userName;
    const credential = this.#find(name);
    const decoy = this.#decoy(name);
    if (credential === null) return { userName: name, credential: decoy, real: false };
    return { userName: name, credential, real: true };
  }

  /** Registers a user's parameters, so that decoys can imitate them. */
  add({ iterations, salt, serverKey }: ScramCredential): void {
    if (this.#size === 0) this.#secret = createHmac("sha256", serverKey).update("decoy").digest();
    this.#size++;
    this.#parameterSets.set(`${iterations} ${salt.length}`, { iterations, saltBytes: salt.length });
  }

  #decoy(name: string): ScramCredential {
    const derive = (label: string): Buffer =>
      createHmac("sha512", this.#secret)
        .update(this.#mechanism)
        .update("\0")
        .update(label)
        .update("\0")
        .update(name)
        .digest();
    // Rendezvous hashing: adding or removing a parameter set changes only the decoys that use it.
    let chosen: SaltParameters = { iterations: iterationsMin, saltBytes: 16 };
    let highest = -1;
    for (const parameters of this.#parameterSets.values()) {
      const score = derive(`${parameters.iterations} ${parameters.saltBytes}`).readUInt32LE();
      if (score > highest) [highest, chosen] = [score, parameters];
    }
    const salt = bytesFrom(derive("salt"), chosen.saltBytes);
    const length = digestLength(digestOf(this.#mechanism));
    // These keys match no password.
    const [storedKey, serverKey] = [derive("stored").subarray(0, length), derive("server").subarray(0, length)];
    return { mechanism: this.#mechanism, iterations: chosen.iterations, salt, storedKey, serverKey };
  }
}

/** The salting parameters that are visible to a client. */
interface SaltParameters {
  readonly iterations: number;
  readonly saltBytes: number;
}

function bytesFrom(seed: Buffer, length: number): Buffer {
  if (length <= seed.length) return seed.subarray(0, length);
  return Buffer.concat(
    Array.from({ length: Math.ceil(length / seed.length) }, (_, index) =>
      createHmac("sha512", seed).update(String(index)).digest(),
    ),
  ).subarray(0, length);
}
