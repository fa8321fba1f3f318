import { copyBytes, writeShortText } from "../../../foundation/base/mod.ts";
import type { MemoryView } from "./guest-memory.ts";
import type { GuestMessage } from "./guest-message.ts";

const headBytes = 8;
const recordBytes = 56;
const version = 1;

/** Upper bound for a string's UTF-8 size: three bytes per UTF-16 code unit. */
function textBytes(text: string): number {
  return text.length * 3;
}

/** Upper bound for the size of these messages in a module's memory. */
export function inputBytes(messages: readonly GuestMessage[]): number {
  let bytes = headBytes + messages.length * recordBytes;
  for (const { topic, payloadStart, payloadEnd, properties, publisherId } of messages) {
    bytes += textBytes(topic) + payloadEnd - payloadStart + properties.length + textBytes(publisherId);
  }
  return bytes;
}

/**
 * Writes messages in the module input format. All numbers are little-endian:
 *
 *     u32 count, u32 version, then for each message 56 bytes:
 *     f64 id | f64 milliseconds since 1970 | u32 offset, u32 bytes of: topic, payload, properties, publisher
 *     u8 qos | u8 retain | u16 0 | i32 expiry in seconds
 *
 * @param at address of the input buffer
 * @returns the number of bytes written
 */
export function writeInput(memory: MemoryView, at: number, messages: readonly GuestMessage[]): number {
  const { view, bytes } = memory;
  view.setUint32(at, messages.length, true);
  view.setUint32(at + 4, version, true);
  let record = at + headBytes;
  let free = record + messages.length * recordBytes;
  for (const message of messages) {
    const { properties, payloadStart, payloadEnd } = message;
    view.setFloat64(record, message.id, true);
    view.setFloat64(record + 8, message.at, true);
    free = writeRange(view, record + 16, free, writeShortText(bytes, free, message.topic));
    free = writeRange(view, record + 24, free, copyBytes(bytes, free, message.payload, payloadStart, payloadEnd));
    free = writeRange(view, record + 32, free, copyBytes(bytes, free, properties, 0, properties.length));
    free = writeRange(view, record + 40, free, writeShortText(bytes, free, message.publisherId));
    view.setUint8(record + 48, message.qos);
    view.setUint8(record + 49, message.retain ? 1 : 0);
    view.setUint16(record + 50, 0, true);
    view.setInt32(record + 52, message.expirySeconds, true);
    record += recordBytes;
  }
  return free - at;
}

/** Writes the offset and length of a field's data. Returns `end`. */
function writeRange(view: DataView, field: number, start: number, end: number): number {
  view.setUint32(field, start, true);
  view.setUint32(field + 4, end - start, true);
  return end;
}
