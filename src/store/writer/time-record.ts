import { KeySpace, spaceStart } from "../events/store-keys.ts";
import type { TimeMark } from "../store-time.ts";
import { type Database, getValue } from "../engine/database.ts";
import { EntryList } from "../engine/entries.ts";
import { openValue, ValueChecksummer } from "../events/value-checksum.ts";

const key = spaceStart(KeySpace.time);

/** Offset of the boot id. */
const bootAt = 24;

/**
 * Returns the last time record, or null if the store has never run.
 * @throws AkasaError `store_damaged`
 */
export async function readTimeMark(database: Database): Promise<TimeMark | null> {
  const stored = await getValue(database, key);
  if (stored === null) return null;
  const value = openValue(key, stored);
  const boot = value.toString("utf8", bootAt);
  const uptime = boot === "" ? null : { boot, milliseconds: value.readDoubleBE(16) };
  return { stored: value.readDoubleBE(0), wall: value.readDoubleBE(8), uptime };
}

/** Writes the time record. Resolves after fsync. */
export async function writeTimeMark(database: Database, { stored, wall, uptime }: TimeMark): Promise<void> {
  const value = Buffer.alloc(bootAt + Buffer.byteLength(uptime?.boot ?? ""));
  value.writeDoubleBE(Math.max(0, stored), 0);
  value.writeDoubleBE(Math.max(0, wall), 8);
  value.writeDoubleBE(uptime?.milliseconds ?? 0, 16);
  value.write(uptime?.boot ?? "", bootAt);
  await database.write(new EntryList().put(key, new ValueChecksummer().seal(key, value)), "now");
}
