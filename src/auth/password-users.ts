import { assert, HashedNumbers, type LinedText, LineTable, type TextLine } from "../base/mod.ts";
import { isWeakHash, type PasswordEntry, type StoredHashing } from "./password-entry.ts";
import type { PasswordLine } from "./password-line.ts";

/** A user of a password file. */
export interface PasswordUser {
  readonly userName: string;
  readonly entry: PasswordEntry;
}

/** The number of users that have the same hash parameters. */
export interface HashingCount {
  readonly hashing: StoredHashing;
  count: number;
}

/**
 * The users of a password file, indexed by name. Lines are parsed on demand, so reloading a very large file does not
 * delay other clients.
 */
export class PasswordUsers {
  /** Numbers of the lines that were skipped because the user name is not UTF-8. */
  readonly skippedLines: number[] = [];
  readonly #read: (line: string) => PasswordLine;
  readonly #lines: LineTable;
  readonly #lineIndexes = new HashedNumbers();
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

  /** Adds the user of a line, replacing an earlier user of the same name. */
  add({ userName, entry }: PasswordUser, line: TextLine): void {
    const earlier = this.#lineIndexes.take(userName, (index) => this.#at(index).userName === userName);
    if (earlier === null) this.#size++;
    else this.#countOf(this.#at(earlier).entry.hashing).count--;
    this.#countOf(entry.hashing).count++;
    this.#lineIndexes.add(userName, this.#lines.add(line));
  }

  /** Returns the user's entry, or null for an unknown user. */
  get(userName: string): PasswordEntry | null {
    for (const index of this.#lineIndexes.of(userName)) {
      const user = this.#at(index);
      if (user.userName === userName) return user.entry;
    }
    return null;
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

  #at(index: number): PasswordUser {
    const line = this.#read(this.#lines.textOf(index));
    assert(line.kind === "user", "only lines with users are listed");
    return line;
  }
}
