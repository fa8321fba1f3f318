import { copyBytes } from "../../../foundation/base/mod.ts";
import { isTopicName, type Qos } from "../../../foundation/protocol/mod.ts";
import type { GuestMemory } from "./guest-memory.ts";
import type { GuestResult, OutputLimits } from "./guest-message.ts";

const headBytes = 4;
const recordBytes = 40;
const kinds = ["unchanged", "changed", "refused"] as const;
const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/**
 * Reads and validates a module's output, which is untrusted. All numbers are little-endian:
 *
 *     u32 count, then for each message 40 bytes, in output order:
 *     i32 source (index in the input; -1: new) | u8 kind (0: unchanged, 1: changed or new, 2: refused)
 *     u8 qos | u8 retain | u8 reason code | u32 offset, u32 bytes of: topic, payload, properties | u64 0
 *
 * An offset and length of 0 keep the source's value. Results are copies, except for payloads with `inPlace`.
 */
export class OutputReader {
  readonly #limits: OutputLimits;
  readonly #inPlace: boolean;
  readonly #memory: GuestMemory;
  #bytesLeft = 0;

  constructor(memory: GuestMemory, limits: OutputLimits) {
    this.#memory = memory;
    this.#limits = limits;
    this.#inPlace = limits.inPlace ?? false;
  }

  /**
   * @param inputs number of input messages
   * @throws RangeError or TypeError if the output is malformed or exceeds the limits
   */
  read(at: number, bytes: number, inputs: number): GuestResult[] {
    const { view, bytes: memory } = this.#memory.now;
    const { messages, bytes: bytesMax } = this.#limits;
    this.#bytesLeft = bytesMax;
    if (at + bytes > memory.length || bytes < headBytes) {
      throw new RangeError("the output is out of bounds");
    }
    const count = view.getUint32(at, true);
    if (count > messages) throw new RangeError(`the output has ${count} messages; ${messages} are allowed`);
    if (headBytes + count * recordBytes > bytes) throw new RangeError("the output is too short for its message count");
    const results: GuestResult[] = [];
    for (let index = 0; index < count; index++) {
      const result = this.#record(at + headBytes + index * recordBytes);
      const { source } = result;
      if (source < -1 || source >= inputs) throw new RangeError(`invalid source index ${source}`);
      if (source < 0 && (result.kind !== "changed" || result.topic === null)) {
        throw new TypeError("a new message has no topic");
      }
      results.push(result);
    }
    return results;
  }

  #record(at: number): GuestResult {
    const { view } = this.#memory;
    const kind = kinds[view.getUint8(at + 4)];
    const qos = view.getUint8(at + 5);
    const retain = view.getUint8(at + 6);
    const reasonCode = view.getUint8(at + 7);
    if (kind === undefined) throw new TypeError("a message has an unknown kind");
    if (qos > 2 || retain > 1) throw new TypeError("a message has an invalid QoS or retain flag");
    if (kind === "refused" && reasonCode < 0x80)
      throw new TypeError(`${reasonCode} is not a valid reason code for a refusal`);
    const isChanged = kind === "changed";
    const topic = isChanged ? this.#copyOf(at + 8) : null;
    let payloadStart = isChanged ? this.#offsetOf(at + 16) : -1;
    let payloadEnd = payloadStart + view.getUint32(at + 20, true);
    let payload: Buffer | null = null;
    if (payloadStart < 0) payloadStart = payloadEnd = 0;
    else if (this.#inPlace) payload = this.#memory.bytes;
    else {
      payload = this.#copy(payloadStart, payloadEnd);
      payloadStart = 0;
      payloadEnd = payload.length;
    }
    return {
      source: view.getInt32(at, true),
      kind,
      qos: qos as Qos,
      retain: retain === 1,
      reasonCode,
      topic: topic === null ? null : topicOf(topic),
      payload,
      payloadStart,
      payloadEnd,
      properties: isChanged ? this.#copyOf(at + 24) : null,
    };
  }

  #copyOf(at: number): Buffer | null {
    const start = this.#offsetOf(at);
    return start < 0 ? null : this.#copy(start, start + this.#memory.view.getUint32(at + 4, true));
  }

  /** The offset of a field's data, or -1 if the field is unset. */
  #offsetOf(at: number): number {
    const offset = this.#memory.view.getUint32(at, true);
    const bytes = this.#memory.view.getUint32(at + 4, true);
    if (offset === 0 && bytes === 0) return -1;
    if (offset + bytes > this.#memory.bytes.length) throw new RangeError("a message is out of bounds");
    this.#bytesLeft -= bytes;
    if (this.#bytesLeft < 0) throw new RangeError("the output exceeds the size limit");
    return offset;
  }

  #copy(start: number, end: number): Buffer {
    // Small copies use the buffer pool, because an allocation costs more than the copy.
    const copy = Buffer.allocUnsafe(end - start);
    copyBytes(copy, 0, this.#memory.bytes, start, end);
    return copy;
  }
}

function topicOf(bytes: Uint8Array): string {
  const topic = decoder.decode(bytes);
  if (!isTopicName(topic)) throw new TypeError(`not a topic name: ${topic.slice(0, 100)}`);
  return topic;
}
