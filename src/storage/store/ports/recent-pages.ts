import type { ForwardedEntry, ForwardedRequest } from "../writer/read-forwarded.ts";
import { joinBytes } from "../packed-values.ts";
import { pageOf } from "./part-writer.ts";
import type { ForwardedPage } from "./store-message.ts";

/** The size of a page, as in {@link ForwardedRequest}. */
export type PageLimits = Pick<ForwardedRequest, "entriesMax" | "bytesMax">;

/** A shard that is further behind than this many bytes, or pages, reads its inbox from the database. */
const keptBytesMax = 4 * 1024 * 1024;
const keptPagesMax = 256;

/**
 * Copies of the last messages that were committed to one shard's inbox. A shard that keeps up gets them from here,
 * because reading them back from the database costs more than writing them.
 */
export class RecentPages {
  readonly #limits: PageLimits;
  #pages: ForwardedPage[] = [];
  #bytes = 0;
  /** The pages have every message of the inbox after this number. Infinity until a batch has been added. */
  #after = Infinity;

  constructor(limits: PageLimits) {
    this.#limits = limits;
  }

  /** Adds all messages that a committed batch has for the shard; there must be at least one. */
  add(entries: readonly ForwardedEntry[]): void {
    let bytes = this.#bytes;
    for (const { value } of entries) bytes += value.length;
    if (this.#after === Infinity || bytes > keptBytesMax || this.#pages.length >= keptPagesMax) {
      this.#pages = [];
      this.#bytes = 0;
      this.#after = (entries.at(-1) as ForwardedEntry).number;
      return;
    }
    for (let start = 0, end = 0; start < entries.length; start = end) {
      for (let size = 0; end < entries.length && this.#hasRoom(end - start, size); end++) {
        size += (entries[end] as ForwardedEntry).value.length;
      }
      const page = pageOf(entries.slice(start, end));
      this.#pages.push(page);
      this.#bytes += page.values.length;
    }
  }

  /** Removes and returns the messages that follow the number `after`. Returns null if the database must be read. */
  take(after: number): ForwardedPage | null {
    while (this.#after < after && this.#pages.length > 0) this.#shift();
    if (this.#after !== after || this.#pages.length === 0) return null;
    const pages = [this.#shift()];
    let { length: count } = (pages[0] as ForwardedPage).numbers;
    let { length: bytes } = (pages[0] as ForwardedPage).values;
    for (let next = this.#pages[0]; next !== undefined; next = this.#pages[0]) {
      count += next.numbers.length;
      bytes += next.values.length;
      if (count > this.#limits.entriesMax || bytes > this.#limits.bytesMax) break;
      pages.push(this.#shift());
    }
    return pages.length === 1 ? (pages[0] as ForwardedPage) : joined(pages);
  }

  #hasRoom(count: number, bytes: number): boolean {
    return count < this.#limits.entriesMax && bytes < this.#limits.bytesMax;
  }

  #shift(): ForwardedPage {
    const page = this.#pages.shift() as ForwardedPage;
    this.#bytes -= page.values.length;
    this.#after = page.numbers.at(-1) as number;
    return page;
  }
}

function joined(pages: readonly ForwardedPage[]): ForwardedPage {
  return {
    values: joinBytes(pages.map((page) => page.values)),
    shardIndexes: pages.flatMap((page) => page.shardIndexes),
    numbers: pages.flatMap((page) => page.numbers),
  };
}
