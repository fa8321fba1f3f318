import { PacketType } from "../../../foundation/protocol/mod.ts";

/** A record is the packet's first byte, the length of its body in four bytes, and the body. */
const headerBytes = 5;

const empty = Buffer.alloc(0);

/**
 * The packets of a client that wait for a rate limit, in the order of arrival. Bytes are never overwritten, because a
 * large message may keep using the buffer after it was handled.
 */
export class InputBacklog {
  bytes: Buffer = empty;
  /** The number of PUBLISH packets. */
  messages = 0;
  #head = 0;
  #tail = 0;

  /** The memory that the waiting packets take, in bytes. */
  get size(): number {
    return this.#tail - this.#head;
  }

  /** The first byte of the oldest packet. */
  get first(): number {
    return this.bytes[this.#head] as number;
  }

  /** The start of the oldest packet's body in {@link bytes}. */
  get start(): number {
    return this.#head + headerBytes;
  }

  /** The end of the oldest packet's body in {@link bytes}. */
  get end(): number {
    return this.start + this.bytes.readUInt32LE(this.#head + 1);
  }

  /** Appends a copy of the packet whose body is `body[start..end)`. */
  add(first: number, body: Buffer, start: number, end: number): void {
    const needed = headerBytes + end - start;
    if (this.#tail + needed > this.bytes.length) {
      const grown = Buffer.allocUnsafeSlow(2 * this.size + needed);
      this.#tail = this.bytes.copy(grown, 0, this.#head, this.#tail);
      this.#head = 0;
      this.bytes = grown;
    }
    this.bytes[this.#tail] = first;
    this.bytes.writeUInt32LE(end - start, this.#tail + 1);
    body.copy(this.bytes, this.#tail + headerBytes, start, end);
    this.#tail += needed;
    if (first >> 4 === PacketType.publish) this.messages++;
  }

  /** Removes the oldest packet. */
  shift(): void {
    if (this.first >> 4 === PacketType.publish) this.messages--;
    this.#head = this.end;
  }
}
