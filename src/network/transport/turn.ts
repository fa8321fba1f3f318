import { assert } from "../../foundation/base/mod.ts";
import type { Channel } from "./channel.ts";
import { frameHeaderSize, writeFrameHeader } from "./frame-header.ts";
import { LargeOutputs } from "./large-output.ts";

const chunkBits = 16;
/** Size of one chunk of the output arena. Larger packets bypass the arena. */
export const chunkBytes: number = 1 << chunkBits;
const chunkMask = chunkBytes - 1;
const chunksMax = 64;
/** Maximum records per turn. Beyond that, the output is flushed early. */
const recordsMax = 1 << 19;
/** Numbers per record: start, end, next, patch. */
const recordSize = 4;
/** Distance between precomputed WebSocket frame headers. Only the last header, for the largest size, is longer. */
const headerStride = 4;
/** Offsets from here on address the WebSocket frame headers, indexed by payload size. */
const headersOffset = chunksMax << chunkBits;
/** Offsets from here on address the sink's receive area. */
const receivedOffset = headersOffset + (headerStride + 1) * chunkBytes;

/** Number of individually delivered inputs after which the output is flushed. */
const inputsMax = 32;

/** A turn with at most this many records of output gains little from batching. */
const smallRecordsMax = 4;

/** Milliseconds after which a turn starts no more deferrable work. */
const longTurnMilliseconds = 3;

/** Sends the output of many channels with one call: the native transport. */
export interface TurnSink {
  /** The receive area. */
  readonly received: Buffer;
  /** True if the receive area stays unchanged until this turn's output has been sent. */
  readonly holdsReceived: boolean;
  /** Registers the buffer of arena chunk `index`. */
  useChunk(index: number, chunk: Buffer): void;
  /** Adds a channel's records, starting at `first`. Returns true if full; the caller must then call {@link send}. */
  add(slot: number, first: number, total: number): boolean;
  /** Sends everything that was added. The arena may be overwritten afterwards. */
  send(records: Int32Array): void;
}

/**
 * Batches the output of one event loop turn (ARCHITECTURE.md "The turn"), with one write per channel and turn and no
 * allocation per message.
 *
 * Packets are encoded into the *arena*, a set of 64 KB chunks that one *offset* addresses. A *record* is a range of the
 * arena to send on one channel. Each channel has a linked list of records.
 *
 *     arena    | pkt A | pkt B | ack 1 | pkt C | ...
 *                ^^^^^^^^^^^^^   ^^^^^           two records: B directly follows A, so they share one
 *     channel  first ----------> last
 *
 * - A range that starts where the channel's last record ends extends that record. A fan-out of n messages to m channels
 *   is therefore m records, all written in place from the same bytes.
 * - Only a channel with several records needs a copy. A sink handles all its channels in one call.
 * - A full arena is flushed early. `epoch` then changes, which invalidates all offsets.
 * - A record may have a *patch*: two bytes that differ for its channel, encoded as their position in the record and
 *   their value, 16 bits each. 0 means no patch.
 * - If the sink's receive area outlasts the turn, records may also refer to it.
 * - On a WebSocket channel, a record for the frame header precedes the record of each packet.
 */
export class Turn {
  /** The chunk of the last {@link reserve}. */
  bytes: Buffer;
  /** The start of the last reservation in {@link bytes}. */
  at = 0;
  /** Changes whenever the arena is emptied. Offsets from another epoch are invalid. */
  epoch = 0;
  /** Runs once at the end of each turn before the output is written: releases acknowledgements, posts batches. */
  onEnd: () => void = () => {};
  /** Runs before an early flush, so that acknowledged messages reach the other shards first. */
  onEarly: () => void = () => {};
  /** Runs when a buffer passed to {@link appendShared} is no longer needed. */
  set onSent(run: (memory: Buffer) => void) {
    this.#large.onSent = run;
  }
  /** Total number of individually delivered inputs. */
  inputs = 0;
  #scheduled = false;
  #again = false;
  #unsentInputs = 0;
  #now = -1;
  readonly #clock: () => number;
  readonly #schedule: (run: () => void) => void;
  readonly #sink: TurnSink | null;
  readonly #finish = (): void => this.#end();
  readonly #large = new LargeOutputs(() => this.begin());
  readonly #chunks: Buffer[] = [];
  readonly #pinned: boolean[] = [];
  /** Precomputed WebSocket frame headers, created on first use and never modified. */
  readonly #headers: (Buffer | undefined)[] = [];
  #chunk = 0;
  #used = 0;
  #records = new Int32Array(1024 * recordSize);
  #recordCount = 0;
  /** Channels with output, up to {@link #channelCount}. Never truncated, which would reallocate it each turn. */
  readonly #channels: (Channel | null)[] = [];
  #channelCount = 0;
  #slice: Buffer | null = null;
  #sliceStart = -1;
  #sliceEnd = -1;

