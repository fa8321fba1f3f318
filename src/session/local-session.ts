import { eventTopicOf, isEventRoute, type Qos, qualified, tenantOf } from "../protocol/mod.ts";
import type { Subscription } from "../router/mod.ts";
import { MessageSlab, Publication, type StateRecord } from "../store/mod.ts";
import type { SessionContext } from "./session-context.ts";
import { Session } from "./session.ts";
import type { QueueLimits } from "./settings.ts";
import { DropReason, dropReasonNames } from "./statistics.ts";

const reservedPrefixes = ["$flow/", "$dead/", "$births/", "$bridge/"] as const;

/** The session that stores which flows run in other slots. No flow can have this name. */
export const placementsClientId = "$flow/$/placements";

/** For messages that were already accepted, and for sessions whose client has not set its limits yet. */
const noLimits: QueueLimits = { queuedMessagesMax: Infinity, storedMessagesMax: 0, queuedBytesMax: Infinity };

/**
 * Returns true for identifiers reserved for in-process clients. A network client with such an identifier would take
 * over the session and its messages.
 */
export function isReservedClientId(clientId: string): boolean {
  return clientId.startsWith("$") && reservedPrefixes.some((prefix) => clientId.startsWith(prefix));
}

/**
 * The session of an in-process client. It never expires, queues messages of every QoS while its client is offline, and
 * never reuses a sequence number, even after a crash.
 */
export class LocalSession extends Session {
  /** QoS 0 messages would be dropped while the client is offline, and most sensors publish at QoS 0. */
  override get qosMin(): Qos {
    return 1;
  }

  /** The client acknowledges only after a sink has accepted the message or an operator has handled it. */
  protected override get acknowledgesQuickly(): boolean {
    return false;
  }

  readonly isInternal: boolean = true;
  /** Number of dropped messages, by {@link DropReason}. */
  readonly dropped: Float64Array = new Float64Array(dropReasonNames.length);
  /** True to reject a message that does not fit, instead of dropping it. */
  refusesWhenFull = false;
  /** Returns true for messages that the client filters out, which never cause a rejection. */
  filtersOut: (publication: Publication) => boolean = () => false;
  /** Returns true for messages that are queued even if the queue or the store is full. */
  mustKeep: ((publication: Publication) => boolean) | null = null;
  /** By {@link keyOf}. */
  #records = new Map<string, StateRecord>();
  readonly #slab = new MessageSlab();
  #isFull = false;
  readonly #noteFull: SessionContext["noteFull"];

  constructor(clientId: string, context: SessionContext) {
    super(clientId, context);
    this.#noteFull = context.noteFull;
    // After a restart, other shards deliver acknowledged messages before the client has set its limits. With the
    // default limits for network clients, a long queue would drop all of them.
    this.queueLimits = noLimits;
  }

