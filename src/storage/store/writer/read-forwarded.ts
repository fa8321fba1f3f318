import { KeySpace, forwardedKey } from "../events/store-keys.ts";
import { numberBytes } from "../events/event-type.ts";
import { type Database, readEntries } from "../engine/database.ts";
import { openValue } from "../events/value-checksum.ts";

/** A forwarded message that is in flight to a shard. */
export interface ForwardedEntry {
  readonly shardIndex: number;
  readonly number: number;
  /** The forwarded event. */
  readonly value: Buffer;
}

/** Adds an inbox entry whose number was reserved, or deletes it. */
export interface InboxChange extends Omit<ForwardedEntry, "value"> {
  readonly value: Buffer | null;
}

/** The range of forwarded messages to read. */
export interface ForwardedRequest {
  readonly shardIndex: number;
  /** Read only messages with a larger number. */
  readonly after: number;
  /** Maximum number of entries. */
  readonly entriesMax: number;
  /** Reading stops after this many bytes, but returns at least one entry. */
  readonly bytesMax: number;
}

/** Reads the next messages forwarded to a shard, in order. */
export async function readForwardedPage(database: Database, request: ForwardedRequest): Promise<ForwardedEntry[]> {
  const { shardIndex, after, entriesMax, bytesMax } = request;
  const entries = await readEntries(database, {
    gte: forwardedKey(shardIndex, after + 1),
    lt: shardIndex < 0xffff ? forwardedKey(shardIndex + 1, 0) : Buffer.of(KeySpace.forwarded + 1),
    limit: entriesMax,
    bytesMax,
  });
  return entries.map(([key, stored]) => {
    return { shardIndex, number: key.readUIntBE(3, numberBytes), value: openValue(key, stored) };
  });
}
