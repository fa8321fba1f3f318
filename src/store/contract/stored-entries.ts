// Direct access to the entries of a store, for tests.
import { allKeys, type Database, type Entry, type KeyRange, readEntries } from "../engine/database.ts";
import { EntryList, keyAt } from "../engine/entries.ts";
import { KeySpace } from "../events/store-keys.ts";

export type { Entry } from "../engine/database.ts";
export { KeySpace, queuedKey, spaceRange } from "../events/store-keys.ts";
export { sealValue } from "../events/value-checksum.ts";
export { offsetKey } from "../streams/stream-values.ts";
export { readTimeMark } from "../writer/time-record.ts";

/** Returns true for the batch of the time record, which is not a commit. */
export function isTimeRecord(batch: EntryList): boolean {
  return batch.count > 0 && keyAt(batch.bytes, 0)[0] === KeySpace.time;
}

/** Returns the entries of a range, by default all. */
export function entriesIn(database: Database, range: KeyRange = allKeys): Promise<Entry[]> {
  return readEntries(database, range);
}

/** Returns the keys of a range, by default all. */
export async function keysIn(database: Database, range: KeyRange = allKeys): Promise<Buffer[]> {
  return (await readEntries(database, { ...range, keysOnly: true })).map(([key]) => key);
}

/** Stores a value as it is, or deletes the key if the value is null. */
export function setValue(database: Database, key: Buffer, value: Buffer | null): Promise<void> {
  return database.write(value === null ? new EntryList().delete(key) : new EntryList().put(key, value), "now");
}
