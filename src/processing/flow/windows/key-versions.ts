// After an edit of `key`, a device has a new key, but the sink may still identify its rows as before. A new window for
// a period that the old key has begun would compete for that row, so such a period stays with the old key.
import type { Expression } from "../../rules/mod.ts";
import { KeySpellings } from "./key-spellings.ts";
import { digestOf } from "./recent-ids.ts";
import type { TimeWindows } from "./time-windows.ts";
import { LastReadings } from "./window-content.ts";
import type { StepWindows, Window, WindowTable } from "./window-table.ts";

/** The version of the windows that 0.7.0 has stored. Any earlier expression may have given their keys. */
const unknownVersion = 0;

/** The expression of a step's `key`, and its earlier expressions that still have windows. */
export class KeyVersions {
  /** The `number` of the windows whose key comes from the current expression. */
  readonly current: number;
  readonly #table: WindowTable;
  /** It has one empty entry for the text of each expression. */
  readonly #step: StepWindows<LastReadings>;
  readonly #windows: TimeWindows;
  readonly #text: string;
  readonly #compile: (text: string) => Expression;
  readonly #spellings: KeySpellings;
  /** By version. Null until the step is open. */
  #earlier: Map<number, Expression> | null = null;

  constructor(table: WindowTable, windows: TimeWindows, text: string, compile: (text: string) => Expression) {
    this.current = versionOf(text);
    this.#table = table;
    this.#step = table.addRecords("keys", { bytesMax: 0 }, { create: () => new LastReadings(0) });
    this.#windows = windows;
    this.#text = text;
    this.#compile = compile;
    this.#spellings = new KeySpellings(windows);
  }

  /** Call after the log is restored. Only the first call has an effect. */
  open(): void {
    if (this.#earlier !== null) return;
    this.#earlier = new Map();
    const steps = [this.#windows.step, ...this.#windows.forgotten.steps];
    const used = new Set(steps.flatMap(({ windows }) => Array.from(windows.values(), ({ number }) => number)));
    for (const entry of this.#step.windows.values()) {
      const version = versionOf(entry.key);
      if (version === this.current) continue;
      if (!used.has(version) && !used.has(unknownVersion)) this.#table.delete(entry);
      else
        try {
          this.#earlier.set(version, this.#compile(entry.key));
        } catch {
          // The edit has also removed a variable of that expression.
        }
    }
    if (!this.#step.windows.has(this.#text)) this.#table.put(this.#step, { key: this.#text, at: 0 }, []);
  }

  /**
   * Returns the key of a reading's window, and the version of that key, for a sink that replaces rows.
   * @param time decides the period of the reading, in milliseconds since 1970
   * @param keyOf returns the reading's key under another expression
   */
  place(key: string, time: number, keyOf: (expression: Expression) => string): Pick<Window, "key" | "number"> {
    const own = { key: this.#spellings.choose(key, time), number: this.current };
    for (const [version, expression] of this.#earlier ?? []) {
      if (this.#windows.withPeriod(own.key, time)?.number === own.number) break;
      try {
        const window = this.#spellings.withPeriod(keyOf(expression), time);
        if (window?.number === version || window?.number === unknownVersion) return window;
      } catch {
        // The reading lacks a field of that expression, so it has no such key.
      }
    }
    return own;
  }
}

/** A digest, unlike an ordinal, is the same in the flow that a move gives the windows to. */
function versionOf(text: string): number {
  return 1 + (Buffer.from(digestOf(text), "base64url").readUInt32BE() >>> 3);
}
