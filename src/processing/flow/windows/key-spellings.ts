// A column or a tag stores the keys 7 and "7" as one value, so their windows would replace each other's row. Keys that
// differ only in the types of their values, or in the order of a map, therefore share the window of a period. Its
// result has the spelling of its first reading.
import { ExactNumber, isObject, parseJson } from "../../../foundation/base/mod.ts";
import { localName, qualified, tenantOf } from "../../../foundation/protocol/mod.ts";
import type { Periods } from "./periods.ts";
import type { TimeWindows } from "./time-windows.ts";
import type { Window } from "./window-table.ts";

/** Bounds the search. A further spelling of a key begins its periods with an earlier spelling. */
const spellingsMax = 8;

/** The index may have this many outdated keys, and as many as the step has keys. */
const slackKeys = 1000;

/** The spellings of the keys of a step with `seconds`. */
export class KeySpellings {
  readonly #windows: TimeWindows;
  /** By the spelling that has only strings, which is not listed. Null until it is needed. */
  #index: Map<string, readonly string[]> | null = null;

  constructor(windows: TimeWindows) {
    this.#windows = windows;
  }

  /** Returns the key under which a reading enters. */
  choose(key: string, time: number): string {
    const begun = this.withPeriod(key, time);
    if (begun !== undefined) return begun.key;
    const [index, plain] = [this.#currentIndex(), plainSpellingOf(key)];
    const known = index.get(plain) ?? [];
    if (key === plain || known.includes(key)) return key;
    if (known.length >= spellingsMax) return known[0] ?? key;
    index.set(plain, [...known, key]);
    return key;
  }

  /** Returns the record of any spelling of a key that has had a window in the period of a time. */
  withPeriod(key: string, time: number): Window<Periods> | undefined {
    const own = this.#windows.withPeriod(key, time);
    if (own !== undefined) return own;
    const plain = plainSpellingOf(key);
    return [plain, ...((this.#index ?? this.#currentIndex()).get(plain) ?? [])]
      .map((spelling) => this.#windows.withPeriod(spelling, time))
      .find((window) => window !== undefined);
  }

  #currentIndex(): Map<string, readonly string[]> {
    const tables = [this.#windows.step, ...this.#windows.forgotten.steps].map(({ windows }) => windows);
    const keys = tables.reduce((sum, { size }) => sum + size, 0);
    if (this.#index !== null && this.#index.size <= 2 * keys + slackKeys) return this.#index;
    const index = new Map<string, readonly string[]>();
    for (const key of tables.flatMap((table) => [...table.keys()])) {
      const plain = plainSpellingOf(key);
      if (plain !== key) index.set(plain, [...(index.get(plain) ?? []), key]);
    }
    return (this.#index = index);
  }
}

function plainSpellingOf(key: string): string {
  const json = localName(key);
  // The record of all forgotten keys is not JSON.
  return /^["*]/.test(json) ? key : qualified(tenantOf(key), JSON.stringify(withStrings(parseJson(json))));
}

function withStrings(value: unknown): unknown {
  if (typeof value === "number" || typeof value === "boolean") return String(value);
  if (value instanceof ExactNumber) return value.text;
  if (Array.isArray(value)) return value.map(withStrings);
  if (!isObject(value)) return value;
  return Object.fromEntries(
    Object.keys(value)
      .toSorted()
      .map((name) => [name, withStrings(value[name])]),
  );
}
