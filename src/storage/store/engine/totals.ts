// The totals of queue entries and shared bodies, which a start reads instead of the messages. Adding and subtracting
// entries is commutative, so changes can be collected in any order. Encoded totals are sorted by kind and number:
//
//     total    kind and bits, number, count, size, highest, atHighest, optional expiresAt (variable-length integers)
import { bodyBucketSize } from "../body-numbers.ts";
import { numberBytes } from "../events/event-type.ts";
import { expiryOfBody, QueueSummary } from "../events/queue-summary.ts";
import { KeySpace, spaceRange } from "../events/store-keys.ts";
import type { KeyRange } from "./database.ts";
import { entryEnd, entryHead, keyEnd } from "./entries.ts";

/** The keys that have totals. */
export const countedKeys: KeyRange = spaceRange(KeySpace.queued, KeySpace.body);

/** The start reads all of a smaller checkpoint, which takes little time and finds corruption at once. */
export const totalsBytesMin: number = 8 * 1024 * 1024;

/**
 * What a total describes.
 *
 *     kind      number                    count         size                highest
 *     queue     session                   messages      stored bytes        sequence
 *     body      shared body               references    1 if it is stored
 *     bucket    bucket of body numbers    entries                           body number
 */
export const TotalKind = { queue: 0, body: 1, bucket: 2 } as const;

/** The totals of format 4 have only a kind, so the expiry of their queues is unknown. */
const TotalBit = { kind: 3, expires: 4, neverExpires: 8, sharesBodies: 16 } as const;

/** A total, or a change of a total. */
export interface Total {
  count: number;
  size: number;
  /** An upper bound, which is exact if `atHighest` is positive. */
  highest: number;
  /** The number of entries that have the value `highest`. */
  atHighest: number;
  /** A lower bound of the stored times at which a body, or the bodies inside a queue's entries, expire. */
  expiresAt: number;
  /** True if a queue has had an entry with a shared body. */
  sharesBodies: boolean;
}

/** The stored totals are corrupt, or do not match the entries. They can be counted again, so no data is lost. */
export class InvalidTotals extends Error {
  override readonly name = "InvalidTotals";
}

/** Changes in ascending order of their ids. An id combines kind and number. */
export type SortedChanges = readonly (Readonly<Total> & { readonly id: number })[];

const numbersEnd = 2 ** 48;
const totalBytesMax = 1 + 6 * 8;

/** Returns true for a key space of {@link countedKeys}. */
export function isCountedSpace(space: number | undefined): boolean {
  return space === KeySpace.queued || space === KeySpace.body;
}

/** Collects changes of totals. */
export class TotalChanges {
  readonly #byKind = Object.values(TotalKind).map(() => new Map<number, Total & { readonly id: number }>());
  readonly #summary = new QueueSummary();

  /** Adds or subtracts the encoded entry at `at`. The value of a subtracted body may be omitted. */
  count(bytes: Buffer, at: number, sign: 1 | -1): void {
    const numberAt = at + entryHead + 1;
    const space = bytes[numberAt - 1];
    const start = keyEnd(bytes, at);
    if (space === KeySpace.body && start === numberAt + numberBytes) {
      const body = bytes.readUIntBE(numberAt, numberBytes);
      const total = this.#of(TotalKind.body, body);
      total.size += sign;
      total.expiresAt = Math.min(total.expiresAt, expiryOfBody(bytes, start, entryEnd(bytes, at)));
      this.#countBodyNumber(body, sign);
    } else if (space === KeySpace.queued && start === numberAt + numberBytes * 2) {
      this.#summary.fill(bytes, start, entryEnd(bytes, at));
      const { storedBytes, body, hasSharedBody, expiresAt } = this.#summary;
      const queue = this.#of(TotalKind.queue, bytes.readUIntBE(numberAt, numberBytes));
      queue.count += sign;
      queue.size += sign * storedBytes;
      queue.expiresAt = Math.min(queue.expiresAt, expiresAt);
      queue.sharesBodies ||= hasSharedBody;
      addHighest(queue, bytes.readUIntBE(numberAt + numberBytes, numberBytes), sign);
      if (body === 0) return;
      if (hasSharedBody) this.#of(TotalKind.body, body).count += sign;
      this.#countBodyNumber(body, sign);
    }
  }

