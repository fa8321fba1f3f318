// The cost of a password check, which decides where the check runs and whether a hash is accepted.

import type { StoredHashing } from "../password-entry.ts";

/** A stored password. For bcrypt, `salt` and `hash` are the two parts of its text form. */
export interface StoredHash {
  readonly hashing: StoredHashing;
  readonly salt: Buffer;
  readonly hash: Buffer;
}

/** The approximate time of one check on a server CPU, in milliseconds. */
export function nominalMilliseconds({ hashing, hash }: Pick<StoredHash, "hashing" | "hash">): number {
  switch (hashing.kind) {
    case "digest":
    case "generated":
      return 0;
    case "pbkdf2":
      // PBKDF2 repeats all iterations for each digest-sized block of its output.
      return (hashing.iterations * Math.ceil(hash.length / (hashing.digest === "sha256" ? 32 : 64))) / 1000;
    case "emqx":
      return (hashing.iterations * Math.ceil(hash.length / 32)) / 1000;
    case "scrypt":
      return (hashing.cost * hashing.blockSize * hashing.parallelization) / 3000;
    case "argon2id":
      return (hashing.kibibytes * hashing.passes) / 1000;
    case "bcrypt":
      return 2 ** hashing.cost / 12;
  }
}

/** True if a check costs less than a round trip to a thread. This includes the 101 iterations of mosquitto 2.0. */
export function isInstant(stored: StoredHash): boolean {
  return stored.hashing.kind !== "bcrypt" && nominalMilliseconds(stored) <= 0.15;
}
