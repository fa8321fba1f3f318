import { freeBuffer, MemoryUse } from "../../../foundation/base/mod.ts";
import type { Qos } from "../../../foundation/protocol/mod.ts";
import {
  type EventLog,
  LastTopic,
  messageBytesMax,
  messageLayout,
  type Publication,
  readMessage,
  type StoredMessage,
  writeMessage,
} from "../../../storage/store/mod.ts";
import type { StoredName } from "../queue/outbox.ts";
import type { Statistics } from "../statistics.ts";

/** The offsets in an entry. Entries that follow each other in a chunk share the copy of their message. */
const layout = {
  /** The address of the queue's previous entry, or 0. */
  previous: 0,
  sequence: 8,
  handle: 16,
  body: 24,
  storedBytes: 32,
  /** The offset of the message in the chunk. The message's end offset precedes it. */
  message: 36,
  /** QoS in the low two bits, then {@link retainFlag} and {@link asPublishedFlag}. */
  flags: 40,
  /** The number of Subscription Identifiers, of four bytes each. The shared filter follows them, after its length. */
  identifiers: 41,
  variable: 45,
} as const;

const retainFlag = 4;
const asPublishedFlag = 8;

const chunkBytesMax = 64 * 1024;

/** An address is a chunk's number times this value, plus an offset. No chunk is larger. */
const chunkStride = 2 ** 23;

/** The cache keeps this much while memory is short, so that a connected client can still catch up with a publisher. */
const reservedBytes = 1024 * 1024;

/** A larger cache frees its chunks itself, because as garbage they would double its memory. See `freeBuffer`. */
const collectedBytesMax = 16 * 1024 * 1024;

/** The cache takes at most this multiple of its messages. A few absent devices would otherwise pin every chunk. */
const sparseFactor = 4;

/** A sparse chunk stays this long after its last use, because all chunks become sparse while a fleet wakes. */
const unusedMillisecondsMax = 5000;

interface Chunk {
  readonly number: number;
  readonly bytes: Buffer;
  readonly view: DataView;
  used: number;
  /** The number of entries that queues refer to. */
  entries: number;
  /** The sum of their `storedBytes`. */
  liveBytes: number;
  /** The first tick after `liveBytes` has changed, in monotonic milliseconds; Infinity before that tick. */
  usedAt: number;
}

/** A queue that has its last messages in the cache. */
export interface CachedQueue {
  /** The address of the queue's last entry; 0 if it has none. Only the cache changes it. */
  tail: number;
  readonly log: EventLog;
}

/** A copy of a stored message. Unlike a message from the store, it may be uncommitted. */
export type CachedMessage = StoredMessage & { readonly handle: number };

/**
 * Copies of the last messages of short stored queues, as bytes outside the heap. They save a returning device its read.
 * They also let a connected client reach the end of its queue under a steady load, because a read returns only
 * committed messages. The store has every message, so the oldest chunk can be evicted at any time.
 */
export class TailCache {
  /** The memory of all chunks. It is not charged to the memory budget, so it never causes a refusal. */
  bytes = 0;
  readonly #bytesMax: number;
  readonly #chunkBytes: number;
  readonly #memory: Statistics["memory"];
  readonly #topics = new LastTopic();
  /** By number, oldest first. */
  readonly #chunks = new Map<number, Chunk>();
  /** The chunk that takes new entries. */
  #open: Chunk | null = null;
  #lastNumber = 0;
  #liveBytes = 0;
  /** The body number and the offset of the last message in {@link #open}. */
  #lastBody = 0;
  #lastMessageAt = 0;
  /** The memory of a chunk that has been freed, for the next chunk. */
  #spare: Buffer | null = null;

  constructor(bytesMax: number, memory: Statistics["memory"]) {
    this.#bytesMax = bytesMax;
    this.#chunkBytes = Math.min(chunkBytesMax, Math.floor(bytesMax / 4));
    this.#memory = memory;
  }

