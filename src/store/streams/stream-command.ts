import type { DestinationDefinition, StreamCursor } from "./destination.ts";

/** Why the delivery of a queue message has failed. */
export type DeliveryFailure = "rejected" | "timeout" | "disconnected";

/** A claimed message that its worker has not acknowledged. */
export interface Release {
  readonly offset: number;
  /** The claim that granted the message. The release has no effect if the message was claimed again since. */
  readonly claim: number;
  /** Null if the worker is not at fault, so that the attempt does not count. */
  readonly failure: DeliveryFailure | null;
  /** Identifies the worker, so that the redelivery can go to another worker. */
  readonly worker: string;
}

/**
 * A change of streams or queues, recorded as a JSON event. Its effect depends only on the events before it, never on a
 * node's clock, so every replica reaches the same state. Times are store time in milliseconds.
 */
export type StreamCommand =
  /** Creates or updates a destination. A new destination starts at `firstOffset` (default 0). */
  | {
      readonly kind: "define";
      readonly definition: DestinationDefinition;
      readonly firstOffset?: number;
      /** The command has no effect if the tenant's other destinations reserve more bytes. */
      readonly othersBytesMax?: number;
    }
  /** Replaces the destinations that a node's configuration declares. */
  | { readonly kind: "declare"; readonly node: string; readonly definitions: readonly DestinationDefinition[] }
  /** With `ifNext`, has no effect unless that is still the destination's next offset. */
  | { readonly kind: "delete"; readonly id: number; readonly ifNext?: number }
  | { readonly kind: "cursor"; readonly cursor: StreamCursor }
  /** Grants the recording slot the first `count` of `offsets` that are still available. */
  | {
      readonly kind: "claim";
      readonly id: number;
      readonly claim: number;
      readonly now: number;
      /** Milliseconds by which the clocks of two nodes may differ, and by which the claim lapses later. Default: 0. */
      readonly skew?: number;
      readonly count: number;
      readonly offsets: readonly number[];
    }
  /** Removes acknowledged and expired messages from a queue, and releases others. */
  | {
      readonly kind: "settle";
      readonly id: number;
      readonly now: number;
      readonly acknowledged: readonly number[];
      readonly expired: readonly number[];
      readonly released: readonly Release[];
    }
  /** Releases the claims of the recording slot's previous shard, and the claims of all slots from `slotsEnd` on. */
  | { readonly kind: "restart"; readonly slotsEnd: number | null }
  /** Moves dead letters back into their queue, or deletes them. */
  | { readonly kind: "retry" | "discard"; readonly id: number; readonly offsets: readonly number[] };
