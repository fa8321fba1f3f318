import { type ClockSteps, initialSteps } from "../clock-steps.ts";
import { KeySpace, spaceStart, TimeKey } from "../events/store-keys.ts";
import type { TimeGap, TimeMark } from "../store-time.ts";
import { idKey, jsonValue, readJson } from "../streams/stream-values.ts";
import type { Database } from "../engine/database.ts";
import { EntryList } from "../engine/entries.ts";
import { openValue } from "../events/value-checksum.ts";

const key = spaceStart(KeySpace.time);

/** Offset of the boot id. */
const bootAt = 24;

/**
 * Returns the last time record, or null if the store has never run.
 * @throws AkasaError `store_damaged`
 */
export async function readTimeMark(database: Database): Promise<TimeMark | null> {
  const headKey = idKey(KeySpace.destination, 0);
  const keys = [key, TimeKey.clockSteps, headKey, TimeKey.gaps, TimeKey.bound];
  const [record = null, history = null, head = null, gapList = null, lastBound = null] = await database.getMany(keys);
  if (record === null) return null;
  const value = openValue(key, record);
  const boot = value.toString("utf8", bootAt);
  const uptime = boot === "" ? null : { boot, milliseconds: value.readDoubleBE(16) };
  const [stored, wall] = [value.readDoubleBE(0), value.readDoubleBE(8)];
  const steps = history === null ? initialSteps(stored - wall) : (readJson(TimeKey.clockSteps, history) as ClockSteps);
  const { latest = 0 } = head === null ? {} : (readJson(headKey, head) as { readonly latest?: number });
  const gaps = gapList === null ? [] : (readJson(TimeKey.gaps, gapList) as readonly TimeGap[]);
  const { bound = 0 } = lastBound === null ? {} : (readJson(TimeKey.bound, lastBound) as Pick<TimeMark, "bound">);
  return { stored, wall, uptime, steps, latest, gaps, bound };
}

/** Writes the time record, which replaces the bound of the commits so far. Resolves after fsync. */
export async function writeTimeMark(database: Database, mark: TimeMark): Promise<void> {
  const { stored, wall, uptime, steps, gaps } = mark;
  const value = Buffer.alloc(bootAt + Buffer.byteLength(uptime?.boot ?? ""));
  value.writeDoubleBE(Math.max(0, stored), 0);
  value.writeDoubleBE(Math.max(0, wall), 8);
  value.writeDoubleBE(uptime?.milliseconds ?? 0, 16);
  value.write(uptime?.boot ?? "", bootAt);
  const batch = new EntryList().putWithChecksum(key, value);
  batch.putWithChecksum(TimeKey.clockSteps, jsonValue(steps));
  if (gaps.length > 0) batch.putWithChecksum(TimeKey.gaps, jsonValue(gaps));
  await database.write(batch.delete(TimeKey.bound), "now");
}

/** Adds `TimeMark.bound` to the batch of a commit. */
export function putTimeBound(batch: EntryList, bound: number): void {
  batch.putWithChecksum(TimeKey.bound, jsonValue({ bound }));
}
