import { copyBytes, freeBuffer, writeShortText } from "../../../foundation/base/mod.ts";
import { batchBytesMin, SpareBatches } from "./spare-batches.ts";

/** Limit of a batch's initial capacity, which follows the size of the previous batch. */
const initialBytesMax = 256 * 1024;

/** Writes the records of one batch: the bytes that one shard sends another in one turn. */
export class BatchWriter {
  bytes: Buffer<ArrayBuffer> = Buffer.allocUnsafeSlow(batchBytesMin);
  /** Where the next record begins. */
  at = 0;
  /** Topic and publisher of the previous message, to which the next message may refer; null if it must not. */
  topic: Buffer | null = null;
  publisherId = "";
  userName: string | null = null;
  readonly #spare: SpareBatches;

  /** @param spare the buffer pool */
  constructor(spare: SpareBatches = new SpareBatches()) {
    this.#spare = spare;
  }

  /** Ensures capacity for `size` more bytes. Earlier views of {@link bytes} may become empty. */
  reserve(size: number): void {
    const wanted = this.at + size;
    if (wanted <= this.bytes.length) return;
    const grown = this.#spare.take(Math.max(wanted, this.bytes.length * 2));
    this.bytes.copy(grown, 0, 0, this.at);
    freeBuffer(this.bytes.buffer);
    this.bytes = grown;
  }

  byte(value: number): void {
    this.reserve(1);
    this.bytes[this.at++] = value;
  }

  /** Writes an unsigned 16-bit integer. */
  short(value: number): void {
    this.reserve(2);
    this.at = this.bytes.writeUInt16LE(value, this.at);
  }

  /** Writes an unsigned 32-bit integer. */
  word(value: number): void {
    this.reserve(4);
    this.at = this.bytes.writeUInt32LE(value, this.at);
  }

  /** Writes a 64-bit float. */
  number(value: number): void {
    this.reserve(8);
    this.at = this.bytes.writeDoubleLE(value, this.at);
  }

  /** Writes a string of at most 65,535 bytes, the limit of an MQTT string. */
  text(value: string): void {
    this.reserve(2 + value.length * 3);
    const end = writeShortText(this.bytes, this.at + 2, value);
    this.bytes.writeUInt16LE(end - this.at - 2, this.at);
    this.at = end;
  }

  /** Writes length-prefixed bytes. */
  data(value: Uint8Array): void {
    this.word(value.length);
    this.reserve(value.length);
    this.bytes.set(value, this.at);
    this.at += value.length;
  }

  /** Copies bytes `start` to `end` of `source`, without a prefix. `source` must not be this writer's buffer. */
  copy(source: Buffer, start: number, end: number): void {
    this.reserve(end - start);
    this.at = copyBytes(this.bytes, this.at, source, start, end);
  }

  /** Returns the batch, which the caller then owns, and starts a new batch. */
  take(): Uint8Array<ArrayBuffer> {
    const batch = this.bytes.subarray(0, this.at);
    this.bytes = this.#spare.take(Math.min(initialBytesMax, Math.max(batchBytesMin, this.at + (this.at >> 2))));
    this.at = 0;
    this.topic = null;
    return batch;
  }

  /** Like {@link take}, but returns a view that the next write overwrites. */
  view(): Buffer {
    const batch = this.bytes.subarray(0, this.at);
    this.at = 0;
    this.topic = null;
    return batch;
  }
}