  /**
   * @param clock monotonic milliseconds
   * @param schedule runs a function once, after all pending input has been handled (`setImmediate`)
   * @param sink sends for channels that have a slot
   */
  constructor(clock: () => number, schedule: (run: () => void) => void, sink: TurnSink | null = null) {
    this.#clock = clock;
    this.#schedule = schedule;
    this.#sink = sink;
    this.bytes = this.#addChunk();
    for (let at = 0; sink !== null && at < sink.received.length; at += chunkBytes) {
      sink.useChunk((receivedOffset + at) >> chunkBits, sink.received.subarray(at));
    }
  }

  /** The time of this turn in monotonic milliseconds, as an integer. The clock is read once per turn. */
  get now(): number {
    if (this.#now < 0) {
      this.#now = Math.floor(this.#clock());
      this.begin();
    }
    return this.#now;
  }

  /** True once this turn has lasted {@link longTurnMilliseconds}. Deferrable work should wait for a later turn. */
  get isLong(): boolean {
    return this.elapsed >= longTurnMilliseconds;
  }

  /** Milliseconds that this turn has lasted. Reads the clock. */
  get elapsed(): number {
    return this.#clock() - this.now;
  }

  /** Invalidates the cached time. For timer callbacks, which run outside the turn. */
  refreshNow(): void {
    this.#now = -1;
  }

