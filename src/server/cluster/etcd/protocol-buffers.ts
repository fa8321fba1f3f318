/** An encoded message as a list of chunks, so that a large value is not copied at each level of nesting. */
export type Pieces = readonly Uint8Array[];

/** Protocol Buffers wire types. */
const WireType = { number: 0, eightBytes: 1, bytes: 2, fourBytes: 5 } as const;

/** Encodes a length-delimited field: a message, bytes or a string. */
export function field(number: number, content: Pieces | string): Pieces {
  const pieces = typeof content === "string" ? [Buffer.from(content)] : content;
  const length = pieces.reduce((sum, piece) => sum + piece.length, 0);
  return [Buffer.from([...varint(number * 8 + WireType.bytes), ...varint(length)]), ...pieces];
}

/** Encodes a non-negative integer field. */
export function numberField(number: number, value: number): Pieces {
  return [Buffer.from([...varint(number * 8 + WireType.number), ...varint(value)])];
}

/** Encodes a varint: seven bits per byte, least significant first. */
function varint(value: number): number[] {
  const bytes: number[] = [];
  let left = value;
  while (left >= 0x80) {
    bytes.push((left % 0x80) + 0x80);
    left = Math.floor(left / 0x80);
  }
  bytes.push(left);
  return bytes;
}

/** Iterates over the fields of one Protocol Buffers message. */
export class FieldReader {
  /** Number of the current field. */
  field = 0;
  /** Value of the current field, if it is a varint. */
  value = 0;
  /** Value of the current field otherwise, as a view into the message. */
  bytes: Buffer;
  readonly #message: Buffer;
  #at = 0;

  constructor(message: Buffer) {
    this.#message = message;
    this.bytes = message;
  }

  /**
   * Advances to the next field. Returns false at the end of the message.
   * @throws RangeError if the message is truncated or malformed
   */
  next(): boolean {
    if (this.#at >= this.#message.length) return false;
    const tag = this.#varint();
    this.field = Math.floor(tag / 8);
    switch (tag % 8) {
      case WireType.number:
        this.value = this.#varint();
        return true;
      case WireType.bytes:
        return this.#take(this.#varint());
      case WireType.eightBytes:
        return this.#take(8);
      case WireType.fourBytes:
        return this.#take(4);
      default:
        throw new RangeError(`unsupported protobuf wire type ${tag % 8}`);
    }
  }

  #take(length: number): true {
    const end = this.#at + length;
    if (end > this.#message.length) throw new RangeError("truncated protobuf message");
    this.bytes = this.#message.subarray(this.#at, end);
    this.#at = end;
    return true;
  }

  #varint(): number {
    let value = 0;
    for (let unit = 1; ; unit *= 0x80) {
      const byte = this.#message.readUInt8(this.#at++);
      value += (byte % 0x80) * unit;
      if (byte < 0x80) return value;
    }
  }
}

/** Returns an integer field of a message. Protocol Buffers omit a field that is 0. */
export function numberIn(message: Buffer, number: number): number {
  for (const fields = new FieldReader(message); fields.next();) if (fields.field === number) return fields.value;
  return 0;
}

/** Returns a length-delimited field of a message. Protocol Buffers omit a field that is empty. */
export function bytesIn(message: Buffer, number: number): Buffer {
  for (const fields = new FieldReader(message); fields.next();) if (fields.field === number) return fields.bytes;
  return Buffer.alloc(0);
}

/** Returns all values of a repeated length-delimited field. */
export function listIn(message: Buffer, number: number): Buffer[] {
  const values: Buffer[] = [];
  for (const fields = new FieldReader(message); fields.next();) if (fields.field === number) values.push(fields.bytes);
  return values;
}
