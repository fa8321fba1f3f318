// Windows that close by time. Only the times and arrivals of a key's own readings decide what its windows contain, so
// neither a backlog nor another device changes a result. `closeSilent` only anticipates the next reading.
//
//   open    takes readings, until its device has reached the next period or is silent
//   closed  has given a result, and keeps its readings for the horizon. A further reading opens it again
//   final   has given up its readings. A further reading is late, because its result would replace a better one
//
// The horizon runs on the broker's clock, so a wrong time or the age of a backlog cannot shorten it.
//
// A sink that appends would count the readings of a corrected window twice. Unless such a flow sets its horizon, a
// further result has only the readings that no earlier result had.
import { withSummary } from "../../../foundation/base/mod.ts";
import { localName } from "../../../foundation/protocol/mod.ts";
import type { StepMessage } from "../steps/step-message.ts";
import { type ClosedWindow, headOf, idOfHead, senderOf, withSender } from "./closed-window.ts";
import { EarlierZones } from "./earlier-zones.ts";
import { ForgottenKeys } from "./forgotten-keys.ts";
import { mergedPeriods, readingsOf } from "./merged-periods.ts";
import type { PeriodBounds } from "./period-bounds.ts";
import {
  type ClosingCause,
  finalRanges,
  type Period,
  type PeriodChange,
  Periods,
  rewriting,
  unwrittenOf,
} from "./periods.ts";
import { idCharacters } from "./recent-ids.ts";
import type { RunningTotals } from "./running-totals.ts";
import { bytesOf } from "./window-content.ts";
import { timeStepName } from "./window-log.ts";
import type {
  ReleaseCause,
  StepWindows,
  Window,
  WindowKind,
  WindowLimits,
  WindowReading,
  WindowTable,
} from "./window-table.ts";

/** The settings of a step with `seconds`. */
export interface TimeWindowOptions extends WindowLimits {
  readonly bounds: PeriodBounds;
  readonly graceMilliseconds: number;
  /** How long a closed window takes corrections. */
  readonly horizonMilliseconds: number;
  /** Returns true if a result has only the readings that no earlier result had. */
  readonly appends: () => boolean;
  readonly totals: RunningTotals;
  /** True after a step that sets `at`. */
  readonly followsDevice: boolean;
  /** Limit of the readings of one window, in JSON. */
  readonly charactersMax: number;
  /** See `RetryPoint.modules`. */
  readonly position: number;
  /** When the flow started, in milliseconds since 1970. */
  readonly startedAt: number;
}

/** What a second delivery of a reading has in common with the first. */
export interface ReadingIdentity {
  readonly digest: string;
  /** `timed`: a copy has the same device time. `result`: a correction replaces this result of an earlier window. */
  readonly kind: "timed" | "result";
}

/** How long a device may take to reconnect, or to continue its backlog. A shorter window waits for its own length. */
const patienceMillisecondsMax = 60_000;

/** Even without a grace period, a burst of corrections gives one result. */
const correctionMillisecondsMin = 1000;

/** Per key. The windows within the grace period are open in addition. The windows at outages outlast the horizon. */
const periodsMax = { open: 8, atOutages: 3 } as const;

/** Fewer readings take no more memory than their totals. */
const foldedCharactersMin = 64;

/** A key with more windows, such as a key whose clock is ahead, ends their horizon only when a window opens. */
const searchedPeriodsMax = 32;

/** Bounds the open windows of one key, and separately its closed windows. A record of the log holds a whole key. */
const keyBytesMax = 4_000_000;

/** The shard queues the closed windows of a batch in one turn. */
const closedBytesMax = 2_000_000;

/** The memory of a key's open windows and final ranges, without the readings. */
const typicalPeriodsBytes = 700;

/** The windows of a step with `seconds`. */
export class TimeWindows implements WindowKind<Periods> {
  readonly step: StepWindows<Periods>;
  readonly forgotten: ForgottenKeys;
  readonly zones: EarlierZones;
  /** For so long after its start, a period may get results from devices whose clocks are right. */
  readonly busyMilliseconds: number;
  readonly #table: WindowTable;
  readonly #options: TimeWindowOptions;
  readonly #closed: ClosedWindow[] = [];
  /** The windows whose readings cannot be folded. */
  readonly #unfoldable = new WeakSet<Period>();
  #dueAt = -Infinity;
  #lateInMoves = 0;
  /** The memory of the readings that have arrived within one window and its grace period. */
  readonly #intake = { since: 0, bytes: 0, bytesMax: 0 };