  /** Subtracts encoded totals. */
  subtract(totals: Buffer): void {
    for (const cursor = new TotalsCursor(totals); !cursor.isDone; cursor.advance()) {
      addTotal(this.#of(cursor.kind, cursor.number), cursor, -1);
    }
  }

  /** Removes and returns the changes. */
  take(): SortedChanges {
    const changes = this.#byKind.flatMap((totals) => [...totals.values()]);
    for (const totals of this.#byKind) totals.clear();
    return changes.toSorted((one, other) => one.id - other.id);
  }

  #countBodyNumber(body: number, sign: 1 | -1): void {
    const bucket = this.#of(TotalKind.bucket, Math.floor(body / bodyBucketSize));
    bucket.count += sign;
    addHighest(bucket, body, sign);
  }

  #of(kind: number, number: number): Total {
    const totals = this.#byKind[kind];
    let total = totals?.get(number);
    if (total === undefined) {
      const id = kind * numbersEnd + number;
      total = { id, count: 0, size: 0, highest: 0, atHighest: 0, expiresAt: Infinity, sharesBodies: false };
      totals?.set(number, total);
    }
    return total;
  }
}

/** Decodes totals without an object for each. */
export class TotalsCursor implements Total {
  kind = 0;
  number = 0;
  count = 0;
  size = 0;
  highest = 0;
  atHighest = 0;
  expiresAt: number = Infinity;
  sharesBodies = false;
  /** The offsets of the current total. */
  start = 0;
  end = 0;
  readonly #bytes: Buffer;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
    this.advance();
  }

  get isDone(): boolean {
    return this.start >= this.#bytes.length;
  }

  /** See {@link SortedChanges}. Infinity at the end. */
  get id(): number {
    return this.isDone ? Infinity : this.kind * numbersEnd + this.number;
  }

  advance(): void {
    this.start = this.end;
    if (this.isDone) return;
    const bits = this.#read();
    this.kind = bits & TotalBit.kind;
    this.number = this.#read();
    this.count = this.#read();
    this.size = this.#read();
    this.highest = this.#read();
    this.atHighest = this.#read();
    this.sharesBodies = (bits & TotalBit.sharesBodies) !== 0;
    if ((bits & TotalBit.expires) !== 0) this.expiresAt = this.#read();
    else this.expiresAt = (bits & TotalBit.neverExpires) === 0 && this.kind === TotalKind.queue ? 0 : Infinity;
  }

  /** Moves forwards to a total. Returns false if the total does not exist. */
  seek(kind: number, number: number): boolean {
    const id = kind * numbersEnd + number;
    while (this.id < id) this.advance();
    return this.id === id;
  }

  #read(): number {
    for (let value = 0, factor = 1; ; factor *= 128) {
      const byte = this.#bytes[this.end++] ?? 0;
      value += (byte & 127) * factor;
      if (byte < 128) return value;
    }
  }
}

/** Applies changes to encoded totals, and drops the totals without entries. @throws InvalidTotals */
export function mergeTotals(stored: Buffer, changes: SortedChanges): Buffer {
  if (changes.length === 0) return stored;
  const merged = Buffer.allocUnsafe(stored.length + changes.length * totalBytesMax);
  const cursor = new TotalsCursor(stored);
  let at = 0;
  for (const change of changes) {
    const [kind, number, unchanged] = [Math.floor(change.id / numbersEnd), change.id % numbersEnd, cursor.start];
    const exists = cursor.seek(kind, number);
    if (cursor.start > unchanged) at += stored.copy(merged, at, unchanged, cursor.start);
    if (exists) addTotal(cursor, change, 1);
    const { count, size, highest, atHighest, expiresAt, sharesBodies } = exists ? cursor : change;
    if (exists) cursor.advance();
    if (count < 0 || size < 0 || atHighest < 0) throw new InvalidTotals("a total is negative");
    if (count === 0 && size === 0) continue;
    const expiry = expiresAt < Infinity ? TotalBit.expires : TotalBit.neverExpires;
    const bits = kind | expiry | (sharesBodies ? TotalBit.sharesBodies : 0);
    for (const value of [bits, number, count, size, highest, atHighest]) at = writeInteger(merged, at, value);
    if (expiresAt < Infinity) at = writeInteger(merged, at, expiresAt);
  }
  return merged.subarray(0, at + stored.copy(merged, at, cursor.start));
}

function addTotal(total: Total, other: Readonly<Total>, sign: 1 | -1): void {
  total.count += sign * other.count;
  total.size += sign * other.size;
  total.expiresAt = Math.min(total.expiresAt, other.expiresAt);
  total.sharesBodies ||= other.sharesBodies;
  addHighest(total, other.highest, sign * other.atHighest);
}

function addHighest(total: Total, value: number, entries: number): void {
  if (value < total.highest) return;
  total.atHighest = (value === total.highest ? total.atHighest : 0) + entries;
  total.highest = value;
}

function writeInteger(bytes: Buffer, start: number, value: number): number {
  let at = start;
  let rest = value;
  for (; rest >= 128; rest = Math.floor(rest / 128)) bytes[at++] = (rest & 127) | 128;
  bytes[at] = rest;
  return at + 1;
}