  /** Appends the message that the queue's log has just recorded. If it does not fit, the queue leaves the cache. */
  add(queue: CachedQueue, name: StoredName, publication: Publication): void {
    const { entry } = queue.log;
    const entryBytes = layout.variable + 4 * (entry.identifiers?.length ?? 0) + 4 + 3 * entry.shared.length;
    const messageBytes = 4 + messageBytesMax(publication);
    let chunk = this.#open;
    const neededBytes = entryBytes + (name.body === this.#lastBody ? 0 : messageBytes);
    if (chunk === null || chunk.used + neededBytes > chunk.bytes.length) chunk = this.#grow(entryBytes + messageBytes);
    if (chunk === null) return this.release(queue);
    if (name.body !== this.#lastBody) this.#writeMessage(chunk, queue.log, publication);
    this.#lastBody = name.body;
    return this.#writeEntry(chunk, queue, name);
  }

  #writeMessage(chunk: Chunk, { time }: EventLog, publication: Publication): void {
    const at = chunk.used + 4;
    chunk.used = writeMessage(chunk.bytes, at, publication, 0);
    time.writeStored(chunk.bytes, at + messageLayout.arrived, publication.receivedAt);
    chunk.view.setUint32(at - 4, chunk.used);
    this.#lastMessageAt = at;
  }

  #writeEntry(chunk: Chunk, queue: CachedQueue, name: StoredName): void {
    const { qos, retain, retainAsPublished, identifiers, shared, storedBytes } = queue.log.entry;
    const { view, used: at } = chunk;
    view.setFloat64(at + layout.previous, queue.tail);
    view.setFloat64(at + layout.sequence, name.sequence);
    view.setFloat64(at + layout.handle, name.handle);
    view.setFloat64(at + layout.body, name.body);
    view.setUint32(at + layout.storedBytes, storedBytes);
    view.setUint32(at + layout.message, this.#lastMessageAt);
    view.setUint8(at + layout.flags, qos | (retain ? retainFlag : 0) | (retainAsPublished ? asPublishedFlag : 0));
    const count = identifiers?.length ?? 0;
    view.setUint32(at + layout.identifiers, count);
    for (let index = 0; index < count; index++)
      view.setUint32(at + layout.variable + 4 * index, identifiers?.[index] ?? 0);
    const sharedAt = at + layout.variable + 4 * count + 4;
    const sharedBytes = shared === "" ? 0 : chunk.bytes.write(shared, sharedAt);
    view.setUint32(sharedAt - 4, sharedBytes);
    chunk.used = sharedAt + sharedBytes;
    chunk.entries++;
    this.#countLive(chunk, storedBytes);
    queue.tail = chunk.number * chunkStride + at;
  }

  /** Returns the last `count` messages of a queue in their order, or null unless the cache has all of them. */
  read({ tail, log }: CachedQueue, count: number): CachedMessage[] | null {
    const places: [Chunk, number][] = [];
    for (let address = tail; places.length < count;) {
      const chunk = this.#chunks.get(Math.floor(address / chunkStride));
      if (chunk === undefined) return null;
      const at = address % chunkStride;
      places.push([chunk, at]);
      address = chunk.view.getFloat64(at + layout.previous);
    }
    return places.toReversed().map(([chunk, at]) => readEntry(chunk, at, log, this.#topics));
  }

  /** Forgets the messages of a queue. */
  release(queue: CachedQueue): void {
    while (queue.tail !== 0) {
      const chunk = this.#chunks.get(Math.floor(queue.tail / chunkStride));
      const at = queue.tail % chunkStride;
      queue.tail = chunk === undefined ? 0 : chunk.view.getFloat64(at + layout.previous);
      if (chunk === undefined) return;
      this.#countLive(chunk, -chunk.view.getUint32(at + layout.storedBytes));
      if (--chunk.entries === 0 && chunk !== this.#open) this.#free(chunk);
    }
  }

  /** Gives up memory that other data needs. Called several times a second. @param now monotonic milliseconds */
  onTick(now: number): void {
    this.#makeRoom(0);
    for (const chunk of this.#chunks.values()) {
      if (this.bytes <= reservedBytes + sparseFactor * this.#liveBytes) return;
      chunk.usedAt = Math.min(chunk.usedAt, now);
      const isSparse = chunk.liveBytes * sparseFactor < chunk.bytes.length;
      if (isSparse && now - chunk.usedAt >= unusedMillisecondsMax) this.#free(chunk);
    }
  }

  #countLive(chunk: Chunk, bytes: number): void {
    chunk.liveBytes += bytes;
    chunk.usedAt = Infinity;
    this.#liveBytes += bytes;
  }

  /** Starts a chunk with room for these bytes. Returns null if they would take too much of the cache. */
  #grow(neededBytes: number): Chunk | null {
    // A large message gets room for the entries of its other subscribers.
    const size = neededBytes <= this.#chunkBytes / 2 ? this.#chunkBytes : neededBytes + (this.#chunkBytes >> 4);
    if (size > Math.min(chunkStride, this.#bytesMax / 2)) return null;
    if (this.#open?.entries === 0) this.#free(this.#open);
    if (!this.#makeRoom(size)) return null;
    const bytes = this.#spare?.length === size ? this.#spare : Buffer.allocUnsafeSlow(size);
    if (bytes === this.#spare) this.#spare = null;
    const view = new DataView(bytes.buffer, bytes.byteOffset, size);
    this.#open = { number: ++this.#lastNumber, bytes, view, used: 0, entries: 0, liveBytes: 0, usedAt: Infinity };
    this.#chunks.set(this.#open.number, this.#open);
    this.#lastBody = 0;
    this.bytes += size;
    return this.#open;
  }

  #makeRoom(moreBytes: number): boolean {
    if (this.#fits(this.bytes + moreBytes)) return true;
    if (!this.#fits(moreBytes)) return false;
    for (const oldest of this.#chunks.values()) {
      this.#free(oldest);
      if (this.#fits(this.bytes + moreBytes)) break;
    }
    return true;
  }

  #fits(bytes: number): boolean {
    if (bytes > this.#bytesMax) return false;
    if (bytes <= reservedBytes) return true;
    return !this.#memory.isProcessTight && this.#memory.hasRoom(MemoryUse.cache, 0, bytes + this.#memory.readBytes);
  }

  #free(chunk: Chunk): void {
    this.#chunks.delete(chunk.number);
    this.bytes -= chunk.bytes.length;
    this.#liveBytes -= chunk.liveBytes;
    if (this.bytes > collectedBytesMax) freeBuffer(chunk.bytes.buffer as ArrayBuffer);
    else if (chunk.bytes.length === this.#chunkBytes) this.#spare = chunk.bytes;
    if (chunk === this.#open) this.#open = null;
  }
}

/** The result shares no memory with the chunk, which will be reused. */
function readEntry({ bytes, view }: Chunk, at: number, { time }: EventLog, topics: LastTopic): CachedMessage {
  const flags = view.getUint8(at + layout.flags);
  const count = view.getUint32(at + layout.identifiers);
  const identifierAt = (_: unknown, index: number): number => view.getUint32(at + layout.variable + 4 * index);
  const sharedAt = at + layout.variable + 4 * count + 4;
  const messageAt = view.getUint32(at + layout.message);
  const reading = { monotonicOf: (stored: number) => time.monotonicOf(stored), topics };
  const copy = Buffer.from(bytes.subarray(messageAt, view.getUint32(messageAt - 4)));
  return {
    sequence: view.getFloat64(at + layout.sequence),
    handle: view.getFloat64(at + layout.handle),
    body: view.getFloat64(at + layout.body),
    qos: (flags & 3) as Qos,
    retain: (flags & retainFlag) !== 0,
    retainAsPublished: (flags & asPublishedFlag) !== 0,
    identifiers: count === 0 ? null : Array.from({ length: count }, identifierAt),
    shared: bytes.toString("utf8", sharedAt, sharedAt + view.getUint32(sharedAt - 4)),
    storedBytes: view.getUint32(at + layout.storedBytes),
    isLost: false,
    publication: readMessage(copy, 0, copy.length, reading),
  };
}
