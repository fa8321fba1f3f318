// Finds the column for a name, and derives a column name for a key that cannot be used as it is.
import { createHash } from "node:crypto";
import type { Field } from "../fields/flatten-fields.ts";
import type { TableColumn } from "./table-layout.ts";
import { foldedName } from "./table.ts";

/** Finds a column by its exact name, or else by its name in another case if that is unambiguous. */
export class NameIndex {
  readonly #exact = new Map<string, number>();
  readonly #folded = new Map<string, number>();

  constructor(columns: readonly TableColumn[]) {
    for (const [index, { name }] of columns.entries()) {
      this.#exact.set(name, index);
      this.#folded.set(foldedName(name), this.#folded.has(foldedName(name)) ? -1 : index);
    }
  }

  /** Returns the index of the column, or -1. */
  find(name: string): number {
    return this.#exact.get(name) ?? this.#folded.get(foldedName(name)) ?? -1;
  }
}

/** Which names a new column can have. */
export interface NameRules {
  /** False for a name that no table of the server can have. */
  readonly isValid: (name: string) => boolean;
  /** Names that are valid, but that this table cannot have. A restart forgets them. */
  readonly rejected: ReadonlySet<string>;
}

/** With the hash, a name has at most the 63 bytes that PostgreSQL allows. */
const readableBytesMax = 54;
const hashPattern = /_[\da-f]{8}$/;
const cachedPathsMax = 2000;

/**
 * Chooses the column names of keys for one layout of a table. A hashed name ends in a hash of the key. It depends on
 * nothing else, so every flow, node and release finds the column again.
 */
export class ColumnNames {
  readonly #index: NameIndex;
  readonly #rules: NameRules;
  readonly #hasHashedColumns: boolean;
  readonly #hashedByPath = new Map<string, readonly string[]>();

  constructor(columns: readonly TableColumn[], rules: NameRules) {
    this.#index = new NameIndex(columns);
    this.#rules = rules;
    this.#hasHashedColumns = columns.some(({ name }) => hashPattern.test(name));
  }

  /** Returns the name of an existing or new column for a key that would like to have the name `wanted`. */
  nameOf(key: Omit<Field, "value">, wanted: string): string {
    const hashed = this.#existingHashed(key);
    if (hashed !== undefined) return hashed;
    if (this.#isUsable(wanted)) return wanted;
    // A plain word is invalid only if it is reserved or too long.
    const isReserved = /^\w+$/.test(wanted) && !this.#rules.isValid(wanted);
    const underscored = isReserved ? [`${wanted}_`, `_${wanted}`] : [];
    return underscored.find((name) => this.#isUsable(name)) ?? this.hashedNameOf(key);
  }

  /** Returns a name that belongs to this key alone. It is invalid only if the server rejects all candidates. */
  hashedNameOf(key: Omit<Field, "value">): string {
    return this.#existingHashed(key) ?? this.#candidatesOf(key).find((name) => this.canCreate(name)) ?? "";
  }

  canCreate(name: string): boolean {
    return this.#rules.isValid(name) && !this.#rules.rejected.has(name);
  }

  #isUsable(name: string): boolean {
    return this.#index.find(name) >= 0 || this.canCreate(name);
  }

  #existingHashed(key: Omit<Field, "value">): string | undefined {
    return this.#hasHashedColumns ? this.#candidatesOf(key).find((name) => this.#index.find(name) >= 0) : undefined;
  }

  /** The second candidate is for a server that rejects the readable part, for example because of its encoding. */
  #candidatesOf({ name, path }: Omit<Field, "value">): readonly string[] {
    const cached = this.#hashedByPath.get(path);
    if (cached !== undefined) return cached;
    // UTF-8 would map all unpaired surrogates to the same bytes.
    const hash = createHash("sha256").update(path, "utf16le").digest("hex").slice(0, 8);
    const candidates = [`${readablePartOf(name)}_${hash}`, `key_${hash}`];
    if (this.#hashedByPath.size >= cachedPathsMax) this.#hashedByPath.clear();
    this.#hashedByPath.set(path, candidates);
    return candidates;
  }
}

/** Uses fixed ranges, because Unicode's categories grow with the version of Node.js. */
function readablePartOf(name: string): string {
  const plain = name.replaceAll(/[^\w\u00C0-\uD7FF]+/g, "_").replace(/^_/, "");
  const { read } = new TextEncoder().encodeInto(plain, new Uint8Array(readableBytesMax));
  return plain.slice(0, read).replace(/_$/, "") || "key";
}