  constructor(table: WindowTable, options: TimeWindowOptions) {
    const { bounds, graceMilliseconds, horizonMilliseconds, bytesMax, idsMax } = options;
    this.busyMilliseconds = 2 * (bounds.milliseconds + graceMilliseconds) + horizonMilliseconds;
    const idleMillisecondsMax = Math.max(options.idleMillisecondsMax, this.busyMilliseconds);
    this.#table = table;
    this.#options = options;
    // Each window has its own key and bounds, so it outlasts any edit of the step.
    this.step = table.addStep(timeStepName, { bytesMax, idsMax, idleMillisecondsMax }, this);
    this.forgotten = new ForgottenKeys(table, bytesMax, bounds, this.busyMilliseconds);
    this.zones = new EarlierZones(table, bounds);
  }

  /** No window closes by itself before this time, in milliseconds since 1970. */
  get dueAt(): number {
    return this.#dueAt;
  }

  create(): Periods {
    return new Periods();
  }

  release(window: Window<Periods>, cause: ReleaseCause): void {
    for (const period of window.content.all) {
      const { start, end, isOpen, time, ids } = period;
      if (isOpen) this.#emit(window, period);
      // A further row can have the rest of an evicted period, unless it would replace this row. Copies are only
      // excluded if their times are final.
      const mayContinue = isOpen && cause === "evicted" && this.#options.appends();
      this.#finalize(window, { start, end: !mayContinue ? end : ids.length === 0 ? start : Math.min(end, time + 1) });
    }
    this.forgotten.add(window);
  }

  /** Returns the windows of a key, or only its final periods if the step has released the key. */
  recordOf(key: string): Window<Periods> | undefined {
    return this.step.windows.get(key) ?? this.forgotten.recordOf(key);
  }

  periodAround(time: number): readonly [start: number, end: number] {
    return this.#options.bounds.around(time);
  }

  /** Returns the record of a key, if that key has had a window in the period of a time. */
  withPeriod(key: string, time: number): Window<Periods> | undefined {
    const window = this.recordOf(key);
    return window?.content.overlaps(this.periodAround(time)) === true ? window : undefined;
  }

