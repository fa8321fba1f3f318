// Windows that close by time. Only the times and arrivals of a key's own readings decide what its windows contain, so
// neither a backlog nor another device changes a result. `closeSilent` only anticipates the next reading.
//
// A window is final when its device has reached the next period. Silence proves less: the window gives its result,
// but is only suspended. If the device continues it, it gives another result with all its readings.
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

/** Per key. The windows within the grace period are open in addition. */
const periodsMax = { open: 8, suspended: 2 } as const;

/** The shard queues the closed windows of a batch in one turn. */
const closedBytesMax = 2_000_000;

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

  constructor(table: WindowTable, options: TimeWindowOptions) {
    const { milliseconds, graceMilliseconds, bytesMax, idsMax } = options;
    const idleMillisecondsMax = Math.max(options.idleMillisecondsMax, 2 * (milliseconds + graceMilliseconds));
    this.#table = table;
    this.#options = options;
    // Each window has its own key and bounds, so it outlasts any edit of the step.
    this.step = table.addStep("time", { bytesMax, idsMax, idleMillisecondsMax }, this);
  }

  /** No window closes by itself before this time, in milliseconds since 1970. */
  get dueAt(): number {
    return this.#dueAt;
  }

  create(): Periods {
    return new Periods();
  }

  release(window: Window<Periods>): void {
    for (const period of window.content.all) this.#close(window, period);
  }

  bytesFor(keys: number): number {
    return keys * typicalPeriodsBytes + this.#intake.bytesMax;
  }

  /** @throws TypeError if the key's windows are too large */
  enter(reading: WindowReading, message: StepMessage): "entered" | "late" {
    const { milliseconds, graceMilliseconds } = this.#options;
    const { key, value, at } = reading;
    const time = message.source.time?.getTime() ?? at;
    const start = Math.floor(time / milliseconds) * milliseconds;
    const end = start + milliseconds;
    const known = this.step.windows.get(key);
    if (known !== undefined) {
      this.#endSilent(known, at);
      // Only a wrong clock closes a period that is not over. The arrival of a retry is not the present.
      const isPlausible = !reading.isRetry && time <= at + graceMilliseconds;
      const present = Math.floor(at / milliseconds) * milliseconds;
      if (isPlausible && known.content.hasClosedAfter(present)) this.#table.change(known, ["forget", present]);
      const own = known.content.find(start);
      if (!(isPlausible && at < end) && this.#isLate(known.content, own, time)) return "late";
      this.#endPassed(known, time, at);
      this.#makeRoom(known, own, bytesOf(value));
    }
    const period = known?.content.find(start);
    const window = this.#table.enter(this.step, reading, ["add", start, at, time - start, value]);
    if (period?.end !== end || period.head === null)
      this.#table.change(window, ["open", start, milliseconds, period?.head ?? headOf(message)]);
    this.#dueAt = Math.min(this.#dueAt, this.#deadlineOf({ end, at, time }));
    this.#measure(reading);
    return "entered";
  }

  /** Closes the windows of silent keys. @param time all messages that arrived before it have entered */
  closeSilent(time: number): void {
    let [dueAt, closedBytes] = [Infinity, 0];
    for (const window of this.step.windows.values()) {
      if (closedBytes > closedBytesMax) return;
      const [{ bytes }, results] = [window, this.#closed.length];
      this.#endSilent(window, time);
      if (this.#closed.length > results) closedBytes += bytes;
      for (const period of window.content.all) if (isOpen(period)) dueAt = Math.min(dueAt, this.#deadlineOf(period));
    }
    this.#dueAt = dueAt;
  }

  takeClosed(): readonly ClosedWindow[] {
    return this.#closed.splice(0);
  }

  /** The broker's time at which a window closes if it gets no further reading. */
  #deadlineOf(period: Pick<Period, "end" | "at" | "time">): number {
    const { milliseconds, graceMilliseconds, startedAt } = this.#options;
    const { at, time } = period;
    const patience = Math.min(milliseconds, patienceMillisecondsMax);
    const end = at + Math.max(period.end - time, this.#options.followsDevice ? patience : 0);
    // The downtime of the broker is not silence of the device.
    return Math.max(end, at < startedAt ? startedAt + patience : end) + graceMilliseconds;
  }

  /** A suspended window takes the readings that follow its own readings, or an open window directly before it. */
  #isLate(content: Periods, own: Period | undefined, time: number): boolean {
    if (own === undefined) return content.isClosed(time);
    return !isOpen(own) && time < own.time && !content.all.some((other) => other.end === own.start && isOpen(other));
  }

  #endSilent(window: Window<Periods>, now: number): void {
    for (const period of window.content.all) {
      if (!isOpen(period) || this.#deadlineOf(period) > now) continue;
      if (this.#options.followsDevice) this.#suspend(window, period);
      else this.#close(window, period);
    }
  }

  /** Ends the windows that a reading directly follows. A larger jump may be a live reading before a backlog. */
  #endPassed(window: Window<Periods>, time: number, at: number): void {
    const { milliseconds, graceMilliseconds } = this.#options;
    const { all } = window.content;
    // A time in the future may be a glitch, so it counts only as far as the previous reading confirms it.
    const progress = time > at + graceMilliseconds ? Math.min(time, all.at(-1)?.time ?? time) : time;
    for (const period of all) {
      const beyond = progress - period.end - graceMilliseconds;
      if (!isOpen(period) || beyond < 0 || beyond >= milliseconds) continue;
      const followsGap =
        !window.content.isClosed(period.start - 1) &&
        all.some(({ end }) => end < period.start) &&
        all.every(({ end }) => end !== period.start);
      // A backlog may still fill the gap, and a clock that is ahead may be set back into this period.
      if (followsGap || at < period.end) this.#suspend(window, period);
      else this.#close(window, period);
    }
  }

  /** @param own the window that the reading will enter @throws TypeError if the key's windows are too large */
  #makeRoom(window: Window<Periods>, own: Period | undefined, bytes: number): void {
    const { milliseconds, graceMilliseconds, keyBytesMax } = this.#options;
    const { content } = window;
    if (own === undefined) {
      const openMax = periodsMax.open + Math.ceil(graceMilliseconds / milliseconds);
      for (const period of content.all.filter(isOpen).slice(0, -openMax)) this.#close(window, period);
    }
    if (content.bytes + bytes <= keyBytesMax) return;
    for (const period of content.all) if (period !== own && !isOpen(period)) this.#close(window, period);
    if (content.bytes + bytes > keyBytesMax)
      throw withSummary(new TypeError(`the open windows of its key would exceed ${keyBytesMax} bytes`));
  }

  #suspend(window: Window<Periods>, period: Period): void {
    this.#emit(window, period);
    this.#table.change(window, ["suspend", period.start]);
    const suspended = window.content.all.filter((other) => !isOpen(other));
    for (const oldest of suspended.slice(0, -periodsMax.suspended)) this.#close(window, oldest);
  }

  #close(window: Window<Periods>, period: Period): void {
    this.#emit(window, period);
    this.#table.change(window, ["close", period.start, period.end - period.start]);
  }

  #emit({ key }: Window<Periods>, { start, head, chunks }: Period): void {
    if (head === null) return;
    const payload = `{"key":${localName(key)},"window":[${chunks.join(",")}]}`;
    this.#closed.push({ head, payload, start, position: this.#options.position });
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

function isOpen({ head }: Period): boolean {
  return head !== null;
}
