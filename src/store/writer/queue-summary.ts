import { eventHead, EventType, numberBytes, queuedLayout } from "../events/event-type.ts";

/** The fields of a queue entry that startup needs. The object is reused, because there can be millions of entries. */
export class QueueSummary {
  storedBytes = 0;
  /** Number of its body; 0: none. */
  body = 0;
  /** True if the body has a key of its own. */
  hasSharedBody = false;

  /** Parses the entry from `start` to `end`, whose checksum is verified later. A corrupt entry has no size or body. */
  fill(bytes: Buffer, start: number, end: number): void {
    const type = bytes[start] as number;
    this.hasSharedBody = type === EventType.queued;
    const hasBody = type === EventType.body && end - start >= eventHead;
    const at = hasBody ? start + eventHead + bytes.readUInt32BE(start + 1) : start;
    const isQueued = at + queuedLayout.identifiers <= end && bytes[at] === EventType.queued;
    this.storedBytes = isQueued ? bytes.readUInt32BE(at + queuedLayout.storedBytes) : 0;
    this.body = isQueued ? bytes.readUIntBE(at + queuedLayout.body, numberBytes) : 0;
  }
}
