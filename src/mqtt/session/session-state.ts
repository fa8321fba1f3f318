import type { Qos, TopicFilter } from "../../foundation/protocol/mod.ts";
import type { RoutedOptions } from "../router/mod.ts";
import type { Publication, StateRecord, ReplayMark } from "../../storage/store/mod.ts";
import type { OutState, StoredName } from "./queue/outbox.ts";
import type { ArmedWill } from "./wills/will.ts";
import type { DurableQueue } from "./stored/durable-queue.ts";

/** A subscription as plain data. */
export interface SavedSubscription {
  readonly filter: TopicFilter;
  readonly shareName: string | null;
  readonly options: RoutedOptions;
  /** Subscription Identifier; 0 if none. */
  readonly identifier: number;
  /** See `UnfinishedReplays`. Default: `finished`. */
  readonly replay?: ReplayMark;
}

/** The delivery options of a queued message, as plain data. */
export interface SavedDeliveryOptions {
  /** Index of the session's subscription; -1 if it was removed or several subscriptions were merged. */
  readonly subscription: number;
  readonly identifiers: readonly number[] | null;
}

/** A queued or in-flight message. */
export interface SavedMessage extends Readonly<Omit<StoredName, "handle">> {
  readonly state: OutState;
  /** 0 if the message has not been sent yet. */
  readonly packetId: number;
  readonly qos: Qos;
  readonly retain: boolean;
  /** Null if the client has already received the message. */
  readonly publication: Publication | null;
  /** Index into {@link SessionState.options}. */
  readonly options: number;
  /** True if the message is stored. */
  readonly isStored: boolean;
  /** Present only on the saving shard. After a cancelled handoff, the message may still have to wait for its commit. */
  readonly handle?: number;
}

/** The stored part of a session; see `DurableQueue`. */
export interface StoredPart extends Readonly<Pick<DurableQueue, Cursor | "session" | "expirySeconds" | "hasWill">> {
  /** Present only on the saving shard: true if deletions from the queue may be uncommitted. */
  readonly isUnsettled?: boolean;
  /** Present only on the saving shard. After a cancelled handoff, the session's creation may still be uncommitted. */
  readonly begunAt?: number;
}

type Cursor = "lastSequence" | "loadedTo" | "sentTo" | "unsureCount" | "unsureTo" | "messages" | "bytes";

/** The complete state of a session as plain data, sent between shards in a handoff. */
export interface SessionState {
  readonly clientId: string;
  /** Seconds. */
  readonly expirySeconds: number;
  /** Milliseconds until the session expires; Infinity if it never does. */
  readonly endsIn: number;
  /** Milliseconds until the will is published; Infinity if there is none. */
  readonly willIn: number;
  readonly will: ArmedWill | null;
  /** See `Session.lastConnection`. */
  readonly lastConnection: string;
  /** Packet identifiers of QoS 2 messages from the client that wait for their PUBREL. */
  readonly received: readonly number[];
  readonly subscriptions: readonly SavedSubscription[];
  /** Only the session of a flow or bridge has records. */
  readonly records: readonly StateRecord[];
  readonly options: readonly SavedDeliveryOptions[];
  /** In sending order. */
  readonly messages: readonly SavedMessage[];
  /** See `QueuedWills.keys`. Absent if there are none. */
  readonly willKeys?: readonly string[];
  /** See `ReplayPosition.records`. Absent if there are none. */
  readonly replayRecords?: readonly string[];
  /** The identifier that the next message gets. */
  readonly nextPacketId: number;
  /** Null if the session is not stored. */
  readonly stored: StoredPart | null;
}
