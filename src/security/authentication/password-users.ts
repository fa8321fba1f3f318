import { assert, HashedNumbers, type LinedText, LineTable, type TextLine } from "../../foundation/base/mod.ts";
import { isWeakHash, type PasswordEntry, type StoredHashing } from "./password-entry.ts";
import type { PasswordLine } from "./password-line.ts";

/** A user of a password file. */
export interface PasswordUser {
  readonly userName: string;
  readonly entry: PasswordEntry;
}

/** Identifies a user in a password file. A name cannot contain a line break, so different users have different keys. */
export function userKey(userName: string, tenant: string | undefined): string {
  return tenant === undefined ? userName : `${userName}\n${tenant}`;
}

/** The inverse of {@link userKey}. */
export function splitUserKey(key: string): [userName: string, tenant: string | undefined] {
  const [userName = "", tenant] = key.split("\n");
  return [userName, tenant];
}

/** The number of users that have the same hash parameters. */
export interface HashingCount {
  readonly hashing: StoredHashing;
  count: number;
}

/**
 * The users of a password file, indexed by name and tenant. Lines are parsed on demand, so reloading a very large file
 * does not delay other clients.
 */
export class PasswordUsers {
  /** Numbers of the lines that were skipped because the user name is not UTF-8. */
  readonly skippedLines: number[] = [];
  readonly #read: (line: string) => PasswordLine;
  readonly #lines: LineTable;
  readonly #lineIndexes = new HashedNumbers();
  /** The lines that have a tenant, by user name. `#lineIndexes` has all lines, by {@link userKey}. */
  readonly #tenantLines = new HashedNumbers();
  #size = 0;
  readonly #hashings = new Map<string, HashingCount>();

  /** @param read parses one line of `text` */
  constructor(text: LinedText, read: (line: string) => PasswordLine) {
    this.#read = read;
    this.#lines = new LineTable(text);
  }

  get size(): number {
    return this.#size;
  }

  /** Number of users whose hash is weaker than OWASP recommends. */
  get quicklyGuessed(): number {
    return this.hashings.reduce((sum, { hashing, count }) => sum + (isWeakHash(hashing) ? count : 0), 0);
  }

  get hashings(): readonly HashingCount[] {
    return [...this.#hashings.values()];
  }

  /** Adds the user of a line, replacing an earlier user of the same name and tenant. */
  add({ userName, entry }: PasswordUser, line: TextLine): void {
    const key = userKey(userName, entry.tenant);
    const earlier = this.#lineIndexes.take(key, (index) => this.#keyAt(index) === key);
    if (earlier === null) this.#size++;
    else {
      this.#countOf(this.#at(earlier).entry.hashing).count--;
      this.#tenantLines.take(userName, (index) => index === earlier);
    }
    this.#countOf(entry.hashing).count++;
    const index = this.#lines.add(line);
    this.#lineIndexes.add(key, index);
    if (entry.tenant !== undefined) this.#tenantLines.add(userName, index);
  }

  /** Returns the entry of the user in exactly this tenant (undefined: in no tenant), or null. */
  get(userName: string, tenant?: string): PasswordEntry | null {
    for (const index of this.#lineIndexes.of(userKey(userName, tenant))) {
      const user = this.#at(index);
      if (user.userName === userName && user.entry.tenant === tenant) return user.entry;
    }
    return null;
  }

  /** Returns up to `limit` entries with this name: first the entry without a tenant, then those of tenants. */
  named(userName: string, limit: number = Infinity): PasswordEntry[] {
    const plain = this.get(userName);
    const entries = plain === null ? [] : [plain];
    for (const index of this.#tenantLines.of(userName)) {
      if (entries.length >= limit) break;
      const user = this.#at(index);
      if (user.userName === userName) entries.push(user.entry);
    }
    return entries;
  }

  /** True if a user has this name, in any tenant or in none. */
  has(userName: string): boolean {
    return this.named(userName, 1).length > 0;
  }

  /** Picks a user deterministically by number. Returns null if there are no users. */
  pick(number: number): PasswordUser | null {
    return this.#size === 0 ? null : this.#at(number % this.#lines.size);
  }

  /** Yields the user name of every line. Names can repeat. */
  *names(): IterableIterator<string> {
    for (let index = 0; index < this.#lines.size; index++) yield this.#at(index).userName;
  }

  #countOf(hashing: StoredHashing): HashingCount {
    const key = Object.values(hashing).join();
    const counted = this.#hashings.get(key) ?? { hashing, count: 0 };
    this.#hashings.set(key, counted);
    return counted;
  }

  #keyAt(index: number): string {
    const { userName, entry } = this.#at(index);
    return userKey(userName, entry.tenant);
  }

  #at(index: number): PasswordUser {
    const line = this.#read(this.#lines.textOf(index));
    assert(line.kind === "user", "only lines with users are listed");
    return line;
  }
}
