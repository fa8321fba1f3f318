// Windows that close by time. Only the times and arrivals of a key's own readings decide what its windows contain, so
// neither a backlog nor another device changes a result. `closeSilent` only anticipates the next reading.
import { withSummary } from "../../../foundation/base/mod.ts";
import { localName } from "../../../foundation/protocol/mod.ts";
import type { StepMessage } from "../steps/step-message.ts";
import { type ClosedWindow, headOf } from "./closed-window.ts";
import { type Period, Periods } from "./periods.ts";
import { bytesOf } from "./window-content.ts";
import type { StepWindows, Window, WindowKind, WindowLimits, WindowReading, WindowTable } from "./window-table.ts";

/** The settings of a step with `seconds`. */
export interface TimeWindowOptions extends WindowLimits {
  readonly milliseconds: number;
  readonly graceMilliseconds: number;
  /** True after a step that sets `at`. */
  readonly followsDevice: boolean;
  /** Limit of the open windows of one key. */
  readonly keyBytesMax: number;
  /** See `RetryPoint.modules`. */
  readonly position: number;
  /** When the flow started, in milliseconds since 1970. */
  readonly startedAt: number;
}

/** How long a device may take to reconnect, or to continue its backlog. A shorter window waits for its own length. */
const patienceMillisecondsMax = 60_000;

/** The shard queues the closed windows of a batch in one turn. */
const closedBytesMax = 1_000_000;

/** The memory of a key's open windows and closed ranges, without the readings. */
const typicalPeriodsBytes = 700;

/** The windows of a step with `seconds`. */
export class TimeWindows implements WindowKind<Periods> {
  readonly step: StepWindows<Periods>;
  readonly #table: WindowTable;
  readonly #options: TimeWindowOptions;
  readonly #closed: ClosedWindow[] = [];
  #dueAt = -Infinity;
  /** The memory of the readings that have arrived within one window and its grace period. */
  readonly #intake = { since: 0, bytes: 0, bytesMax: 0 };

  constructor(table: WindowTable, identity: string, options: TimeWindowOptions) {
    const { milliseconds, graceMilliseconds, bytesMax, idsMax } = options;
    const idleMillisecondsMax = Math.max(options.idleMillisecondsMax, 2 * (milliseconds + graceMilliseconds));
    this.#table = table;
    this.#options = options;
    this.step = table.addStep(identity, { bytesMax, idsMax, idleMillisecondsMax }, this);
  }

  /** No window closes by itself before this time, in milliseconds since 1970. */
  get dueAt(): number {
    return this.#dueAt;
  }

  create(): Periods {
    return new Periods();
  }

  release(window: Window<Periods>): void {
    this.#closeIf(window, () => true);
  }

  bytesFor(keys: number): number {
    return keys * typicalPeriodsBytes + this.#intake.bytesMax;
  }

  /** @throws TypeError if the key's windows are too large */
  enter(reading: WindowReading, message: StepMessage): "entered" | "late" {
    const { milliseconds, graceMilliseconds, keyBytesMax } = this.#options;
    const { key, value, at } = reading;
    const time = message.source.time?.getTime() ?? at;
    const index = Math.floor(time / milliseconds);
    const known = this.step.windows.get(key);
    if (known !== undefined) {
      // A time in the future may be a glitch, and a jump may be a live reading within a backlog. Both count only
      // as far as the previous reading confirms them.
      const previous = known.content.open.at(-1)?.time ?? time;
      const isAhead = time > at + graceMilliseconds;
      const progress =
        isAhead || time - previous > 2 * milliseconds + graceMilliseconds ? Math.min(time, previous) : time;
      this.#closeIf(
        known,
        (period) => this.#endOf(period) + graceMilliseconds <= progress || this.#deadlineOf(period) <= at,
      );
      // Only a wrong time closes a period that has not begun. A retry has an old arrival, which is not the present.
      const present = Math.floor(at / milliseconds);
      if (!isAhead && at >= known.at && known.content.hasClosedAfter(present))
        this.#table.change(known, ["reopen", present]);
    }
    const isOpen = known?.content.find(index) !== undefined;
    if (!isOpen && known?.content.isClosed(index) === true) return "late";
    if ((known?.content.bytes ?? 0) + bytesOf(value) > keyBytesMax)
      throw withSummary(new TypeError(`the open windows of its key would exceed ${keyBytesMax} bytes`));
    const change = ["add", index, at, time - at, value] as const;
    this.#table.enter(this.step, reading, isOpen ? change : [...change, headOf(message)]);
    this.#dueAt = Math.min(this.#dueAt, this.#deadlineOf({ index, at, time }));
    this.#measure(reading);
    return "entered";
  }

  /** Closes the windows of silent keys. @param time all messages that arrived before it have entered */
  closeSilent(time: number): void {
    let [dueAt, closedBytes] = [Infinity, 0];
    for (const window of this.step.windows.values()) {
      if (closedBytes > closedBytesMax) return;
      const { bytes } = window;
      this.#closeIf(window, (period) => this.#deadlineOf(period) <= time);
      closedBytes += bytes - window.bytes;
      for (const period of window.content.open) dueAt = Math.min(dueAt, this.#deadlineOf(period));
    }
    this.#dueAt = dueAt;
  }

  takeClosed(): readonly ClosedWindow[] {
    return this.#closed.splice(0);
  }

  #endOf({ index }: Pick<Period, "index">): number {
    return (index + 1) * this.#options.milliseconds;
  }

  /** The broker's time at which a window closes if it gets no further reading. */
  #deadlineOf(period: Pick<Period, "index" | "at" | "time">): number {
    const { milliseconds, graceMilliseconds, startedAt } = this.#options;
    const { at, time } = period;
    const patience = Math.min(milliseconds, patienceMillisecondsMax);
    const end = at + Math.max(this.#endOf(period) - time, this.#options.followsDevice ? patience : 0);
    // The downtime of the broker is not silence of the device.
    return Math.max(end, at < startedAt ? startedAt + patience : end) + graceMilliseconds;
  }

  #closeIf(window: Window<Periods>, isOver: (period: Period) => boolean): void {
    const { open } = window.content;
    if (!open.some(isOver)) return;
    const { milliseconds, position } = this.#options;
    for (const { index, head, chunks } of open.filter(isOver).toSorted((one, other) => one.index - other.index)) {
      const payload = `{"key":${localName(window.key)},"window":[${chunks.join(",")}]}`;
      this.#closed.push({ head, payload, start: index * milliseconds, position });
      this.#table.change(window, ["close", index, index]);
    }
  }

  #measure({ at, value }: WindowReading): void {
    const intake = this.#intake;
    if (at - intake.since > this.#options.milliseconds + this.#options.graceMilliseconds) {
      intake.since = at;
      intake.bytes = 0;
    }
    intake.bytes += 2 * value.length;
    intake.bytesMax = Math.max(intake.bytesMax, intake.bytes);
  }
}
