import type { TopicFilter, TopicName } from "../../../foundation/protocol/mod.ts";
import type { ClockSteps } from "../clock-steps.ts";
import type { DestinationDefinition, GroupIdentity, QueueTotals, SlotWorkers, StreamCursor } from "./destination.ts";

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
  /** Creates or updates a destination. Only an import sets `declaredBy`; see `Destination`. */
  | {
      readonly kind: "define";
      readonly definition: DestinationDefinition;
      readonly declaredBy?: readonly string[];
      /** The command has no effect if the tenant's other destinations reserve more bytes. */
      readonly othersBytesMax?: number;
      /** The time until which the previous age limit applies. Default: the time of the store's latest message. */
      readonly now?: number;
    }
  /** Replaces the destinations that a node's configuration declares. */
  | {
      readonly kind: "declare";
      readonly node: string;
      readonly definitions: readonly DestinationDefinition[];
      /** As in `define`. */
      readonly now?: number;
      /** True when a standalone broker starts. The new limits then cover its downtime, in which nothing was removed. */
      readonly isStartup?: boolean;
    }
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
      /** Only in a consumer group: references that are removed like `expired`, but are not counted. */
      readonly obsolete?: readonly number[];
    }
  /** Replaces the workers of the recording slot. */
  | { readonly kind: "workers"; readonly id: number; readonly workers: SlotWorkers }
  /** Releases the claims of the recording slot's previous shard, and the claims of all slots from `slotsEnd` on. */
  | { readonly kind: "restart"; readonly slotsEnd: number | null }
  /** Moves dead letters back into their queue, or deletes them. With `complete` they count as acknowledged. */
  | { readonly kind: "retry" | "discard" | "complete"; readonly id: number; readonly offsets: readonly number[] }
  /** Since log version 2: deletes messages and dead letters of a queue, even messages in flight. */
  | { readonly kind: "purge"; readonly id: number; readonly offsets: readonly number[] }
  /** Since log version 2: erases the matching messages before an offset. `messages` is added to the purge total. */
  | {
      readonly kind: "erase";
      /** The first retained offset. Older messages must not return into the space that the purge frees. */
      readonly first?: number;
      readonly id: number;
      readonly filter: TopicFilter | null;
      readonly before: number;
      readonly messages: number;
    }
  /** Since log version 2: creates a consumer group unless it exists or a limit is reached. A reset replaces it. */
  | { readonly kind: "group"; readonly group: GroupIdentity; readonly offset: number; readonly isReset?: boolean }
  /** Since log version 2: extends the window of a consumer group to `to`, if the window still ends at `from`. */
  | {
      readonly kind: "fill";
      readonly id: number;
      readonly from: number;
      readonly to: number;
      readonly references: readonly (readonly [offset: number, topic: TopicName])[];
      /** Messages in the range that retention has deleted. */
      readonly lost: number;
    }
  /** For an import: appends offsets whose messages were erased. */
  | { readonly kind: "gap"; readonly id: number; readonly count: number }
  /** For an import: raises the offset of the next message, and in a stream the lower bound of its timestamp. */
  | { readonly kind: "advance"; readonly id: number; readonly offset: number; readonly timestamp: number }
  /** For an import: replaces the history of the clock. */
  | { readonly kind: "clockSteps"; readonly steps: ClockSteps }
  /** For an import: sets the totals of a queue. */
  | { readonly kind: "totals"; readonly id: number; readonly totals: QueueTotals }
  /** For an import: sets the failed attempts of a queue message. With a `failure`, it becomes a dead letter. */
  | {
      readonly kind: "attempted";
      readonly id: number;
      readonly offset: number;
      readonly attempts: number;
      readonly failure: DeliveryFailure | null;
      readonly failedAt: number;
    };
