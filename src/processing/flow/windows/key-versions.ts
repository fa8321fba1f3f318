// After an edit of `key`, a device has a new key, but the sink may still identify its rows as before. A new window for
// a period that the old key has begun would replace that row, so such a period stays with the old key. If the old
// expression no longer compiles, or a `select` step has changed its variables, the old key of a reading is unknown, and
// no new key may begin such a period.
import { tenantOf } from "../../../foundation/protocol/mod.ts";
import type { Expression } from "../../rules/mod.ts";
import { Periods } from "./periods.ts";
import { digestOf } from "./recent-ids.ts";
import { LastReadings } from "./window-content.ts";
import type { StepWindows, Window, WindowTable } from "./window-table.ts";

/** The version of the windows that 0.7.0 has stored. Any earlier expression may have given their keys. */
const unknownVersion = 0;

/** Precedes the digest of the origin in the stored text of a key. Earlier versions read the rest as a comment. */
const originMark = "\n// origin ";

/** The steps before a window, as far as they decide its keys. */
export interface KeySource {
  /** Compiles the `key` of an earlier version of the flow. */
  readonly compile: (text: string) => Expression;
  /** See `SelectedOrigins.of`. */
  readonly originOf: (key: Expression) => string;
}

/** The expression of a step's `key`, and its earlier expressions that still have windows. */
export class KeyVersions {
  /** The `number` of the windows whose key comes from the current expression. */
  readonly current: number;
  readonly #table: WindowTable;
  /** It has one empty entry for the text of each expression. */
  readonly #step: StepWindows<LastReadings>;
  readonly #text: string;
  readonly #source: KeySource;
  /** By version. Null until the step is open. */
  #earlier: Map<number, Expression> | null = null;
  /** The earlier versions whose keys can no longer be computed. */
  readonly #lost = new Set<number>();
  /** By tenant: the periods that the keys of the lost versions have begun, as final ranges. */
  readonly #lostPeriods = new Map<string | undefined, Periods>();

  constructor(table: WindowTable, key: Expression, source: KeySource) {
    const origin = source.originOf(key);
    const text = origin === "" ? key.text : key.text + originMark + origin;
    this.current = versionOf(text);
    this.#table = table;
    this.#step = table.addRecords("keys", { bytesMax: 0 }, { create: () => new LastReadings(0) });
    this.#text = text;
    this.#source = source;
  }

  /** Call after the log is restored. Only the first call has an effect. @param steps the tables with the keys */
  open(steps: readonly StepWindows<Periods>[]): void {
    if (this.#earlier !== null) return;
    this.#earlier = new Map();
    const used = new Set(steps.flatMap(({ windows }) => Array.from(windows.values(), ({ number }) => number)));
    for (const entry of this.#step.windows.values()) {
      const version = versionOf(entry.key);
      if (version === this.current) continue;
      if (!used.has(version) && !used.has(unknownVersion)) this.#table.delete(entry);
      else {
        const expression = this.#compileEarlier(entry.key);
        if (expression === null) this.#lost.add(version);
        else this.#earlier.set(version, expression);
      }
    }
    if (this.#lost.size > 0) for (const { windows } of steps) this.#noteLostPeriods(windows.values());
    if (!this.#step.windows.has(this.#text)) this.#table.put(this.#step, { key: this.#text, at: 0 }, []);
  }

  get isEdited(): boolean {
    return (this.#earlier?.size ?? 0) + this.#lost.size > 0;
  }

  /**
   * True if a new window of a key may replace the row of a key from a lost version.
   * @param record of the key, if it has had windows
   */
  mayReplaceRow(record: Window<Periods> | undefined, key: string, period: readonly [number, number]): boolean {
    // Both expressions give this key, as after the renaming of a variable.
    if (record !== undefined && (this.#lost.has(record.number) || record.content.overlaps(period))) return false;
    return this.#lostPeriods.get(tenantOf(key))?.overlaps(period) === true;
  }

  /** @param windowOf returns the key that an expression gives a reading, if that key has the reading's period */
  findEarlier(windowOf: (key: Expression) => Window<Periods> | undefined): Window<Periods> | undefined {
    for (const [version, expression] of this.#earlier ?? []) {
      try {
        const window = windowOf(expression);
        if (window?.number === version || window?.number === unknownVersion) return window;
      } catch {
        // The reading lacks a field of that expression, so it has no such key.
      }
    }
    return undefined;
  }

  /** Returns null if an edit has removed or changed a variable of the stored expression. */
  #compileEarlier(stored: string): Expression | null {
    const [text = "", origin] = stored.split(originMark);
    try {
      const expression = this.#source.compile(text);
      return origin === undefined || origin === this.#source.originOf(expression) ? expression : null;
    } catch {
      return null;
    }
  }

  #noteLostPeriods(windows: Iterable<Window<Periods>>): void {
    for (const { key, number, content } of windows) {
      if (!this.#lost.has(number)) continue;
      const periods = this.#lostPeriods.get(tenantOf(key)) ?? new Periods();
      this.#lostPeriods.set(tenantOf(key), periods);
      const kept = content.all.map(({ start, end }) => ["close", start, end - start] as const);
      for (const change of [...content.finalChanges(), ...kept])
        if (periods.finalUntil(change[1]) < change[1] + change[2]) periods.apply(change);
    }
  }
}

/** A digest, unlike an ordinal, is the same in the flow that a move gives the windows to. */
function versionOf(text: string): number {
  return 1 + (Buffer.from(digestOf(text), "base64url").readUInt32BE() >>> 3);
}