  fold(window: Window<Periods>): void {
    const { totals, appends } = this.#options;
    if (!totals.isPossible || appends()) return;
    for (const period of window.content.all) {
      if (period.characters < Math.max(foldedCharactersMin, period.totals?.length ?? 0)) continue;
      if (this.#unfoldable.has(period)) continue;
      // The latest reading stays, for the check of the next reading.
      const readings = readingsOf(period);
      if (readings.length < 2) continue;
      const folded = totals.fold(period.totals, readings.slice(0, -1).join(","));
      if (folded === null) this.#unfoldable.add(period);
      else this.#table.change(window, rewriting({ ...period, totals: folded, chunks: readings.slice(-1), written: 0 }));
    }
  }

  shed(window: Window<Periods>, spareBytesMax: number): void {
    const { content } = window;
    if (content.spareBytes <= spareBytesMax) return;
    const atOutages = this.#atOutages(content);
    for (const period of [...content.all.filter((one) => !one.isOpen && !atOutages.includes(one)), ...atOutages])
      if (content.spareBytes > spareBytesMax) this.#finalize(window, period);
    if (content.spareBytes > spareBytesMax) this.#table.change(window, [["join", finalRanges.min]]);
  }

  merge(moved: Window<Periods>, own: Window<Periods>): void {
    const appends = this.#options.appends();
    const { changes, late } = mergedPeriods(moved.content, own.content, { appends });
    for (const period of late) {
      this.#emit(own, period, appends ? "window" : "late");
      if (!appends) this.#lateInMoves += readingsOf(period).length;
    }
    this.#table.delete(own);
    this.#table.adopt(this.step, { ...own, at: Math.max(moved.at, own.at), ids: moved.ids + own.ids }, changes);
  }

  bytesFor(keys: number): number {
    return keys * typicalPeriodsBytes + this.#intake.bytesMax;
  }

  /** @param identity null if copies are not detected @throws TypeError if the reading has no room */
  enter(reading: WindowReading, message: StepMessage, identity: ReadingIdentity | null): "entered" | "copy" | "late" {
    const { key, value, at } = reading;
    const time = timeOf(message);
    this.#reunite(key);
    const known = this.step.windows.get(key);
    if (known !== undefined) {
      if (identity !== null && isCopy(known.content, identity, time)) return "copy";
      this.#endSilent(known, at);
      const isShort = known.content.all.length <= searchedPeriodsMax;
      if (isShort || known.content.find(time)?.isOpen !== true) this.#endHorizon(known, at);
      this.#endPassed(known, time, at);
      this.#shorten(known, time);
      if (!this.#fits(known, known.content.find(time), value) || known.content.spareBytes > keyBytesMax)
        this.fold(known);
      this.shed(known, keyBytesMax);
    }
    const hasRoomAhead = this.forgotten.hasRoomAhead(at);
    const content = known?.content ?? this.forgotten.find(key);
    const own = content?.find(time);
    if (own === undefined && content?.isFinal(time) === true) return "late";
    if (!hasRoomAhead && this.#isFirstAhead(content, time, at))
      throw withSummary(new TypeError("its time is in the future, and too many keys have such times; raise max_bytes"));
    if (known !== undefined && !this.#makeRoom(known, own, value))
      throw withSummary(new TypeError("its window is full; keep less of each reading with the window's value"));
    const [start, end] = own === undefined ? this.#newPeriod(content, time) : [own.start, own.end];
    const changes: PeriodChange[] = known === undefined ? [...(content?.finalChanges() ?? [])] : [];
    const replaced =
      own !== undefined && identity?.kind === "result" && !this.#options.appends()
        ? replacing(own, identity.digest, reading)
        : null;
    changes.push(...(replaced ?? []));
    if (own?.isOpen !== true) changes.push(["open", start, end - start, headOf(message)]);
    const added = ["add", start, at, time - start, value] as const;
    if (replaced === null) changes.push(identity === null ? added : [...added, identity.digest]);
    if (known === undefined) this.forgotten.remove(key);
    this.#table.enter(this.step, reading, changes).number = reading.number;
    const latest = { end, at, time: Math.max(time, own?.time ?? time), cause: own?.cause ?? null };
    this.#dueAt = Math.min(this.#dueAt, this.#deadlineOf(latest));
    this.#measure(reading);
    return "entered";
  }

  /** Closes the windows of silent keys. @param time all messages that arrived before it have entered */
  closeSilent(time: number): void {
    let [dueAt, closedBytes] = [Infinity, 0];
    for (const window of this.step.windows.values()) {
      if (closedBytes > closedBytesMax) return;
      const results = this.#closed.length;
      this.#endSilent(window, time);
      for (const { head, payload } of this.#closed.slice(results)) closedBytes += bytesOf(head) + bytesOf(payload);
      for (const period of window.content.open) dueAt = Math.min(dueAt, this.#deadlineOf(period));
    }
    this.#dueAt = dueAt;
  }

  takeClosed(): readonly ClosedWindow[] {
    return this.#closed.splice(0);
  }

  /** Returns, once, the number of readings that a move has made dead letters of. */
  takeLate(): number {
    const late = this.#lateInMoves;
    this.#lateInMoves = 0;
    return late;
  }

  /** A move may bring the final periods of a key that has windows here, or the reverse. */
  #reunite(key: string): void {
    const released = this.forgotten.reunite(key);
    const own = released && this.step.windows.get(key);
    if (released === undefined || own === undefined) return;
    this.merge(released, own);
    this.forgotten.remove(key);
  }

  /** True if a time gives a key its first future period. A good clock may reach into the next period. */
  #isFirstAhead(content: Periods | undefined, time: number, at: number): boolean {
    const [, end] = this.periodAround(at);
    return (content?.end ?? end) <= end && time >= this.periodAround(end)[1];
  }

  /** The bounds of a new window, which overlaps no window from before an edit. */
  #newPeriod(content: Periods | undefined, time: number): readonly [start: number, end: number] {
    const around = this.periodAround(time);
    const fitted = content?.fit(around, time) ?? around;
    return fitted[0] === around[0] ? fitted : (content?.fit(this.zones.extended(fitted), time) ?? fitted);
  }

  /** The broker's time at which a window closes if it gets no further reading. */
  #deadlineOf({ end, at, time, cause }: Pick<Period, "end" | "at" | "time" | "cause">): number {
    const { bounds, graceMilliseconds, followsDevice, startedAt } = this.#options;
    const patience = Math.min(bounds.milliseconds, patienceMillisecondsMax);
    const left = cause === null ? end - time : Math.max(Math.min(end - time, end - at), correctionMillisecondsMin);
    const due = at + Math.max(left, followsDevice && cause !== "progress" ? patience : 0);
    // The downtime of the broker is not silence of the device.
    return Math.max(due, at < startedAt ? startedAt + patience : due) + graceMilliseconds;
  }

  #endSilent(window: Window<Periods>, now: number): void {
    for (const period of window.content.open) {
      const deadline = this.#deadlineOf(period);
      if (deadline > now) continue;
      const isOutage = this.#options.followsDevice && period.cause !== "progress";
      this.#close(window, period, deadline, isOutage ? "outage" : "progress");
    }
  }

  /** The horizon of a period in the future begins at its end, because its real readings are still to come. */
  #endHorizon(window: Window<Periods>, now: number): void {
    const { horizonMilliseconds } = this.#options;
    const { content } = window;
    const kept = horizonMilliseconds > 0 ? this.#atOutages(content) : [];
    for (const period of content.all) {
      // The windows are in the order of their latest readings, so the following windows are within the horizon too.
      if (horizonMilliseconds > 0 && period.at <= now && now < period.at + horizonMilliseconds) return;
      if (period.isOpen || kept.includes(period)) continue;
      const end = Math.max(period.closedAt, period.at, period.end) + horizonMilliseconds;
      if (now >= end || horizonMilliseconds === 0) this.#finalize(window, period);
    }
  }

