// The periods that the keys of each version have begun. A key leaves its version with its first reading after an edit.
import { tenantOf } from "../../../foundation/protocol/mod.ts";
import { Periods } from "./periods.ts";
import type { StepWindows, Window } from "./window-table.ts";

type Range = readonly [start: number, end: number];

/** Finds the periods in which keys of other versions have windows, usually without a search of all keys. */
export class BegunPeriods {
  readonly #steps: readonly StepWindows<Periods>[];
  /** By tenant and version, as final ranges. They may be too large until the next search. Null before the first. */
  #ranges: Map<string | undefined, Map<number, Periods>> | null = null;
  /** By tenant and start: the key that the latest search for a period has found. */
  readonly #found = new Map<string, string>();

  /** @param steps the tables with the keys */
  constructor(steps: readonly StepWindows<Periods>[]) {
    this.#steps = steps;
  }

  /** Call when a key of a version gets a window. */
  note(key: string, version: number, [start, end]: Range): void {
    if (this.#ranges === null) return;
    const versions = this.#ranges.get(tenantOf(key)) ?? new Map<number, Periods>();
    const periods = versions.get(version) ?? new Periods();
    this.#ranges.set(tenantOf(key), versions.set(version, periods));
    if (periods.finalUntil(start) < end) periods.apply(["close", start, end - start]);
  }

  /** Call when a key changes to this version. */
  noteAll({ key, content }: Window<Periods>, version: number): void {
    if (this.#ranges === null) return;
    for (const [, start, length] of content.finalChanges()) this.note(key, version, [start, start + length]);
    for (const { start, end } of content.all) this.note(key, version, [start, end]);
  }

  /** True if a key of a tenant has begun a period, and still has one of the chosen versions. */
  has(tenant: string | undefined, period: Range, isChosen: (version: number) => boolean): boolean {
    if (this.#ranges === null) this.#collect();
    if (!this.#mayHave(tenant, period, isChosen)) return false;
    const matches = ({ key, number, content }: Window<Periods>): boolean =>
      isChosen(number) && tenantOf(key) === tenant && content.overlaps(period);
    const name = `${tenant} ${period[0]}`;
    const last = this.#steps.flatMap(({ windows }) => windows.get(this.#found.get(name) ?? "") ?? []);
    if (last.some(matches)) return true;
    // The key that has reported last is likely to keep its version longest.
    const found = this.#windows().findLast(matches);
    if (found === undefined) this.#collect();
    else this.#found.set(name, found.key);
    return found !== undefined;
  }

  #mayHave(tenant: string | undefined, period: Range, isChosen: (version: number) => boolean): boolean {
    for (const [version, periods] of this.#ranges?.get(tenant) ?? [])
      if (isChosen(version) && periods.overlaps(period)) return true;
    return false;
  }

  #windows(): readonly Window<Periods>[] {
    return this.#steps.flatMap(({ windows }) => [...windows.values()]);
  }

  #collect(): void {
    this.#ranges = new Map();
    this.#found.clear();
    for (const window of this.#windows()) this.noteAll(window, window.number);
  }
}
