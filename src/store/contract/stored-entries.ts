// Direct access to the entries of a store, for tests.
import { allKeys, type Database, type Entry, type KeyRange, readEntries } from "../engine/database.ts";
import { EntryList } from "../engine/entries.ts";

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
