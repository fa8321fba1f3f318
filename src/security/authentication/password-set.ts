import { createHmac, randomBytes } from "node:crypto";

import { hashBytes, type PasswordEntry, saltBytes } from "./password-entry.ts";
import { defaultHashing } from "./password-hash.ts";
import type { PasswordUsers } from "./password-users.ts";

/** The users of one password file, and decoys for the names that are not in it. */
export class PasswordSet {
  readonly users: PasswordUsers;
  /** True if the file has no users, and no command has removed the last user. */
  readonly mayBeTruncated: boolean;
  readonly #key: Buffer = randomBytes(32);

  constructor(users: PasswordUsers, { mayBeTruncated = false }: { readonly mayBeTruncated?: boolean } = {}) {
    this.mayBeTruncated = mayBeTruncated;
    this.users = users;
  }

  /**
   * Returns up to `limit` entries that a client may mean. The tenant of its listener or certificate selects one entry.
   * If only other tenants have the name, one of their entries is returned, and the client is refused for the conflict.
   */
  candidates(userName: string, tenant: string | undefined, limit: number): PasswordEntry[] {
    if (tenant === undefined) return this.users.named(userName, limit);
    const own = this.users.get(userName, tenant);
    return own === null ? this.users.named(userName, 1) : [own];
  }

  /**
   * Returns a deterministic decoy for an unknown name, with the hash parameters of a real user, so timing does not
   * reveal which names exist, even in a file with mixed algorithms.
   */
  decoy(userName: string): PasswordEntry {
    const pick = createHmac("sha256", this.#key).update(userName).digest().readUInt32LE();
    const model = this.users.pick(pick)?.entry;
    const hashing = model?.hashing ?? defaultHashing;
    // A bcrypt salt is text with a fixed syntax, and the cost of PBKDF2 depends on the length of the hash.
    const salt = model?.salt ?? Buffer.alloc(saltBytes);
    const hash = Buffer.alloc(model?.hash.length ?? hashBytes(defaultHashing), ".");
    return { hashing, salt, hash };
  }
}
