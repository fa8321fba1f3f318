import { LastTopic, type MessageReadOptions } from "./events/message-bytes.ts";
import { readEntry } from "./events/queue-entry.ts";
import type { PackedValues } from "./packed-values.ts";
import type { StoredMessage } from "./stored-message.ts";

/** Memory overhead of a decoded message, including garbage that awaits collection. */
const messageOverhead = 2000;

/**
 * An encoded slice of a session's queue. Messages are decoded on demand, because a decoded message uses many times its
 * encoded size. The buffer is released with the last message.
 */
export class StoredPage {
  readonly #reading: MessageReadOptions;
  readonly #onEnd: () => void;
  #bytes: Buffer;
  #next = 0;

  /**
   * @param values queue entries, each preceded by its body
   * @param monotonicOf converts wall clock milliseconds to this process's monotonic clock
   * @param onEnd called when `values` is no longer referenced, unless the page is abandoned first
   */
  constructor(values: PackedValues, monotonicOf: (wall: number) => number, onEnd: () => void = () => {}) {
    this.#bytes = Buffer.from(values.buffer, values.byteOffset, values.byteLength);
    this.#reading = { monotonicOf, topics: new LastTopic() };
    this.#onEnd = onEnd;
  }

  /** The size of the buffer, until the last message is taken. */
  get memoryBytes(): number {
    return this.#bytes.buffer.byteLength;
  }

  /** True if all messages have been taken. */
  get isEmpty(): boolean {
    return this.#next === this.#bytes.length;
  }

  /**
   * Decodes the next messages, in order.
   * @param bytesMax decoding stops at this memory size, but returns at least one message if any is left
   * @throws AkasaError `store_damaged`
   */
  take(bytesMax: number): StoredMessage[] {
    const messages: StoredMessage[] = [];
    const chunk = this.#copyNext(bytesMax);
    for (let at = 0; at < chunk.length;) {
      const end = at + 4 + chunk.readUInt32BE(at);
      messages.push(readEntry(chunk, this.#reading, at + 4, end));
      at = end;
    }
    if (this.isEmpty && messages.length > 0) {
      this.#bytes = nothing;
      this.#next = 0;
      this.#onEnd();
    }
    return messages;
  }

  /** Copies the next values. The messages reference the copy, and any one of them keeps it alive. */
  #copyNext(bytesMax: number): Buffer {
    const start = this.#next;
    for (let bytes = 0; bytes < bytesMax && !this.isEmpty;) {
      const size = 4 + this.#bytes.readUInt32BE(this.#next);
      this.#next += size;
      bytes += messageOverhead + size;
    }
    const chunk = Buffer.allocUnsafeSlow(this.#next - start);
    this.#bytes.copy(chunk, 0, start, this.#next);
    return chunk;
  }
}

const nothing = Buffer.alloc(0);
