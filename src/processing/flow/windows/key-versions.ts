// After an edit, a device may have a new key, while the sink identifies its rows as before. A new window for a period
// that the old key has begun would replace that row. Each window therefore has the version of its key:
//
//   only `key` has changed       The old expression gives the old key, and the period stays with that key.
//   its inputs may have changed  The old key is unknown. No new key may begin a period of an old key, until all old
//                                keys of that period have had a reading again, which shows that they have not changed.
import { withSummary } from "../../../foundation/base/mod.ts";
import { tenantOf } from "../../../foundation/protocol/mod.ts";
import type { Expression } from "../../rules/mod.ts";
import { type FileStep, hasChangedTopic, isSameLineage, withFiles } from "../steps/lineage.ts";
import { BegunPeriods } from "./begun-periods.ts";
import { KeySpellings } from "./key-spellings.ts";
import type { Periods } from "./periods.ts";
import { digestOf } from "./recent-ids.ts";
import type { TimeWindows } from "./time-windows.ts";
import { LastReadings } from "./window-content.ts";
import type { StepWindows, Window, WindowTable } from "./window-table.ts";

/** The version of the windows that 0.7.0 has stored. Any earlier expression may have given their keys. */
const unknownVersion = 0;

/** Precedes the origin and the lineage in the stored text of a key. Version 0.8.0 reads the rest as a comment. */
const originMark = "\n// origin ";

const periodOfEarlierKey =
  "an edit may have changed its key, and an earlier key has begun its period; add key to the upsert or the tags";

/** What the value of an expression depends on, besides the message and its lineage. */
export interface KeyOrigin {
  /** It changes with any step that can change the value. */
  readonly digest: string;
  /** False if only a module that changes the topic can change the value. */
  readonly readsContent: boolean;
  /** The steps whose files can change the value while the flow runs. */
  readonly files: readonly FileStep[];
}

/** The steps around a window, as far as they concern its keys. */
export interface KeyContext {
  /** Compiles the `key` of an earlier version of the flow. */
  readonly compile: (text: string) => Expression;
  readonly originOf: (key: Expression) => KeyOrigin;
  /** Returns true if different keys have different rows. Valid once the flow is compiled. */
  readonly isInRowKey: () => boolean;
}

/** A reading that is about to enter. */
export interface KeyedReading {
  readonly key: string;
  /** The time that decides its period, in milliseconds since 1970. */
  readonly time: number;
  readonly lineage: string;
  /** Returns its key under another expression. */
  readonly keyOf: (expression: Expression) => string;
}

interface Version {
  /** Null if it no longer compiles. */
  readonly key: { readonly expression: Expression; readonly origin: KeyOrigin } | null;
  readonly entry: Window<LastReadings>;
  /** The origin and the lineage of its keys. Null for an entry of 0.8.0, until the next reading supplies them. */
  stored: { readonly digest: string; readonly lineage: string } | null;
}

/** The versions of a step's keys that still have windows. */
export class KeyVersions {
  readonly #table: WindowTable;
  /** It has one entry for each version. */
  readonly #step: StepWindows<LastReadings>;
  readonly #windows: TimeWindows;
  readonly #key: Expression;
  readonly #origin: KeyOrigin;
  readonly #context: KeyContext;
  readonly #begun: BegunPeriods;
  readonly #spellings: KeySpellings;
  /** By the `number` of their windows. */
  readonly #versions = new Map<number, Version>();
  /** The versions of the current expression, by lineage and files. */
  readonly #current = new Map<string, number>();
  #isOpen = false;

  constructor(table: WindowTable, windows: TimeWindows, key: Expression, context: KeyContext) {
    this.#table = table;
    this.#step = table.addRecords("keys", { bytesMax: 0 }, { create: () => new LastReadings(1) });
    this.#windows = windows;
    this.#key = key;
    this.#origin = context.originOf(key);
    this.#context = context;
    this.#spellings = new KeySpellings(windows);
    this.#begun = new BegunPeriods([windows.forgotten.step, windows.step]);
  }

