import { createHmac, randomBytes } from "node:crypto";

import { hashBytes, type PasswordEntry, saltBytes } from "./password-entry.ts";
import { defaultHashing } from "./password-hash.ts";
import type { PasswordUsers } from "./password-users.ts";

/** The result of a user lookup. */
export interface Candidate {
  readonly entry: PasswordEntry;
  /** False: the user does not exist, and the entry is a decoy. */
  readonly real: boolean;
}

/** The users of one password file, and decoys for the names that are not in it. */
export class PasswordSet {
  readonly users: PasswordUsers;
  readonly #key: Buffer = randomBytes(32);

  constructor(users: PasswordUsers) {
    this.users = users;
  }

  /**
   * Returns the user's entry. For an unknown name, returns a deterministic decoy with the hash parameters of a real
   * user, so timing does not reveal which names exist, even in a file with mixed algorithms.
   */
  candidate(userName: string): Candidate {
    const entry = this.users.get(userName);
    if (entry !== null) return { entry, real: true };
    const pick = createHmac("sha256", this.#key).update(userName).digest().readUInt32LE();
    const model = this.users.pick(pick)?.entry;
    const hashing = model?.hashing ?? defaultHashing;
    // A bcrypt salt is text with a fixed syntax, and the cost of PBKDF2 depends on the length of the hash.
    const salt = model?.salt ?? Buffer.alloc(saltBytes);
    const hash = Buffer.alloc(model?.hash.length ?? hashBytes(defaultHashing), ".");
    return { entry: { hashing, salt, hash }, real: false };
  }
}
