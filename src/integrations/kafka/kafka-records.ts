/** A record of a Kafka topic. */
export interface KafkaRecord {
  readonly key: Uint8Array | null;
  readonly value: Uint8Array;
  readonly headers: readonly KafkaHeader[];
  /** Milliseconds since 1970. */
  readonly timestamp: number;
}

export type KafkaHeader = readonly [name: Buffer, value: Buffer];

/** The producer identity and the partition's sequence number, which Kafka uses to deduplicate retries. */
export interface RecordsOrigin {
  readonly producerId: bigint;
  readonly producerEpoch: number;
  readonly sequence: number;
}

/** A compression codec of Kafka. */
export interface RecordsCodec {
  /** Identifies the codec in the attributes of a batch. */
  readonly bitmask: number;
  compressSync(records: Buffer): Buffer;
}

/** Size of the record batch header. */
const headBytes = 61;
const initialBytes = 16 * 1024;

/** Upper bound for a record's overhead: its varint lengths, each of up to 10 bytes. */
const lengthsBytesMax = 60;

/**
 * Encodes the records of one partition as a Kafka record batch, version 2. The library's encoder allocates several
 * small buffers per record and is several times slower.
 *
 *     offset 8 | length 4 | leader epoch 4 | version 1 | CRC-32C of the rest 4 | attributes 2 | last offset delta 4 |
 *     first timestamp 8 | max timestamp 8 | producer id 8 | producer epoch 2 | sequence 4 | count 4 | records
 */
export class RecordBatchWriter {
  #bytes = Buffer.allocUnsafeSlow(initialBytes);
  #end = headBytes;
  #firstTime = 0;
  #latestTime = 0;
  /** Records so far. */
  count = 0;

  /** Bytes so far. */
  get bytes(): number {
    return this.#end;
  }

  /**
   * Appends a record:
   *
   *     length | attributes 1 | timestamp delta | offset delta | key length, key | value length, value |
   *     header count | for each header: name length, name, value length, value
   */
  add({ key, value, headers, timestamp }: KafkaRecord): void {
    if (this.count === 0) this.#firstTime = this.#latestTime = timestamp;
    this.#latestTime = Math.max(this.#latestTime, timestamp);
    const time = timestamp - this.#firstTime;
    let length = 1 + varintBytes(time) + varintBytes(this.count) + fieldBytes(key) + fieldBytes(value);
    length += varintBytes(headers.length);
    for (const [name, text] of headers) length += fieldBytes(name) + fieldBytes(text);
    this.#reserve(length + lengthsBytesMax);
    this.#writeVarint(length);
    this.#bytes[this.#end++] = 0;
    this.#writeVarint(time);
    this.#writeVarint(this.count);
    this.#writeBytes(key);
    this.#writeBytes(value);
    this.#writeVarint(headers.length);
    for (const [name, text] of headers) {
      this.#writeBytes(name);
      this.#writeBytes(text);
    }
    this.count++;
  }

  /**
   * Returns the complete batch. Records that do not shrink stay uncompressed, so that a batch never grows.
   * @param checksum CRC-32C
   */
  finish(
    { producerId, producerEpoch, sequence }: RecordsOrigin,
    checksum: (bytes: Buffer) => number,
    codec: RecordsCodec | null = null,
  ): Buffer {
    let bytes = this.#bytes.subarray(0, this.#end);
    let attributes = 0;
    if (codec !== null) {
      const compressed = codec.compressSync(bytes.subarray(headBytes));
      if (compressed.length < bytes.length - headBytes) {
        bytes = Buffer.concat([bytes.subarray(0, headBytes), compressed]);
        attributes = codec.bitmask;
      }
    }
    bytes.writeBigInt64BE(0n, 0);
    bytes.writeInt32BE(bytes.length - 12, 8);
    bytes.writeInt32BE(-1, 12);
    bytes.writeInt8(2, 16);
    bytes.writeInt16BE(attributes, 21);
    bytes.writeInt32BE(this.count - 1, 23);
    bytes.writeBigInt64BE(BigInt(this.#firstTime), 27);
    bytes.writeBigInt64BE(BigInt(this.#latestTime), 35);
    bytes.writeBigInt64BE(producerId, 43);
    bytes.writeInt16BE(producerEpoch, 51);
    bytes.writeInt32BE(sequence, 53);
    bytes.writeInt32BE(this.count, 57);
    bytes.writeUInt32BE(checksum(bytes.subarray(21)), 17);
    return bytes;
  }

  #reserve(needed: number): void {
    if (this.#end + needed <= this.#bytes.length) return;
    const larger = Buffer.allocUnsafeSlow(Math.max(this.#end + needed, this.#bytes.length * 2));
    this.#bytes.copy(larger, 0, 0, this.#end);
    this.#bytes = larger;
  }

  /** Null has the length -1. */
  #writeBytes(text: Uint8Array | null): void {
    if (text === null) return this.#writeVarint(-1);
    this.#writeVarint(text.length);
    this.#bytes.set(text, this.#end);
    this.#end += text.length;
  }

  /** Writes a signed varint. */
  #writeVarint(value: number): void {
    let rest = zigzag(value);
    // No bitwise operators: timestamp deltas may exceed 32 bits.
    for (; rest > 127; rest = Math.floor(rest / 128)) this.#bytes[this.#end++] = (rest % 128) + 128;
    this.#bytes[this.#end++] = rest;
  }
}

/** Zigzag encoding: 0, -1, 1, -2 ... become 0, 1, 2, 3 ... */
function zigzag(value: number): number {
  return value < 0 ? -2 * value - 1 : 2 * value;
}

function varintBytes(value: number): number {
  let bytes = 1;
  for (let rest = zigzag(value); rest > 127; rest = Math.floor(rest / 128)) bytes++;
  return bytes;
}

function fieldBytes(text: Uint8Array | null): number {
  return text === null ? varintBytes(-1) : varintBytes(text.length) + text.length;
}
