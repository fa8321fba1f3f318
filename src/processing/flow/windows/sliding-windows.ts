// Windows with the last readings of each key. A window is never evicted, because its key would then miss results.
// Instead, a key is admitted only while there is room for its full window.
import { withSummary } from "../../../foundation/base/mod.ts";
import { batchMemory, hasDigest, idCharacters } from "./recent-ids.ts";
import { bytesOf, LastReadings } from "./window-content.ts";
import type { StepWindows, Window, WindowKind, WindowLimits, WindowReading, WindowTable } from "./window-table.ts";

/** Arrival times are rounded when they are stored. */
const toleranceMilliseconds = 2;

/** A key is JSON, so no key of a device ends like this. */
const retriesSuffix = " retries";

/** The windows of a step with `length`. */
export class SlidingWindows implements WindowKind<LastReadings> {
  readonly step: StepWindows<LastReadings>;
  /** The ids by key and interval of arrival. They are apart, so that they never take the room of a window. */
  readonly batchIds: StepWindows<LastReadings>;
  readonly #table: WindowTable;
  readonly #length: number;
  readonly #stride: number;
  readonly #offered = { readings: 0, bytes: 0 };

  constructor(
    table: WindowTable,
    identity: string,
    { length, stride, ...limits }: WindowLimits & { readonly length: number; readonly stride: number },
  ) {
    this.#table = table;
    this.#length = length;
    this.#stride = stride;
    this.step = table.addStep(identity, limits, this);
    const kind = { create: () => new LastReadings(0) };
    const { idsMax, milliseconds } = batchMemory;
    const records = { bytesMax: limits.bytesMax, idsMax, idleMillisecondsMax: 2 * milliseconds };
    this.batchIds = table.addRecords(`${identity} ids`, records, kind);
  }

  create(): LastReadings {
    return new LastReadings(this.#length);
  }

  reservedBytes({ content }: Window<LastReadings>): number {
    return this.#bytesWhenFull(content.bytes, content.snapshot().length);
  }

  bytesFor(keys: number): number {
    return (keys * this.#length * this.#offered.bytes) / this.#offered.readings;
  }

  /** The readings in a moved queue are overtaken, so they continue the moved window as retries. */
  merge(moved: Window<LastReadings>): void {
    const key = moved.key + retriesSuffix;
    if (!this.step.windows.has(key)) this.#table.adopt(this.step, { ...moved, key }, moved.content.snapshot());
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
    if (earlier !== null && isOvertaken(reading, earlier)) this.#table.delete(earlier);
    return retried;
  }

  /** True for a copy of a reading that {@link remember} has had. @param digest see `ReadingIdentity` */
  isCopy({ key, at }: WindowReading, digest: string): boolean {
    const { windows } = this.batchIds;
    const times = [at, at - batchMemory.milliseconds];
    return times.some((time) => hasDigest(windows.get(batchKeyOf(key, time))?.ids ?? "", digest));
  }

  remember({ key, at }: WindowReading, digest: string): void {
    this.#table.put(this.batchIds, { key: batchKeyOf(key, at), at, digest }, []);
  }

  /**
   * Adds a reading. Returns its window as a JSON list, or null if the window is not due.
   * @throws TypeError if the step has no room for the reading
   */
  enter(reading: WindowReading): string | null {
    const { key, value, digest } = reading;
    this.#offered.readings++;
    this.#offered.bytes += bytesOf(value);
    if (!this.#table.admits(this.step, reading, this.#bytesWith(this.step.windows.get(key)?.content, value)))
      throw withSummary(new TypeError("the step has reached max_bytes; raise it, or lower max_idle_seconds"));
    const window = this.#table.touch(this.step, reading);
    this.#table.change(window, [value], digest);
    window.count++;
    window.number = reading.number;
    const { content, count } = window;
    const values = content.snapshot();
    const isDue = values.length === this.#length && (count - this.#length) % this.#stride === 0;
    window.unwritten = isDue ? 0 : window.unwritten + 1;
    return isDue ? `[${values.join(",")}]` : null;
  }

  /** The {@link reservedBytes} of a window after a further reading. */
  #bytesWith(content: LastReadings | undefined, value: string): number {
    const [values, bytes] = [content?.snapshot() ?? [], (content?.bytes ?? 0) + bytesOf(value)];
    if (values.length < this.#length) return this.#bytesWhenFull(bytes, values.length + 1);
    return this.#bytesWhenFull(bytes - bytesOf(values[0] ?? ""), this.#length);
  }

  #bytesWhenFull(bytes: number, readings: number): number {
    return Math.ceil((bytes * this.#length) / Math.max(1, readings)) + this.step.idsMax * idCharacters;
  }
}

/** The key of a device, from the key of its window or of its window of retries. */
export function withoutRetries(key: string): string {
  return key.endsWith(retriesSuffix) ? key.slice(0, -retriesSuffix.length) : key;
}

function batchKeyOf(key: string, at: number): string {
  return `${key} ${Math.floor(at / batchMemory.milliseconds)}`;
}

/** True if the window already has a reading that arrived later. */
function isOvertaken({ at, number }: WindowReading, window: Window): boolean {
  return Math.abs(at - window.at) <= toleranceMilliseconds ? number < window.number : at < window.at;
}
