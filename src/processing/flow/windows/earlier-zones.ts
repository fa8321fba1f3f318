// A window of whole days has the date of its start in its zone. After an edit of `zone`, the windows that began at a
// midnight of an earlier zone keep that zone's date, so that no two windows of a key have one date.
import { PeriodBounds } from "./period-bounds.ts";
import { LastReadings } from "./window-content.ts";
import type { StepWindows, WindowTable } from "./window-table.ts";

const dayMilliseconds = 86_400_000;

/** The zones that a step with `seconds` has had with its current period. */
export class EarlierZones {
  readonly #table: WindowTable;
  /** It has one empty entry for each period and zone. */
  readonly #step: StepWindows<LastReadings>;
  readonly #bounds: PeriodBounds;
  /** The latest first. Null until the step is open. */
  #earlier: readonly PeriodBounds[] | null = null;

  constructor(table: WindowTable, bounds: PeriodBounds) {
    this.#table = table;
    this.#step = table.addRecords("zones", { bytesMax: 0 }, { create: () => new LastReadings(0) });
    this.#bounds = bounds;
  }

  /** Call after the log is restored. Only the first call has an effect. */
  open(): void {
    const { milliseconds, zone } = this.#bounds;
    if (this.#earlier !== null || milliseconds % dayMilliseconds !== 0) return;
    const prefix = `${milliseconds} `;
    this.#earlier = [...this.#step.windows.keys()]
      .filter((key) => key.startsWith(prefix) && key !== prefix + zone)
      .map((key) => new PeriodBounds(milliseconds, key.slice(prefix.length)))
      .toReversed();
    if (!this.#step.windows.has(prefix + zone)) this.#table.put(this.#step, { key: prefix + zone, at: 0 }, []);
  }

  /** Returns the periods of the zone that gives a window its date. */
  boundsOf(start: number): PeriodBounds {
    const beginsIn = (bounds: PeriodBounds): boolean => bounds.around(start)[0] === start;
    const earlier = this.#earlier?.find(beginsIn);
    return earlier === undefined || beginsIn(this.#bounds) ? this.#bounds : earlier;
  }

  /** Makes a new window that begins in an earlier zone last until its date ends in the current zone. */
  extended([start, end]: readonly [number, number]): readonly [start: number, end: number] {
    const [own, bounds] = [this.boundsOf(start), this.#bounds];
    if (own === bounds) return [start, end];
    const middle = start + own.offsetAt(start) - bounds.offsetAt(start) + bounds.milliseconds / 2;
    return [start, Math.max(end, bounds.around(middle)[1])];
  }
}
