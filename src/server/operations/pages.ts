import type { Operation, Shards } from "./operation.ts";

/** Pagination arguments. */
export interface PageArgs {
  /** The {@link Page.next} cursor of the previous page. Null or absent for the first page. */
  readonly after?: string | null;
  /** The maximum number of items, from 1 to {@link pageItemsMax}. Default 100. */
  readonly limit?: number;
}

/** A page of a list. */
export interface Page<Item> {
  readonly items: readonly Item[];
  /** The cursor of the next page, or null on the last page. A short page is not necessarily the last. */
  readonly next: string | null;
  /** True if a shard did not respond, so its items are missing. */
  readonly incomplete: boolean;
}

/** One shard's part of a page. */
export interface PagePart<Item> {
  readonly items: readonly Item[];
  /** The key to continue after, or null if the shard has no more items. */
  readonly next: string | null;
}

/** The maximum page size. */
export const pageItemsMax = 1000;

/** Items that a shard builds per step. A step blocks the shard's clients. */
const batchSize = 50;

/** Maximum steps per page. A search with few matches then returns a short page. */
const stepsMax = 64;

/** The result from a stopped broker. It is marked incomplete, so that callers do not mistake it for the last page. */
export const noItems: Page<never> = Object.freeze({ items: [], next: null, incomplete: true });

/** An operation that returns a paginated list. */
export type Listing<Args extends PageArgs, Item> = Operation<Args, PagePart<Item>, Page<Item>>;

/**
 * Paginates a list across shards, one shard after another. The cursor holds a shard index and a key, so no state is
 * kept between pages.
 */
export function inPages<Args extends PageArgs, Item>(run: Listing<Args, Item>["run"]): Listing<Args, Item> {
  return { run, otherwise: noItems, spread: onePage };
}

async function onePage<Args extends PageArgs, Item>(
  shards: Shards<Args, PagePart<Item>>,
  args: Args,
): Promise<Page<Item>> {
  const limit = Math.min(Math.max(Math.trunc(args.limit ?? 100), 1), pageItemsMax);
  const items: Item[] = [];
  let { index, key } = readCursor(args.after ?? null);
  let incomplete = false;
  // The cursor of a short page is the last key that was scanned, which may belong to another tenant.
  const steps = "tenant" in args && typeof args.tenant === "string" ? Infinity : stepsMax;
  for (let step = 0; index < shards.count && items.length < limit && step < steps; step++) {
    const part = await shards.at(index, { ...args, after: key, limit: Math.min(limit - items.length, batchSize) });
    if (part === undefined) incomplete = true;
    else items.push(...part.items);
    key = part?.next ?? null;
    if (key === null) index++;
  }
  return { items, next: index < shards.count ? `${index}:${key ?? ""}` : null, incomplete };
}

/** Returns true if the string has the format of a {@link Page.next} cursor. */
export function isCursor(text: string): boolean {
  return /^\d{1,5}:/.test(text);
}

function readCursor(cursor: string | null): { index: number; key: string | null } {
  if (cursor === null) return { index: 0, key: null };
  if (!isCursor(cursor)) throw new TypeError(`not the "next" of a page: ${cursor}`.slice(0, 200));
  const end = cursor.indexOf(":");
  const key = cursor.slice(end + 1);
  return { index: Number(cursor.slice(0, end)), key: key === "" ? null : key };
}
