import { heapCost } from "../../../foundation/base/mod.ts";
import { messageMemoryBytes, type Publication } from "../../../storage/store/mod.ts";

/** A will that is published when its connection ends and its delay has elapsed. */
export interface ArmedWill {
  readonly publication: Publication;
  /** Seconds between the end of the connection and the publication (MQTT 5.0 section 3.1.3.2.2). */
  readonly delaySeconds: number;
  /** Deletes the stored will of a session that is not itself stored; see `LastWill`. */
  forget?: () => void;
  /** Returns true if the will's client, which is offline, has lost its access. */
  isRevoked?: () => boolean;
  /** Only for a will from the store: the encoded last connection of its session, or empty if that is unknown. */
  restoredConnection?: string;
  /** True if the delay is the grace period after a node failure, which even a Clean Start ends without the will. */
  readonly hasGrace?: boolean;
}

/** Returns the memory that a pending will uses, in bytes. */
export function bytesOf(will: ArmedWill | null): number {
  return will === null ? 0 : will.publication.keptBytes + messageMemoryBytes;
}

/** Returns the part of {@link bytesOf} that is in the heap. */
export function heapBytesOf(will: ArmedWill | null): number {
  return will === null ? 0 : heapCost.message + will.publication.topic.name.length;
}
