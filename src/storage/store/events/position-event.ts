import type { LogPosition } from "../writer/restore.ts";
import { eventHead, EventType, lastForwardedAt, numberBytes } from "./event-type.ts";

/** The fields of a {@link positionEvent}. */
export interface ReplicaPosition extends LogPosition {
  /** The largest numbers ever allocated. They cannot be reused: other replicas may still be deleting their data. */
  readonly lastSession: number;
  readonly lastBody: number;
}

/** Rewrites the log and position of a position event in place. */
export function movePosition(event: Buffer, { log, position }: LogPosition): void {
  event.writeUIntBE(position, event.writeBigUInt64BE(log, eventHead), numberBytes);
}

/** Returns the event that ends a batch and records how far the store has applied a replicated log. */
export function positionEvent({ log, position, lastSession, lastBody }: ReplicaPosition): Buffer {
  const bytes = Buffer.alloc(lastForwardedAt + numberBytes);
  bytes[0] = EventType.position;
  bytes.writeUInt32BE(bytes.length - eventHead, 1);
  let at = bytes.writeBigUInt64BE(log, eventHead);
  for (const number of [position, lastSession, lastBody]) at = bytes.writeUIntBE(number, at, numberBytes);
  return bytes;
}
