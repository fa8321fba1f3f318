import { Readable } from "node:stream";
import type { FastifyInstance, FastifyReply } from "fastify";
import { nextTurn } from "../../foundation/base/mod.ts";

/** Items serialized per event loop turn. A batch blocks MQTT clients for about half a millisecond. */
const batchSize = 100;

interface Page {
  readonly items: readonly unknown[];
}

/** Streams long pages in batches, so that serializing a page does not block MQTT clients. */
export function writeLongPages(api: FastifyInstance): void {
  api.addHook("preSerialization", async ({ method }, reply, payload) => {
    if (method !== "GET" || !isLongPage(payload)) return payload;
    // Fastify accepts a stream from a serializer, although its types allow only strings.
    const write = (): unknown => Readable.from(pageText(payload, reply));
    reply.serializer(write as () => string);
    return payload;
  });
}

function isLongPage(payload: unknown): payload is Page {
  const items = (payload as Partial<Page> | null)?.items;
  return Array.isArray(items) && items.length > batchSize;
}

/** Yields the same JSON as a single serialization: each batch is serialized as a page and stripped of its envelope. */
async function* pageText(page: Page, reply: FastifyReply): AsyncGenerator<string> {
  const textOf = (items: Page["items"]): string => String(reply.serializeInput({ ...page, items }, "200"));
  const empty = textOf([]);
  const begin = empty.indexOf("[") + 1;
  const end = empty.length - begin;
  yield empty.slice(0, begin);
  for (let at = 0; at < page.items.length; at += batchSize) {
    const text = textOf(page.items.slice(at, at + batchSize));
    yield (at === 0 ? "" : ",") + text.slice(begin, text.length - end);
    await nextTurn();
  }
  yield empty.slice(begin);
}