  #atOutages(content: Periods): readonly Period[] {
    return content.lastAtOutages(periodsMax.atOutages);
  }

  /**
   * Closes the windows that a reading directly follows. A larger jump may be a live reading before a backlog, and a
   * correction waits for the rest of its burst. Both only save results that a later result would replace.
   */
  #endPassed(window: Window<Periods>, time: number, at: number): void {
    const { bounds, graceMilliseconds } = this.#options;
    const { content } = window;
    // A time in the future may be a glitch, so it counts only as far as the previous reading confirms it.
    const progress = time > at + graceMilliseconds ? Math.min(time, content.all.at(-1)?.time ?? time) : time;
    for (const period of content.open) {
      const { cause, end } = period;
      const beyond = progress - end - graceMilliseconds;
      if (cause === "progress" || beyond < 0 || beyond >= bounds.milliseconds) continue;
      this.#close(window, period, at, this.#mayEndOutage(content, period) ? "outage" : "progress");
    }
  }

  /** True if a backlog may still reach a window that its device has passed. */
  #mayEndOutage(content: Periods, { start, cause }: Period): boolean {
    const followsGap = content.find(start - 1) === undefined && !content.isFinal(start - 1);
    return this.#options.followsDevice && followsGap && cause === null;
  }

  /** After an edit to shorter periods, an open window ends with the period of its latest reading. */
  #shorten(window: Window<Periods>, time: number): void {
    const period = window.content.find(time);
    if (period?.isOpen !== true || time <= period.time) return;
    const [, end] = this.#options.bounds.around(period.time);
    if (end >= period.end || this.zones.boundsOf(period.start) !== this.#options.bounds) return;
    this.#table.change(window, [["open", period.start, end - period.start, period.head]]);
  }

  /** Returns false if the reading does not fit. @param own the window that the reading will enter */
  #makeRoom(window: Window<Periods>, own: Period | undefined, value: string): boolean {
    const { bounds, graceMilliseconds } = this.#options;
    const { content } = window;
    if (own?.isOpen !== true) {
      const openMax = periodsMax.open + Math.ceil(graceMilliseconds / bounds.milliseconds);
      for (const period of content.open.slice(0, -openMax)) this.#close(window, period, window.at, "progress");
    }
    return this.#fits(window, own, value);
  }

  #fits({ content }: Window<Periods>, own: Period | undefined, value: string): boolean {
    const { charactersMax, bytesMax } = this.#options;
    const openBytes = content.bytes - content.spareBytes + (own?.isOpen === false ? own.bytes : 0);
    const isKeyFull = openBytes + bytesOf(value) > Math.min(keyBytesMax, bytesMax / 4);
    return !isKeyFull && (own?.characters ?? 0) + value.length <= charactersMax;
  }

  #close(window: Window<Periods>, period: Period, at: number, cause: ClosingCause): void {
    this.#emit(window, period);
    if (this.#options.horizonMilliseconds === 0) return this.#finalize(window, period);
    // The arrival of a retry is not the present.
    const suspended = ["suspend", period.start, Math.max(at, window.at), cause] as const;
    const { head, firstId, characters } = period;
    const sender =
      head === null || period.sender !== null || this.#options.appends() ? null : senderOf(head, window.key);
    if (head === null || sender === null) this.#table.change(window, [suspended]);
    else this.#table.change(window, [[...suspended, firstId ?? idOfHead(head), characters, sender]]);
  }

  #finalize(window: Window<Periods>, { start, end }: Pick<Period, "start" | "end">): void {
    this.#table.change(window, [["close", start, end - start]]);
  }

  /** @param field `late` makes a dead letter of the result */
  #emit({ key }: Window<Periods>, period: Period, field: "window" | "late" = "window"): void {
    const [{ position }, bounds] = [this.#options, this.zones.boundsOf(period.start)];
    const { head, totals } = period;
    // A folded window has no record of which readings are new.
    const isPartial = this.#options.appends() && totals === null;
    const readings = isPartial ? unwrittenOf(period) : period.chunks.join(",");
    if (head === null || readings === "") return;
    // The rows of one period are combined by their `at`, even if an eviction has divided the period.
    const [start, firstId] = isPartial ? [bounds.around(period.start)[0], null] : [period.start, period.firstId];
    const payload = `{"key":${localName(key)},"${field}":[${readings}]${totals === null ? "" : `,"totals":${totals}`}}`;
    this.#closed.push({
      head: withSender(head, period.sender),
      payload,
      start,
      offset: bounds.offsetAt(start),
      firstId,
      position,
    });
  }

  #measure({ at, value }: WindowReading): void {
    const intake = this.#intake;
    if (at - intake.since > this.#options.bounds.milliseconds + this.#options.graceMilliseconds) {
      intake.since = at;
      intake.bytes = 0;
    }
    intake.bytes += 2 * value.length;
    intake.bytesMax = Math.max(intake.bytesMax, intake.bytes);
  }
}

/** The time that decides the period of a reading, in milliseconds since 1970. */
export function timeOf({ source, receivedAt }: StepMessage): number {
  return source.time?.getTime() ?? Math.floor(receivedAt);
}

function isCopy(content: Periods, { digest, kind }: ReadingIdentity, time: number): boolean {
  const own = kind === "timed" ? content.find(time) : undefined;
  return own !== undefined && time <= own.time && Periods.has(own, digest);
}

/** The changes that replace the reading with this digest; null if the window has no such reading. */
function replacing(period: Period, digest: string, { value, at }: WindowReading): readonly PeriodChange[] | null {
  if (!Periods.has(period, digest)) return null;
  const ids = period.ids.join("");
  // The first readings have no digests if version 0.7.0 has stored them.
  const fromEnd = Math.round((ids.length - ids.indexOf(digest)) / idCharacters);
  const chunks = readingsOf(period).with(-fromEnd, value);
  return rewriting({ ...period, chunks, written: 0, at: Math.max(period.at, at) });
}
