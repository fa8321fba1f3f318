import type { Database } from "./open-database.ts";

/** A range of keys. A missing bound is open. */
export interface KeyRange {
  readonly gt?: Buffer;
  readonly gte?: Buffer;
  readonly lt?: Buffer;
  readonly lte?: Buffer;
}

const keysPerPage = 1000;

/**
 * Deletes a range page by page. A single `clear` would hold a snapshot while its own deletions are compacted, which
 * can restore the deleted keys: see `JournalDatabase.openCopy`.
 */
export async function clearRange(database: Database, { gt, gte, ...upper }: KeyRange): Promise<void> {
  let lower: KeyRange = gte === undefined ? (gt === undefined ? {} : { gt }) : { gte };
  for (;;) {
    const keys = await database.keys({ ...lower, ...upper, limit: keysPerPage, fillCache: false }).all();
    const last = keys.at(-1);
    // A corrupt table can return keys out of order.
    if (last === undefined || (lower.gt !== undefined && last.compare(lower.gt) <= 0)) return;
    await database.clear({ ...lower, lte: last });
    lower = { gt: last };
  }
}