  /** Schedules the end of the turn. Call after anything that may leave output to send or events to commit. */
  begin(): void {
    if (this.#scheduled) return;
    this.#scheduled = true;
    this.#schedule(this.#finish);
  }

  /** Requests another turn for deferred work. Call during the end of a turn. */
  again(): void {
    this.#again = true;
    this.begin();
  }

  /** Reserves `size` bytes, at most {@link chunkBytes}, at `bytes[at]`. Returns their offset for {@link append}. */
  reserve(size: number): number {
    assert(size <= chunkBytes, "a packet larger than a chunk does not go through the arena");
    if (this.#recordCount > recordsMax) this.flush();
    if (this.#used + size > chunkBytes) this.#nextChunk();
    const at = this.#used;
    this.#used = at + size;
    this.at = at;
    return (this.#chunk << chunkBits) | at;
  }

  /** Releases the last `size` bytes of the last reservation, so that packets stay contiguous. */
  giveBack(size: number): void {
    this.#used -= size;
  }

  /** Returns the offset for sending received bytes without a copy, or -1 if they must be copied. */
  offsetOf(bytes: Buffer, at: number): number {
    const sink = this.#sink;
    return sink !== null && bytes === sink.received && sink.holdsReceived ? receivedOffset + at : -1;
  }

  /** Queues `size` bytes at `offset` of this epoch's arena for the channel, with an optional patch. */
  append(channel: Channel, offset: number, size: number, patch: number = 0): void {
    if (channel.isFramed) this.appendPart(channel, this.#headerOf(size), frameHeaderSize(size));
    this.appendPart(channel, offset, size, patch);
  }

  /** Starts a packet of `size` bytes whose parts follow through {@link appendPart} and {@link appendShared}. */
  beginPacket(channel: Channel, size: number): void {
    if (!channel.isFramed) return;
    const headerSize = frameHeaderSize(size);
    const offset = this.reserve(headerSize);
    writeFrameHeader(this.bytes, this.at, size);
    this.appendPart(channel, offset, headerSize);
  }

  /** As {@link append}, for a part of a packet. */
  appendPart(channel: Channel, offset: number, size: number, patch: number = 0): void {
    if (channel.ending) return;
    const records = this.#records;
    const last = channel.outLast;
    channel.outBytes += size;
    if (last >= 0 && records[last + 1] === offset && (offset & chunkMask) !== 0 && patch === 0) {
      records[last + 1] = offset + size;
      return;
    }
    const record = this.#addRecord(offset, offset + size, patch);
    if (last >= 0) {
      this.#records[last + 2] = record;
    } else {
      channel.outFirst = record;
      this.#channels[this.#channelCount++] = channel;
      this.begin();
    }
    channel.outLast = record;
  }

  /**
   * Queues a packet that does not fit in the arena, after the channel's other output.
   * @returns true if the buffer may be reused
   */
  appendOwned(channel: Channel, bytes: Buffer): boolean {
    if (channel.ending) return true;
    // Write now: records can only refer to the arena, and a packet of this size needs its own write anyway.
    this.#writeNow(channel);
    if (channel.isFramed) {
      const header = Buffer.allocUnsafe(frameHeaderSize(bytes.length));
      writeFrameHeader(header, 0, bytes.length);
      if (channel.large === null) channel.write(header);
      else channel.large.add(header);
    }
    if (channel.large === null) return channel.write(bytes);
    channel.large.add(bytes);
    return false;
  }

  /**
   * Queues a large part of a packet after the channel's other output, to be sent in pieces over several turns. Many
   * channels may share the buffer, which must not change until {@link onSent} reports it.
   */
  appendShared(channel: Channel, memory: Buffer, start: number, end: number): void {
    if (channel.ending) return;
    this.#writeNow(channel);
    this.#large.add(channel, memory, start, end);
  }

  /** Passes the channel's queued output to the transport, before the channel writes something directly. */
  writeOut(channel: Channel): void {
    if (channel.outFirst >= 0) this.#write(channel);
  }

  /** Writes the channel's queued output before a direct write, and ensures that the flush visits the channel. */
  #writeNow(channel: Channel): void {
    if (channel.outFirst >= 0) {
      this.#write(channel);
      return;
    }
    this.#channels[this.#channelCount++] = channel;
    this.begin();
  }

  /** Makes the next flush visit the channel, even if it has no output. */
  visit(channel: Channel): void {
    this.#channels[this.#channelCount++] = channel;
    this.begin();
  }

  /**
   * For transports that deliver one input at a time. Flushes every few inputs without ending the turn, so that in a
   * burst each response is sent while its connection is still in the CPU cache.
   */
  inputDone(): void {
    this.inputs++;
    if (++this.#unsentInputs < inputsMax) return;
    this.onEarly();
    this.flush();
  }

  /** Flushes before slow work, unless the turn is busy: more output for the same channels may follow. */
  flushIfSmall(): void {
    if (this.#recordCount > 0 && this.#recordCount <= smallRecordsMax) this.flush();
  }

  /** Sends the sink's pending output now, before a direct write. */
  sendNow(): void {
    this.#sink?.send(this.#records);
  }

  /** Writes everything now and empties the arena. */
  flush(): void {
    this.#unsentInputs = 0;
    const channels = this.#channels;
    // `write` and `afterTurn` may append to others: the end of a WebSocket ends the channel that carries it, and the
    // transport may report a closed channel.
    for (let index = 0, { epoch } = this; index < this.#channelCount; index++) {
      const channel = channels[index] ?? null;
      if (channel === null) continue;
      channels[index] = null;
      if (channel.outFirst >= 0) this.#write(channel);
      if (channel.large === null) channel.afterTurn();
      // A full arena caused a nested flush, and entries appended since then start at index 0.
      if (this.epoch !== epoch) [index, epoch] = [-1, this.epoch];
    }
    this.#channelCount = 0;
    this.#sink?.send(this.#records);
    this.#recordCount = 0;
    this.#slice = null;
    this.#sliceStart = -1;
    this.epoch++;
    for (let index = 0; index <= this.#chunk; index++) {
      // The transport still reads from a pinned chunk, so replace the chunk.
      if (this.#pinned[index] === true) {
        this.#setChunk(index, Buffer.allocUnsafeSlow(chunkBytes));
        this.#pinned[index] = false;
      }
    }
    this.#chunk = 0;
    this.#used = 0;
    this.bytes = this.#chunks[0] as Buffer;
  }

  #end(): void {
    this.#again = false;
    this.onEnd();
    this.flush();
    // Send large output last, so that it does not delay other output. Any output that it causes is sent next turn.
    if (this.#large.isReady && (this.#large.run() || this.#channelCount > 0)) this.#again = true;
    this.#scheduled = false;
    this.#now = -1;
    if (this.#again) this.begin();
  }

  #write(channel: Channel): void {
    const first = channel.outFirst;
    const start = this.#records[first] as number;
    const total = channel.outBytes;
    const shared = first === channel.outLast && this.#records[first + 3] === 0 && start < headersOffset;
    channel.outFirst = -1;
    channel.outLast = -1;
    channel.outBytes = 0;
    if (channel.large !== null) {
      const copy = Buffer.allocUnsafeSlow(total);
      this.#copyRecords(first, copy, 0);
      channel.large.add(copy);
      return;
    }
    if (channel.slot >= 0 && this.#sink !== null) {
      if (this.#sink.add(channel.slot, first, total)) this.#sink.send(this.#records);
      return;
    }
    if (shared) {
      const end = start + total;
      if (start !== this.#sliceStart || end !== this.#sliceEnd) {
        const at = start & chunkMask;
        this.#slice = (this.#chunks[start >> chunkBits] as Buffer).subarray(at, at + total);
        this.#sliceStart = start;
        this.#sliceEnd = end;
      }
      if (!channel.write(this.#slice as Buffer)) this.#pinned[start >> chunkBits] = true;
      return;
    }
    this.#gather(channel, first, total);
  }

  #gather(channel: Channel, first: number, total: number): void {
    let target: Buffer;
    let at = 0;
    let chunk = -1;
    if (total <= chunkBytes - this.#used) {
      target = this.#chunks[this.#chunk] as Buffer;
      at = this.#used;
      chunk = this.#chunk;
    } else {
      target = Buffer.allocUnsafe(total);
    }
    const next = this.#copyRecords(first, target, at);
    // Keep this space only if the transport holds on to it. Otherwise the next copy overwrites it.
    if (!channel.write(target.subarray(at, next)) && chunk >= 0) {
      this.#pinned[chunk] = true;
      this.#used = next;
    }
  }

  /** Copies a channel's records and applies their patches. Returns the end offset. */
  #copyRecords(first: number, target: Buffer, at: number): number {
    let next = at;
    for (let record = first; record >= 0; record = this.#records[record + 2] as number) {
      const start = this.#records[record] as number;
      const size = (this.#records[record + 1] as number) - start;
      const patch = this.#records[record + 3] as number;
      const received = start >= receivedOffset;
      const from = received ? start - receivedOffset : start & chunkMask;
      const source = (received ? this.#sink?.received : this.#chunkAt(start)) as Buffer;
      if (size <= 32) for (let index = 0; index < size; index++) target[next + index] = source[from + index] as number;
      else source.copy(target, next, from, from + size);
      if (patch !== 0) target.writeUInt16BE(patch & 0xffff, next + (patch >>> 16));
      next += size;
    }
    return next;
  }

  #chunkAt(offset: number): Buffer | undefined {
    return offset < headersOffset
      ? this.#chunks[offset >> chunkBits]
      : this.#headers[(offset - headersOffset) >> chunkBits];
  }

  /** The offset of the header for a packet of `size` bytes. */
  #headerOf(size: number): number {
    const at = size * headerStride;
    if (this.#headers[at >> chunkBits] === undefined) this.#addHeaders(at >> chunkBits);
    return headersOffset + at;
  }

  #addHeaders(index: number): void {
    const chunk = Buffer.alloc(chunkBytes);
    const first = (index << chunkBits) / headerStride;
    const end = Math.min(first + chunkBytes / headerStride, chunkBytes + 1);
    for (let size = first; size < end; size++) writeFrameHeader(chunk, (size - first) * headerStride, size);
    this.#headers[index] = chunk;
    this.#sink?.useChunk((headersOffset >> chunkBits) + index, chunk);
  }

  #addRecord(start: number, end: number, patch: number): number {
    const record = this.#recordCount * recordSize;
    if (record >= this.#records.length) {
      const grown = new Int32Array(this.#records.length * 2);
      grown.set(this.#records);
      this.#records = grown;
    }
    this.#recordCount++;
    this.#records[record] = start;
    this.#records[record + 1] = end;
    this.#records[record + 2] = -1;
    this.#records[record + 3] = patch;
    return record;
  }

  #nextChunk(): void {
    if (this.#chunk + 1 === chunksMax) {
      this.flush();
      return;
    }
    this.#chunk++;
    this.#used = 0;
    this.bytes = this.#chunks[this.#chunk] ?? this.#addChunk();
  }

  #addChunk(): Buffer {
    const chunk = Buffer.allocUnsafeSlow(chunkBytes);
    this.#setChunk(this.#chunks.length, chunk);
    this.#pinned.push(false);
    return chunk;
  }

  #setChunk(index: number, chunk: Buffer): void {
    this.#chunks[index] = chunk;
    this.#sink?.useChunk(index, chunk);
  }
}
