// Windows with the last readings of each key.
import { localName } from "../../../foundation/protocol/mod.ts";
import { bareHeadOf } from "./closed-window.ts";
import { batchMemory, hasDigest } from "./recent-ids.ts";
import { bytesOf, LastReadings } from "./window-content.ts";
import type {
  ReleaseCause,
  StepWindows,
  Window,
  WindowKind,
  WindowLimits,
  WindowReading,
  WindowTable,
} from "./window-table.ts";

/** Arrival times are rounded when they are stored. */
const toleranceMilliseconds = 2;

/** A key is JSON, so no key of a device ends like this. */
const retriesSuffix = " retries";

const reasons = {
  evicted: "window: evicted before these readings had a result; raise max_bytes",
  idle: "window: its key was idle before these readings had a result; set max_idle_seconds to discard such readings",
  retries: "window: these retried or moved readings did not fill a window",
} as const;

/** Options of {@link SlidingWindows}. */
export interface SlidingOptions extends WindowLimits {
  readonly length: number;
  readonly stride: number;
  /** True if the flow sets `max_idle_seconds`, and so asks to discard the readings before a longer gap. */
  readonly discardsIdle?: boolean;
}

/** The windows of a step with `length`. */
export class SlidingWindows implements WindowKind<LastReadings> {
  readonly step: StepWindows<LastReadings>;
  /** The ids by key and interval of arrival. They are apart, so that they never cause the eviction of a window. */
  readonly batchIds: StepWindows<LastReadings>;
  readonly #table: WindowTable;
  readonly #length: number;
  readonly #stride: number;
  readonly #discardsIdle: boolean;
  readonly #entered = { readings: 0, bytes: 0 };

  constructor(
    table: WindowTable,
    identity: string,
    { length, stride, discardsIdle = false, ...limits }: SlidingOptions,
  ) {
    this.#table = table;
    this.#length = length;
    this.#stride = stride;
    this.#discardsIdle = discardsIdle;
    this.step = table.addStep(identity, limits, this);
    const kind = { create: () => new LastReadings(0) };
    const { idsMax, milliseconds } = batchMemory;
    const records = { bytesMax: limits.bytesMax, idsMax, idleMillisecondsMax: 2 * milliseconds };
    this.batchIds = table.addRecords(`${identity} ids`, records, kind);
  }

  create(): LastReadings {
    return new LastReadings(this.#length);
  }

  release(window: Window<LastReadings>, cause: ReleaseCause): void {
    if (cause === "evicted") this.#abandon(window, reasons.evicted);
    else if (window.key.endsWith(retriesSuffix)) this.#abandon(window, reasons.retries);
    else if (!this.#discardsIdle) this.#abandon(window, reasons.idle);
  }

  unwrittenAfter(count: number): number {
    return count < this.#length ? count : (count - this.#length) % this.#stride;
  }

  bytesFor(keys: number): number {
    return (keys * this.#length * this.#entered.bytes) / this.#entered.readings;
  }

  /** The readings in a moved queue are overtaken, so they continue the moved window as retries. */
  merge(moved: Window<LastReadings>): void {
    const key = moved.key + retriesSuffix;
    if (this.step.windows.has(key)) this.#abandon(moved, reasons.retries);
    else this.#table.adopt(this.step, { ...moved, key }, moved.content.snapshot());
  }

  /**
   * Returns the reading with the key of the window that it continues. The retries that newer readings have overtaken
   * have a window of their own, so each window stays in order of arrival.
   */
  place(reading: WindowReading): WindowReading {
    const live = this.step.windows.get(reading.key);
    if (reading.isRetry !== true || live === undefined || !isOvertaken(reading, live)) return reading;
    const retried = { ...reading, key: reading.key + retriesSuffix };
    const earlier = this.#table.find(this.step, retried);
    if (earlier !== null && isOvertaken(reading, earlier)) {
      this.#abandon(earlier, reasons.retries);
      this.#table.delete(earlier);
    }
    return retried;
  }

  /** Returns false for a copy of an earlier reading. @param digest see `ReadingIdentity` */
  remember({ key, at }: WindowReading, digest: string): boolean {
    const interval = Math.floor(at / batchMemory.milliseconds);
    const [earlier, current] = [`${key} ${interval - 1}`, `${key} ${interval}`];
    const { windows } = this.batchIds;
    if (hasDigest(windows.get(current)?.ids ?? "", digest) || hasDigest(windows.get(earlier)?.ids ?? "", digest))
      return false;
    this.#table.put(this.batchIds, { key: current, at, digest }, []);
    return true;
  }

  /** Adds a reading. Returns its window as a JSON list, or null if the window is not due. */
  enter(reading: WindowReading): string | null {
    this.#entered.readings++;
    this.#entered.bytes += bytesOf(reading.value);
    const window = this.#table.enter(this.step, reading, [reading.value]);
    window.number = reading.number;
    const { content, count } = window;
    const values = content.snapshot();
    const isDue = values.length === this.#length && (count - this.#length) % this.#stride === 0;
    window.unwritten = isDue ? 0 : window.unwritten + 1;
    return isDue ? `[${values.join(",")}]` : null;
  }

  /** Makes a dead letter of the readings that no result has had. */
  #abandon({ key, at, number, unwritten, content }: Window<LastReadings>, reason: string): void {
    if (unwritten === 0) return;
    const readings = content.snapshot().slice(-unwritten).join(",");
    const payload = `{"key":${localName(withoutRetries(key))},"window":[${readings}]}`;
    this.#table.abandon({ head: bareHeadOf(number, key), payload, at, reason });
  }
}

/** The key of a device, from the key of its window or of its window of retries. */
export function withoutRetries(key: string): string {
  return key.endsWith(retriesSuffix) ? key.slice(0, -retriesSuffix.length) : key;
}

/** True if the window already has a reading that arrived later. */
function isOvertaken({ at, number }: WindowReading, window: Window): boolean {
  return Math.abs(at - window.at) <= toleranceMilliseconds ? number < window.number : at < window.at;
}
