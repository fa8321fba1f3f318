import type { Qos, TopicName } from "../../../foundation/protocol/mod.ts";
import type { SubscriptionOrigins } from "../subscription-origins.ts";
import type { DeliveryOptions, Subscription } from "../../router/mod.ts";
import type { Publication } from "../../../storage/store/mod.ts";
import type { Session } from "../session.ts";

/** The result of sending a PUBLISH. */
export const SendResult = {
  sent: 0,
  /** Larger than the client's Maximum Packet Size: counts as delivered [MQTT-3.1.2-25]. */
  tooLarge: 1,
  /** The topic is outside the client's mount point: counts as delivered. */
  outside: 2,
} as const;

/** One of {@link SendResult}'s values. */
export type SendResult = (typeof SendResult)[keyof typeof SendResult];

/** See {@link ClientWriter.admitQos0}. */
export type Qos0Admission = "burst" | "wait" | "unready" | "slow" | "throttled";

/** The connection that takes over a session. */
export interface Successor {
  readonly cleanStart: boolean;
  /** True if the connection may have published by now, so that the old connection's messages count as dropped. */
  readonly isLate: boolean;
}

/** A snapshot of the bytes that wait to be sent to a client. */
export interface OutputUsage {
  readonly copiedBytes: number;
  /** The bytes of large payloads, which are sent without a copy. */
  readonly referencedBytes: number;
  /** Grows when the socket takes a part of a message. */
  readonly written: number;
}

/** A session's interface to the connection that currently serves its client. */
export interface ClientWriter {
  /** The result of authentication. Absent for an in-process client. */
  readonly identity?: { readonly userName: string | null };
  /** Null if all subscriptions are the client's own. */
  readonly origins?: SubscriptionOrigins | null;
  /** Checks the messages that may have been queued for another user. After null, it calls {@link pumpLater}. */
  readonly inherited?: { readonly isOfOtherUser: boolean; decide(topic: TopicName, qos: Qos): boolean | null } | null;
  /** Maximum number of QoS 1 and 2 messages in flight: the lower of the client's Receive Maximum and our limit. */
  readonly sendQuota: number;
  /** Maximum number of QoS 2 messages among them. Default: no separate limit. */
  readonly qos2Quota?: number;
  /** True while the output backlog is too large to add more. */
  readonly congested: boolean;
  /** True if the socket has refused output, even below the limit of {@link congested}. A drain pumps the session. */
  readonly isLagging?: boolean;
  /**
   * What becomes of a QoS 0 message that cannot simply be sent. Default: `unready`, or `slow` while congested.
   * * `burst`: the message may be sent although the writer is congested.
   * * `wait`: the message should wait, so that responses can pass it.
   * * `unready`: the message has to wait.
   * * `slow`, `throttled`: the message is dropped.
   */
  admitQos0?(): Qos0Admission;
  /** Returns false if {@link sendPublish} would not send the message. Default: true. */
  canSend?(publication: Publication, options: DeliveryOptions, qos: Qos): boolean;
  /**
   * Sends a PUBLISH.
   * @param flags the low four bits of the fixed header: {@link PublishFlag}
   * @param packetId 0 at QoS 0
   */
  sendPublish(publication: Publication, options: DeliveryOptions, flags: number, packetId: number): SendResult;
  /**
   * Buffers a live message until the client has received its pending retained messages, then passes it to
   * `Session.deliverAdmitted`. Returns false if the message need not wait or the buffer is full.
   */
  holdLive?(publication: Publication, subscription: Subscription, retain: boolean): boolean;
  /** The buffer of {@link holdLive}. Call `leave` before the session loses this writer. */
  readonly live?: { leave(session: Session): void } | null;
  /** The client's subscriptions to streams and work queues, and the number of their unacknowledged messages. */
  readonly consumers?: { readonly inflight: number; claimsTurn(): boolean } | null;
  /** Pumps the session in a later turn, when output space or data from the store is available. */
  pumpLater(): void;
  /** Absent for an in-process client. */
  readonly output?: OutputUsage;
  /** Closes the connection, because other clients wait for the memory of its unacknowledged messages. */
  closeStalled?(): void;
  /** Sends PUBREL. */
  sendPubrel(packetId: number): void;
  /** True if the client has closed the connection, which then no longer counts towards its tenant's quota. */
  readonly isUncounted?: boolean;
  /** When the client was accepted, in milliseconds since 1970. */
  readonly connectedAt?: number;
  /** `poll` reads the socket now, and then calls `done`. Returns false instead if a takeover would read it. */
  readonly input?: { poll(done: () => void): boolean };
  /** Call directly before a takeover, so that the messages that the client has already sent are still published. */
  beforeTakeover?(by: Successor): void;
  /** After {@link beforeTakeover}, holds the will that follows those messages. */
  readonly leftover?: { readonly standIn: Session | null } | null;
  /** Closes the connection after a session takeover (MQTT 5.0: with DISCONNECT 0x8E). */
  takenOver(by?: { readonly cleanStart: boolean }): void;
}

/** Bits of `flags` in {@link ClientWriter.sendPublish}, laid out as in the fixed header (MQTT 5.0 section 3.3.1). */
export const PublishFlag = { retain: 1, qos1: 2, qos2: 4, dup: 8 } as const;