  /** Call after the log is restored. Only the first call has an effect. */
  open(): void {
    if (this.#isOpen) return;
    this.#isOpen = true;
    const steps = [this.#windows.step, this.#windows.forgotten.step];
    const used = new Set(steps.flatMap(({ windows }) => Array.from(windows.values(), ({ number }) => number)));
    for (const entry of this.#step.windows.values()) {
      if (used.has(numberOf(entry.key)) || used.has(unknownVersion)) this.#add(entry);
      else this.#table.delete(entry);
    }
    if (used.has(unknownVersion)) this.currentFor("");
  }

  /** Returns the version of the keys that the current expression gives the messages of a lineage. */
  currentFor(lineage: string): number {
    const name = withFiles(lineage, this.#origin.files);
    const known = this.#current.get(name);
    if (known !== undefined) return known;
    const text = `${this.#key.text}${originMark}${currentDigestOf(this.#origin)} ${lineage}`;
    if (!this.#step.windows.has(text)) this.#add(this.#table.put(this.#step, { key: text, at: 0 }, []));
    this.#current.set(name, numberOf(text));
    return numberOf(text);
  }

  /**
   * Returns the key of a reading's window, and the version of that key, for a sink that replaces rows.
   * @throws TypeError if a window of the reading's key might replace the row of an earlier key
   */
  place({ key: given, time, lineage, keyOf }: KeyedReading): Pick<Window, "key" | "number"> {
    const key = this.#spellings.choose(given, time);
    const own = { key, number: this.currentFor(lineage) };
    if (this.#versions.size === 1 || this.#windows.withPeriod(key, time)?.number === own.number) return own;
    const period = this.#windows.periodAround(time);
    const lost = this.#lostFor(lineage);
    const placed = this.#findEarlier(lost, (earlier) => this.#spellings.withPeriod(keyOf(earlier), time)) ?? own;
    const record = this.#windows.recordOf(placed.key);
    // A key that the old steps have given too has not changed.
    const isNew = record === undefined || !(lost.has(record.number) || record.content.overlaps(period));
    const isLost = (number: number): boolean => lost.has(number);
    if (isNew && lost.size > 0 && !this.#context.isInRowKey() && this.#begun.has(tenantOf(key), period, isLost))
      throw withSummary(new TypeError(periodOfEarlierKey));
    if (record !== undefined && record.number !== placed.number) this.#begun.noteAll(record, placed.number);
    this.#begun.note(placed.key, placed.number, period);
    return placed;
  }

  /** The versions whose keys cannot be computed from a message of this lineage. */
  #lostFor(lineage: string): ReadonlySet<number> {
    const lost = new Set<number>();
    for (const [number, version] of this.#versions) {
      const origin = version.key?.origin;
      const current = origin && currentDigestOf(origin);
      if (current !== undefined && version.stored === null) {
        version.stored = { digest: current, lineage };
        this.#table.change(version.entry, [`${current} ${lineage}`]);
      }
      const { digest, lineage: earlier = "" } = version.stored ?? {};
      const dependsOnLineage = origin?.readsContent === true || hasChangedTopic(earlier + lineage);
      if (current === undefined || current !== digest || (dependsOnLineage && !isSameLineage(earlier, lineage)))
        lost.add(number);
    }
    return lost;
  }

  /** @param windowOf returns the key that an expression gives a reading, if that key has the reading's period */
  #findEarlier(
    lost: ReadonlySet<number>,
    windowOf: (key: Expression) => Window<Periods> | undefined,
  ): Window<Periods> | undefined {
    for (const [number, { key }] of this.#versions) {
      try {
        const window = key === null ? undefined : windowOf(key.expression);
        if (window?.number === unknownVersion || (window?.number === number && !lost.has(number))) return window;
      } catch {
        // The reading lacks a field of that expression, so it has no such key.
      }
    }
    return undefined;
  }

  #add(entry: Window<LastReadings>): void {
    const [text = "", stored = entry.content.latest] = entry.key.split(originMark);
    const [digest = "", lineage = ""] = stored?.split(" ") ?? [];
    const version = { key: this.#compile(text), entry, stored: stored === undefined ? null : { digest, lineage } };
    this.#versions.set(numberOf(entry.key), version);
  }

  #compile(text: string): Version["key"] {
    try {
      const expression = this.#context.compile(text);
      return { expression, origin: this.#context.originOf(expression) };
    } catch {
      // An edit has removed a variable of the expression.
      return null;
    }
  }
}

function currentDigestOf({ digest, files }: KeyOrigin): string {
  return withFiles(digest, files);
}

/** A digest, unlike an ordinal, is the same in the flow that a move gives the windows to. */
function numberOf(text: string): number {
  return 1 + (Buffer.from(digestOf(text), "base64url").readUInt32BE() >>> 3);
}
