import type { Database, Page, ReadRequest, Snapshot } from "../engine/database.ts";
import { entryEnd, EntryList, keyAt, valueAt, valueLength } from "../engine/entries.ts";
import { PacedChannel } from "./paced-ports.ts";

/** A `full` database exceeds every size limit, and a `failing` database rejects all writes. */
export type StoreState = "open" | "full" | "failing";

/** A database whose reads and writes complete when the simulation steps their channels. */
export class MemoryDatabase implements Database {
  state: StoreState = "open";
  readonly problem = null;
  readonly reads: PacedChannel = new PacedChannel();
  readonly writes: PacedChannel = new PacedChannel();
  /** The keys are Latin-1 strings, which sort like their bytes. */
  #entries = new Map<string, Buffer>();

  get bytes(): number {
    return this.state === "full" ? Number.MAX_SAFE_INTEGER : 0;
  }

  /** Returns the database that the next process would find. */
  copy(): MemoryDatabase {
    const copy = new MemoryDatabase();
    copy.#entries = new Map(this.#entries);
    return copy;
  }

  async read({ gte, lt, limit, bytesMax, keysOnly }: ReadRequest): Promise<Page> {
    const [from, to] = [gte.toString("latin1"), lt.toString("latin1")];
    const inRange = [...this.#entries].filter(([key]) => key >= from && key < to);
    const page = new EntryList(256);
    let next: Buffer | null = null;
    for (const [name, value] of inRange.toSorted(([one], [other]) => (one < other ? -1 : 1))) {
      const key = Buffer.from(name, "latin1");
      if (page.count >= limit || page.length >= bytesMax) next ??= key;
      else page.put(key, value, 0, keysOnly === true ? 0 : value.length);
    }
    await stepOf(this.reads);
    return { bytes: page.bytes, count: page.count, next };
  }

  async getMany(keys: readonly Buffer[]): Promise<(Buffer | null)[]> {
    const values = keys.map((key) => this.#entries.get(key.toString("latin1")));
    await stepOf(this.reads);
    return values.map((value) => (value === undefined ? null : Buffer.from(value)));
  }

  /** Takes two steps, so that a crash can also fall between a write and its completion. */
  async write({ bytes }: EntryList): Promise<void> {
    await stepOf(this.writes);
    if (this.state === "failing") throw new Error("simulated disk failure");
    for (let at = 0; at < bytes.length; at = entryEnd(bytes, at)) {
      const key = keyAt(bytes, at).toString("latin1");
      if (valueLength(bytes, at) < 0) this.#entries.delete(key);
      else this.#entries.set(key, Buffer.from(valueAt(bytes, at)));
    }
    await stepOf(this.writes);
  }

  snapshot(): Snapshot {
    const copy = this.copy();
    copy.reads.onSent = () => this.reads.send(() => copy.reads.step());
    return Object.assign(copy, { [Symbol.asyncDispose]: () => copy.close() });
  }

  limitTo(): void {}

  async maintain(): Promise<void> {}

  async scrub(): Promise<void> {}

  async close(): Promise<void> {}
}

function stepOf(channel: PacedChannel): Promise<void> {
  return new Promise((resolve) => channel.send(resolve));
}
