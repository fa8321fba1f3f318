import { type Database, entriesOf, type KeyRange, pagesOf } from "./database.ts";
import { EntryList } from "./entries.ts";

/** Deletes the keys of a range, in ascending order and in several unsynced batches. */
export async function deleteRange(database: Database, range: KeyRange): Promise<void> {
  const batch = new EntryList();
  for await (const page of pagesOf(database, { ...range, keysOnly: true })) {
    batch.clear();
    for (const [key] of entriesOf(page)) batch.delete(key);
    await database.write(batch, "later");
  }
}
