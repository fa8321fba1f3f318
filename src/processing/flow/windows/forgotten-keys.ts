// The periods for which idle and evicted keys have had results. Without them, a key that returns could give such a
// period a second result from fewer readings.
//
// The periods of the oldest keys become final for all unknown keys. A wrong clock must not exclude the future readings
// of those keys, so a key with a future period keeps its record until then. Without room, the wrong clock is refused.
import { qualified, tenantOf } from "../../../foundation/protocol/mod.ts";
import type { PeriodBounds } from "./period-bounds.ts";
import { finalRanges, type PeriodChange, Periods } from "./periods.ts";
import type { StepWindows, Window, WindowKind, WindowTable } from "./window-table.ts";

/** Stands for all keys of a tenant that no longer fit. It is not JSON, so it is not the key of a device. */
const otherKeys = "*";

const join: PeriodChange = ["join", finalRanges.min];

/** The final ranges of the keys that a step with `seconds` has released. */
export class ForgottenKeys implements WindowKind<Periods> {
  readonly steps: readonly StepWindows<Periods>[];
  readonly #recent: StepWindows<Periods>;
  /** The keys with future periods that have left `#recent`. They have as much room again. */
  readonly #ahead: StepWindows<Periods>;
  readonly #table: WindowTable;
  readonly #bounds: PeriodBounds;
  readonly #busyMilliseconds: number;
  /** No record in `#ahead` has an earlier `#endOf`. */
  #earliestEnd = -Infinity;
  /** Right clocks have left the periods that have ended by this time. */
  #settledAt = -Infinity;

  /** @param busyMilliseconds see `TimeWindows.busyMilliseconds` */
  constructor(table: WindowTable, bytesMax: number, bounds: PeriodBounds, busyMilliseconds: number) {
    this.#busyMilliseconds = busyMilliseconds;
    this.#bounds = bounds;
    this.#table = table;
    this.#recent = table.addRecords("forgotten", { bytesMax }, this);
    this.#ahead = table.addRecords("forgottenAhead", { bytesMax: Infinity }, this);
    this.steps = [this.#recent, this.#ahead];
  }

  create(): Periods {
    return new Periods();
  }

  recordOf(key: string): Window<Periods> | undefined {
    return this.#recent.windows.get(key) ?? this.#ahead.windows.get(key);
  }

  /** Like `recordOf`, after joining the two records that a move may have left. */
  reunite(key: string): Window<Periods> | undefined {
    const [recent, ahead] = [this.#recent.windows.get(key), this.#ahead.windows.get(key)];
    if (recent === undefined || ahead === undefined) return recent ?? ahead;
    this.merge(recent, ahead);
    this.#table.delete(recent);
    return ahead;
  }

  /** The periods for which a key without windows may have had results. */
  find(key: string): Periods | undefined {
    return (this.recordOf(key) ?? this.#recent.windows.get(qualified(tenantOf(key), otherKeys)))?.content;
  }

  /** Call when all windows of the key are final. */
  add(window: Window<Periods>): void {
    this.#keep(this.#recent, window);
  }

  /** Call when the key has windows again. */
  remove(key: string): void {
    const known = this.recordOf(key);
    if (known !== undefined) this.#table.delete(known);
  }

  /** False if no further key can be remembered until a future period. Call this for each reading, before `find`. */
  hasRoomAhead(at: number): boolean {
    this.#settledAt = at - this.#busyMilliseconds;
    const [ahead, { bytesMax }] = [this.#ahead, this.#recent];
    if (ahead.bytes >= bytesMax && this.#earliestEnd <= this.#settledAt) {
      this.#earliestEnd = Infinity;
      for (const window of ahead.windows.values()) {
        const end = this.#endOf(window);
        if (end > this.#settledAt) {
          this.#earliestEnd = Math.min(this.#earliestEnd, end);
          continue;
        }
        this.#closeForOthers(window);
        this.#table.delete(window);
      }
    }
    return ahead.bytes < bytesMax;
  }

  merge(moved: Window<Periods>, own: Window<Periods>): void {
    this.#table.change(own, [...moved.content.finalChanges(), join]);
  }

  release(window: Window<Periods>): void {
    const [, end] = this.#bounds.around(window.at);
    // Readings for the next period are never refused, so they must not grow a full room.
    const limit = this.#ahead.bytes < this.#recent.bytesMax ? end : this.#bounds.around(end)[1];
    const isAhead = window.content.end > Math.max(this.#settledAt, limit);
    if (!isAhead) return this.#closeForOthers(window);
    this.#keep(this.#ahead, window);
    this.#earliestEnd = Math.min(this.#earliestEnd, this.#endOf(window));
  }

  mustStay({ key }: Window<Periods>): boolean {
    return key === qualified(tenantOf(key), otherKeys);
  }

  /** The end of a key's last period, even if an eviction has made only a part of that period final. */
  #endOf({ content: { end } }: Window<Periods>): number {
    return end === -Infinity ? end : this.#bounds.around(end - 1)[1];
  }

  #keep(step: StepWindows<Periods>, { key, at, content, number }: Window<Periods>): void {
    this.#table.put(step, { key, at }, [...content.finalChanges(), join]).number = number;
  }

  #closeForOthers({ key, at, content }: Window<Periods>): void {
    const others = { key: qualified(tenantOf(key), otherKeys), at };
    this.#table.change(this.#table.touch(this.#recent, others), [...content.finalChanges(), join]);
  }
}