  /** The state that a flow or bridge keeps in this session. */
  get records(): readonly StateRecord[] {
    return [...this.#records.values()];
  }

  /** Adds a record that is already stored. */
  restoreRecord(record: StateRecord): void {
    this.#records.set(keyOf(record), record);
  }

  /** Replaces all records, and stores the changes. */
  replaceRecords(records: readonly StateRecord[]): void {
    const { durable } = this;
    const before = this.#records;
    this.#records = new Map(records.map((record) => [keyOf(record), record]));
    if (durable === null) return;
    for (const [key, record] of before) {
      if (!this.#records.has(key)) durable.log.stateRecord(durable.session, record, "unrecorded");
    }
    for (const [key, record] of this.#records) {
      if (!before.has(key)) durable.log.stateRecord(durable.session, record, "recorded");
    }
  }

  /** Prepares a handoff. The queue accepts all messages until its client sets the limits on the new shard. */
  liftLimits(): void {
    this.queueLimits = noLimits;
    this.refusesWhenFull = false;
    this.noteRoom();
  }

  /** Notifies the dispatcher when the queue becomes full or has space again. */
  noteRoom(): void {
    const isFull = this.refusesWhenFull && !this.#hasCapacityAfter(0);
    if (isFull === this.#isFull) return;
    this.#isFull = isFull;
    this.#noteFull(isFull);
  }

  /**
   * Returns true if publishers on other shards must be rejected.
   * @param arriving number of acknowledged messages in transit to this shard that may be for this queue
   */
  refusesOthers(arriving: number): boolean {
    if (!this.refusesWhenFull) return false;
    return !this.#hasCapacityAfter(arriving) || (this.durable === null && !super.hasMemoryFor(0));
  }

  #hasCapacityAfter(arriving: number): boolean {
    const { queuedMessagesMax, storedMessagesMax, queuedBytesMax } = this.queueLimits;
    // Unacknowledged messages count towards the limit.
    return this.load + arriving < queuedMessagesMax + storedMessagesMax && this.queuedBytes < queuedBytesMax;
  }

  /** Queue usage from 0 to 1. Without a store, the shared memory limit may be reached first. */
  get filled(): number {
    const { queuedMessagesMax, storedMessagesMax, queuedBytesMax } = this.queueLimits;
    const own = Math.max(this.load / (queuedMessagesMax + storedMessagesMax), this.queuedBytes / queuedBytesMax);
    return Math.min(1, this.durable === null ? Math.max(own, this.memoryFilled) : own);
  }

  /** The message that fills the queue is not rejected, so it must fit. */
  override hasRoomFor(bytes: number): boolean {
    return this.refusesWhenFull ? this.queuedBytes < this.queueLimits.queuedBytesMax : super.hasRoomFor(bytes);
  }

  override drop(reason: DropReason, publication: Publication): void {
    this.dropped[reason] = (this.dropped[reason] as number) + 1;
    super.drop(reason, publication);
  }

  /** Returns true if the message must be rejected because this queue would drop it. */
  refuses(publication: Publication): boolean {
    if (!this.refusesWhenFull) return false;
    const isFull = this.#isFull || (this.durable === null && !super.hasMemoryFor(publication.keptBytes));
    return isFull && !this.filtersOut(publication);
  }

  /** Without a store, other queues may use up the memory after the message was accepted. */
  protected override hasMemoryFor(bytes: number): boolean {
    return (this.durable === null && this.queueLimits === noLimits) || super.hasMemoryFor(bytes);
  }

  protected override keep(publication: Publication): Publication {
    return publication.keepBriefly(this.#slab);
  }

  /** The client reads each message from the outbox, so packing it would only add a copy. */
  protected override keepSent(publication: Publication): Publication {
    return this.keep(publication);
  }

  override deliver(routed: Publication, subscription: Subscription, retain: boolean): void {
    const isEvent = isEventRoute(routed.topic.name);
    const publication = isEvent ? withEventTopic(routed) : routed;
    if (this.mustKeep?.(publication) === true) return this.#deliver(publication, subscription, noLimits, retain);
    const { durable } = this;
    // Durable QoS 1 and 2 messages were already rejected by the dispatcher. All others are dropped here.
    const isRefused = durable?.refuses === true && (publication.qos === 0 || !publication.durable);
    if (isRefused) return this.drop(DropReason.storeRefused, publication);
    // The publisher was not rejected and is acknowledged, because other shards learn of a full queue with a delay.
    // A client event has no publisher to reject, so nothing else would keep the queue within its limits.
    const isAccepted = this.refusesWhenFull && publication.qos > 0 && !isEvent;
    // Unacknowledged messages count towards the limit here too.
    if (!isAccepted && !this.#hasCapacityAfter(0) && !this.filtersOut(publication)) {
      return this.drop(DropReason.queueFull, publication);
    }
    this.#deliver(publication, subscription, isAccepted ? noLimits : this.queueLimits, retain);
  }

  /**
   * Moves a message here from another in-process session, which removes it in the same turn. This always succeeds, even
   * while the store is failing or full, because both changes are committed atomically. The message has already passed
   * the `deliver` hooks.
   */
  takeOver(publication: Publication, subscription: Subscription): void {
    const { queueLimits } = this;
    this.durable?.reserve();
    this.queueLimits = noLimits;
    this.deliverAdmitted(publication, subscription, false);
    this.queueLimits = queueLimits;
    if (this.refusesWhenFull) this.noteRoom();
  }

  /** Like {@link deliver}, but never drops the message for lack of room. The caller limits the queue. */
  deliverUnlimited(publication: Publication, subscription: Subscription): void {
    this.#deliver(publication, subscription, noLimits, publication.retain);
  }

  #deliver(publication: Publication, subscription: Subscription, limits: QueueLimits, retain: boolean): void {
    const { queueLimits } = this;
    this.durable?.reserve();
    this.queueLimits = limits;
    super.deliver(publication, subscription, retain);
    this.queueLimits = queueLimits;
    if (this.refusesWhenFull) this.noteRoom();
  }
}

function keyOf({ kind, value }: StateRecord): string {
  return `${kind} ${value}`;
}

/** Returns a copy of a routed client event with the topic that flows see. */
function withEventTopic(routed: Publication): Publication {
  const { payload, qos, retain, messageExpiryInterval, receivedAt, publisherId, userName } = routed;
  const name = qualified(tenantOf(publisherId), eventTopicOf(routed.topic.name));
  const head = { qos, retain, messageExpiryInterval, receivedAt, publisherId, userName };
  const event = new Publication({
    ...head,
    topic: { name, bytes: Buffer.from(name) },
    properties: Buffer.alloc(0),
    payload,
  });
  event.durable = routed.durable;
  return event;
}
