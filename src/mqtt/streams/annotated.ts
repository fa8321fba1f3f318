// Adds the user properties of streams and queues to a message. A replay does this for every message, so the numbers are
// written as digits, without strings or the general property encoder.
import { copyBytes } from "../../foundation/base/mod.ts";
import { encodeForwardedProperties } from "../../foundation/codec/mod.ts";
import { Publication } from "../../storage/store/mod.ts";

/** Encodes a user property with an empty value, so the last two bytes are the value's length. */
const headOf = (name: string): Buffer => encodeForwardedProperties({ userProperties: [[name, ""]] });

const offsetHead = headOf("akasa-offset");
const timestampHead = headOf("akasa-timestamp");
const attemptHead = headOf("akasa-attempt");

/**
 * Returns a copy with user properties before the publisher's own, so that a publisher cannot forge the first value.
 * @param wallMilliseconds sent as microseconds, so that a client can pass the value as `stream-offset`
 * @param attempt null for a stream
 */
export function annotated(
  source: Publication,
  offset: number,
  wallMilliseconds: number,
  attempt: number | null,
): Publication {
  const { topic, qos, retain, messageExpiryInterval, receivedAt, publisherId, userName } = source;
  const microseconds = Math.max(0, Math.round(wallMilliseconds)) * 1000;
  const addedBytes =
    sizeOf(offsetHead, offset) +
    sizeOf(timestampHead, microseconds) +
    (attempt === null ? 0 : sizeOf(attemptHead, attempt));
  const propertiesEnd = addedBytes + source.propertiesEnd - source.propertiesStart;
  const bytes = Buffer.allocUnsafe(propertiesEnd + source.payloadEnd - source.payloadStart);
  let at = writeProperty(bytes, 0, offsetHead, offset);
  at = writeProperty(bytes, at, timestampHead, microseconds);
  if (attempt !== null) at = writeProperty(bytes, at, attemptHead, attempt);
  copyBytes(bytes, at, source.bytes, source.propertiesStart, source.propertiesEnd);
  copyBytes(bytes, propertiesEnd, source.bytes, source.payloadStart, source.payloadEnd);
  return new Publication({
    topic,
    qos,
    retain,
    messageExpiryInterval,
    receivedAt,
    publisherId,
    userName,
    payload: null,
    bytes,
    propertiesStart: 0,
    propertiesEnd,
    payloadEnd: bytes.length,
  });
}

function sizeOf(head: Buffer, value: number): number {
  let digits = 1;
  for (let limit = 10; value >= limit; limit *= 10) digits++;
  return head.length + digits;
}

/** Writes a property whose value is a non-negative integer. Returns the end offset. */
function writeProperty(target: Buffer, at: number, head: Buffer, value: number): number {
  const start = copyBytes(target, at, head, 0, head.length);
  const end = at + sizeOf(head, value);
  target[start - 1] = end - start;
  for (let next = end - 1, rest = value; next >= start; next--) {
    const tens = Math.floor(rest / 10);
    target[next] = 0x30 + (rest - tens * 10);
    rest = tens;
  }
  return end;
}
