import {
  bodyLayout,
  eventHead,
  EventType,
  MessageBit,
  messageLayout,
  numberBytes,
  queuedLayout,
} from "./event-type.ts";
import { checksumBytes, sealedBit } from "./value-checksum.ts";

/** The fields of a queue entry that startup needs. The object is reused, because there can be millions of entries. */
export class QueueSummary {
  storedBytes = 0;
  /** Number of its body; 0: none. */
  body = 0;
  /** True if the body has a key of its own. */
  hasSharedBody = false;
  /** The {@link expiryOfBody} of a body inside the entry. */
  expiresAt: number = Infinity;

  /** Parses a stored value, whose checksum is verified later. A corrupt entry has no size or body. */
  fill(bytes: Buffer, start: number, storedEnd: number): void {
    const type = (bytes[start] as number) & ~sealedBit;
    const end = type === bytes[start] ? storedEnd : storedEnd - checksumBytes;
    this.hasSharedBody = type === EventType.queued;
    const hasBody = type === EventType.body && end - start >= eventHead;
    const at = hasBody ? start + eventHead + bytes.readUInt32BE(start + 1) : start;
    const isQueued = at + queuedLayout.identifiers <= end && (hasBody ? bytes[at] : type) === EventType.queued;
    this.storedBytes = isQueued ? bytes.readUInt32BE(at + queuedLayout.storedBytes) : 0;
    this.body = isQueued ? bytes.readUIntBE(at + queuedLayout.body, numberBytes) : 0;
    this.expiresAt = hasBody ? expiryOfBody(bytes, start, end) : Infinity;
  }
}

/** Returns the stored time at which the message of a body event expires; Infinity if it never expires. */
export function expiryOfBody(bytes: Buffer, start: number, end: number): number {
  const at = start + bodyLayout.message;
  if (at + messageLayout.topic > end || ((bytes[at] as number) & MessageBit.expires) === 0) return Infinity;
  return bytes.readUIntBE(at + messageLayout.arrived, 6) + bytes.readUInt32BE(at + messageLayout.expiry) * 1000;
}
