// Numbered pages in the format of EMQX, built from the cursors of Akasa's lists.
import { Readable } from "node:stream";
import type { FastifyReply } from "fastify";
import { nextTurn } from "../../../foundation/base/mod.ts";
import { Problem, wrongField } from "../problem.ts";

/** The pagination parameters of EMQX. */
export interface PageQuery {
  readonly page?: number;
  readonly limit?: number;
}

/** The items of one page, and the number of items on all pages. */
export interface NumberedPage<Item> {
  readonly items: readonly Item[];
  readonly count: number;
}

interface Part<Item> {
  readonly items: readonly Item[];
  readonly next: string | null;
  readonly incomplete?: boolean;
}

/** Maximum page offset. The cost of a numbered page grows with its offset. */
const skippedMax = 100_000;
/** Items that are read or serialized per event loop turn. */
const batchSize = 250;

/** @throws Problem if a shard did not respond, because a script would take the result for the whole list */
export function checkComplete({ incomplete }: { readonly incomplete?: boolean }): void {
  if (incomplete === true) throw new Problem("busy", "a shard did not respond; retry the request");
}

/** Yields all items of a list, and lets MQTT clients run between its parts. */
export async function* itemsOf<Item>(
  fetchPart: (page: { readonly after: string | null; readonly limit: number }) => Promise<Part<Item> | null>,
): AsyncGenerator<Item> {
  let after: string | null = null;
  do {
    const part: Part<Item> | null = await fetchPart({ after, limit: batchSize });
    if (part === null) return;
    checkComplete(part);
    yield* part.items;
    after = part.next;
    if (after !== null) await nextTurn();
  } while (after !== null);
}

/**
 * Returns a page by number.
 * @param total the number of items, if it is known. Otherwise all items are read to count them
 */
export async function numberedPage<Item>(
  { page = 1, limit = 100 }: PageQuery,
  all: AsyncIterable<Item>,
  total?: number,
): Promise<NumberedPage<Item>> {
  const skipped = (page - 1) * limit;
  if (total !== undefined && skipped >= total) return { items: [], count: total };
  if (skipped > skippedMax) throw wrongField("page", `one of the first ${skippedMax} items; /api/v1 has cursors`);
  const items: Item[] = [];
  let count = 0;
  for await (const item of all) {
    if (count++ >= skipped && items.length < limit) items.push(item);
    if (total !== undefined && items.length === limit) return { items, count: Math.max(total, count) };
  }
  return { items, count };
}

/** Sends a page in batches, so that serializing 10,000 items does not block MQTT clients. */
export function sendPage<Item>(
  reply: FastifyReply,
  { page = 1, limit = 100 }: PageQuery,
  { items, count }: NumberedPage<Item>,
  shown: (item: Item) => object,
): FastifyReply {
  async function* text(): AsyncGenerator<string> {
    yield '{"data":[';
    for (let at = 0; at < items.length; at += batchSize) {
      if (at > 0) await nextTurn();
      yield (at === 0 ? "" : ",") + JSON.stringify(items.slice(at, at + batchSize).map(shown)).slice(1, -1);
    }
    yield `],"meta":${JSON.stringify({ page, limit, count, hasnext: page * limit < count })}}`;
  }
  return reply.type("application/json; charset=utf-8").send(Readable.from(text()));
}
