// A retry of a time window's result must not replace the row of its correction. Each record has the id of the latest
// result of one window.
import { parseId, type RetryPoint, type WindowResult } from "../retry-envelope.ts";
import { originOf } from "../steps/derived-ids.ts";
import { LastReadings } from "./window-content.ts";
import { rejectedResultsName } from "./window-log.ts";
import type { StepWindows, Window, WindowKind, WindowTable } from "./window-table.ts";

/** The record with the highest message number in the first id of a window whose correction has been forgotten. */
const forgottenKey = "*";

/** `unknown`: a correction may have followed the result, but its record has been evicted. */
export type ResultState = "current" | "outdated" | "unknown";

/** The latest results of the time windows that were corrected, or whose result was rejected. */
export class LatestResults implements WindowKind<LastReadings> {
  readonly #table: WindowTable;
  readonly #position: number;
  readonly #corrected: StepWindows<LastReadings>;
  /** These records are apart, so that the corrections of other windows never evict what a dead letter needs. */
  readonly #rejected: StepWindows<LastReadings>;
  /** The corrections in the current batch. They are stored when it is known which results were rejected. */
  readonly #pending = new Map<string, string>();

  /** @param position see `RetryPoint.modules` */
  constructor(table: WindowTable, bytesMax: number, position: number) {
    this.#table = table;
    this.#position = position;
    this.#corrected = table.addRecords("results", { bytesMax }, this);
    this.#rejected = table.addRecords(rejectedResultsName, { bytesMax }, this);
  }

  create(): LastReadings {
    return new LastReadings(1);
  }

  release({ key, content }: Window<LastReadings>): void {
    const [firstId = ""] = key.split(" ");
    const { number } = originOf(parseId(firstId));
    if (content.latest === firstId || number <= this.#forgottenUpTo) return;
    this.#table.change(this.#table.touch(this.#corrected, { key: forgottenKey, at: 0 }), [`${number}`]);
  }

  mustStay({ key }: Window<LastReadings>): boolean {
    return key === forgottenKey;
  }

  /** Call for each message, in the order of the queue. */
  admit(retry: RetryPoint | undefined): ResultState {
    if (retry === undefined || (retry.result === undefined && retry.modules < this.#position)) return "current";
    // The dead letters of version 0.7.0 have no `result`.
    const result = retry.result ?? { firstId: retry.id, id: retry.id, position: retry.modules };
    const { firstId, id } = result;
    if (retry.isFirstAttempt === true) {
      if (firstId !== id) this.#pending.set(keyOf(result), `${id}`);
      return "current";
    }
    const key = keyOf(result);
    const latest = this.#pending.get(key) ?? this.#stepOf(key).windows.get(key)?.content.latest;
    if (latest !== undefined) return latest === `${id}` ? "current" : "outdated";
    return originOf(firstId).number <= this.#forgottenUpTo ? "unknown" : "current";
  }

  /** @param rejected the retry points of the messages that were not written @param at milliseconds since 1970 */
  endBatch(rejected: readonly (RetryPoint | undefined)[], at: number): void {
    for (const retry of rejected) {
      if (retry?.isFirstAttempt !== true || retry.result === undefined) continue;
      const key = keyOf(retry.result);
      const earlier = this.#corrected.windows.get(key);
      if (earlier !== undefined) this.#table.delete(earlier);
      this.#table.put(this.#rejected, { key, at }, [`${retry.result.id}`]);
    }
    for (const [key, id] of this.#pending) this.#table.put(this.#stepOf(key), { key, at }, [id]);
    this.#pending.clear();
  }

  get #forgottenUpTo(): number {
    return Number(this.#corrected.windows.get(forgottenKey)?.content.latest ?? -1);
  }

  #stepOf(key: string): StepWindows<LastReadings> {
    return this.#rejected.windows.has(key) ? this.#rejected : this.#corrected;
  }
}

function keyOf({ firstId, position }: WindowResult): string {
  return `${firstId} ${position}`;
}
