import { MemoryUse } from "../../foundation/base/mod.ts";
import type { Qos } from "../../foundation/protocol/mod.ts";
import { type Readiness, type Subscription } from "../router/mod.ts";
import type { Publication } from "../../storage/store/mod.ts";
import { deliveryQos } from "./delivery/delivery-qos.ts";
import { admitsDormant, DeferredSweep, mayBeDormant, prefersSendQueue } from "./stored/dormant-queue.ts";
import { memberReadiness } from "./groups/member-readiness.ts";
import { admitted } from "./delivery/hooked-delivery.ts";
import type { Outbox } from "./queue/outbox.ts";
import { type ClientWriter, PublishFlag } from "./delivery/client-writer.ts";
import { newestValueKey } from "./queue/newest-values.ts";
import { admit, exceededLimit } from "./limits/queue-admission.ts";
import { expiryTimeOf } from "./limits/queue-policies.ts";
import { mayHaveQueued, willKey } from "./wills/queued-wills.ts";
import type { Receiver } from "./delivery/receiver.ts";
import { DropReason } from "./statistics.ts";
import { SendQueue } from "./queue/send-queue.ts";
import type { SessionContext } from "./session-context.ts";
import { SessionTimer } from "./lifecycle/session-timer.ts";
import { type ArmedWill, bytesOf, heapBytesOf } from "./wills/will.ts";
import { windowOf } from "./queue/window-sizes.ts";
import { Mailbox } from "./queue/mailbox.ts";
import { followsQos0, followsWill, putInOrder } from "./wills/will-queueing.ts";

/** A dormant queue is read whole for each sweep, so a longer queue keeps its indexes while there is memory. */
const restingMessagesMax = { always: 64, withoutCache: 1024 } as const;

/** The smallest Receive Maximum of common clients. */
const smallWindowMessages = 10;

/** A handoff does not carry expiry times. The client usually fetches its messages within this time. */
const handoffSweepMilliseconds = 60_000;

/**
 * The state of one client, online or offline: subscriptions, messages in flight in both directions, and the will (MQTT
 * 5.0 section 4.1). Parts are allocated lazily to keep idle sessions small.
 */
export class Session extends Mailbox implements Receiver {
  /** True if the configuration lets some QoS 0 messages wait in the queue. */
  readonly #mayQueueQos0: boolean;
  /** Null while the queue is empty or *dormant*: these objects would cost a fleet of offline devices much memory. */
  #queue: SendQueue | null = null;
  #sweep: DeferredSweep | null = null;
  /** True if it is known that no message of the dormant queue expires or can be replaced. */
  #isDormantKnown = false;
  /** QoS 2 identifiers that await PUBREL, each in one set. A connection's quota counts only `current` (section 4.9). */
  #received: { readonly earlier: Set<number>; readonly current: Set<number> } | null = null;
  #will: ArmedWill | null = null;
  /** Claim clock timestamp at which this shard claimed the session; 0 with a single shard. */
  claimedAt = 0;
  /** True once the session's latest connection to this shard has sent a PUBLISH. */
  hasPublished = false;
  #timer: SessionTimer | null = null;
  routeMark = 0;
  routeIndex = 0;

  constructor(clientId: string, context: SessionContext) {
    super(clientId, context);
    this.#mayQueueQos0 = context.settings.queuesQos0 === true || context.settings.newestValueFilters !== undefined;
  }

  get will(): ArmedWill | null {
    return this.#will;
  }

  set will(will: ArmedWill | null) {
    this.countWill(this.#will, will);
    this.#will?.forget?.();
    this.#will = will;
  }

  /** True if the session only holds the will of leftover input; see `SessionRegistry.standInFor`. */
  get isStandIn(): boolean {
    return false;
  }

  /** Removes and returns the will. Unlike the setter, this leaves the will's record in the store. */
  takeWill(): ArmedWill | null {
    const will = this.#will;
    this.countWill(will, null);
    this.#will = null;
    return will;
  }

  protected countWill(old: ArmedWill | null, will: ArmedWill | null): void {
    const { statistics } = this.context;
    const bytes = bytesOf(will) - bytesOf(old);
    statistics.memory.charge(heapBytesOf(will) - heapBytesOf(old), bytes);
    statistics.willBytes += bytes;
    statistics.tenants.count(this.tenant, "willBytes", bytes);
  }

  /** Monotonic milliseconds at which it ends, while offline. */
  get endsAt(): number {
    return this.#timer?.endsAt ?? Infinity;
  }

  /** Monotonic milliseconds at which its will is published, while offline. */
  get willAt(): number {
    return this.#timer?.willAt ?? Infinity;
  }

  /** Replaces the expiry and will deadlines of an offline session, and cancels its timer. */
  waitFor(endsAt: number, willAt: number): void {
    this.unschedule();
    this.#timer = endsAt === Infinity && willAt === Infinity ? null : new SessionTimer(this, endsAt, willAt);
  }

  /** Schedules `OfflineDeadlines.onWheel` for `due`, or by default for the earlier deadline. */
  schedule(due: number = Math.min(this.endsAt, this.willAt)): void {
    if (this.#timer !== null && due !== Infinity) this.context.loop.wheel.schedule(this.#timer, due);
  }

  /** Cancels the timer but keeps the deadlines. */
  unschedule(): void {
    if (this.#timer !== null) this.context.loop.wheel.cancel(this.#timer);
  }

  get sharedRoom(): number {
    return this.online ? this.queue.turns.room(this.queue.waiting) : 0;
  }

  /** Call after a shared group has chosen this member. */
  tookJob(): void {
    this.#queue?.turns.tookJob();
  }

  readinessFor(publication: Publication, member: Subscription): Readiness {
    return memberReadiness(this, publication, member);
  }

  /** True if QoS 0 messages are queued while the client is offline. */
  get queuesQos0(): boolean {
    return this.context.settings.queuesQos0 === true && this.outlivesConnection;
  }

  /**
   * Sends a message immediately if the client can take it, and queues it otherwise.
   * @param retain the RETAIN flag to send
   */
  deliver(publication: Publication, subscription: Subscription, retain: boolean): void {
    if (!this.mayReceive(publication.accessTopic)) return this.drop(DropReason.denied, publication);
    const { hooks } = this.context;
    const result =
      hooks.deliver === null ? publication : admitted(this.context, hooks.deliver, publication, subscription);
    if (result === null) this.drop(DropReason.hook, publication);
    else this.deliverAdmitted(result, subscription, retain);
  }

  /** Like {@link deliver}, for a message that has already passed the access rules and hooks. */
  deliverAdmitted(publication: Publication, subscription: Subscription, retain: boolean): void {
    const qos = deliveryQos(publication.qos, subscription.qos, this.qosMin);
    if (this.permissions?.receiveGate !== undefined && !this.#passesGate(publication, subscription, retain, qos))
      return;
    // QoS 1 and 2 are separate, so that this method can be inlined; see bench/publishing/publish-path.ts.
    if (qos !== 0) {
      if (this.#queue !== null) this.#queue.deliver(publication, subscription, retain, qos);
      else if (!this.#deliversDormant(publication, subscription, retain, qos))
        this.queue.deliver(publication, subscription, retain, qos);
      return;
    }
    this.#deliverWithoutAck(publication, subscription, retain);
  }

  /** True if the queue is entirely in the store, and has no {@link SendQueue}. */
  get isDormant(): boolean {
    return this.#queue === null && mayBeDormant(this);
  }

  /** True if there is memory for a send queue that a dormant queue could do without. */
  get #mayWake(): boolean {
    return this.context.statistics.memory.hasRoom(MemoryUse.cache);
  }

  /** Returns false if the send queue has to take the message. */
  #deliversDormant(publication: Publication, subscription: Subscription, retain: boolean, qos: Qos): boolean {
    const { durable } = this;
    if (durable === null || !this.isDormant) return false;
    const context = this.context;
    const key = newestValueKey(this, publication, subscription);
    const fits =
      exceededLimit(this, 1, publication.queuedBytes(subscription.identifiers)) === null &&
      !context.replays.lacksMemoryFor(this, publication, subscription);
    if (!fits || key !== null || !publication.durable || prefersSendQueue(this)) {
      const evicts = !fits && key === null && context.overflow.evicts(publication);
      if (this.#mayWake && !(evicts && !prefersSendQueue(this) && context.sweeps.defersTrim())) return false;
      if (!admitsDormant(this, durable, { publication, subscription, retain }, key)) return true;
    }
    const isFirst = durable.messages === 0;
    const expires = publication.messageExpiryInterval >= 0;
    this.#isDormantKnown = (isFirst || this.#isDormantKnown) && key === null && !expires;
    durable.describe(qos, retain, false);
    durable.record(context.storeOnly, publication, subscription, true);
    durable.cache(context.storeOnly, publication, this);
    if (publication.qos === 2) context.replays.noteLive(this, publication, subscription);
    // A short queue fits in the client's window, so nothing passes it. A will for a whole fleet then needs no memory.
    if (durable.messages > smallWindowMessages && context.sessions.wills.mayBeWill(publication) && this.#mayWake)
      this.openWillIndex().add(willKey(publication), "will", durable.lastSequence, durable.loadedTo);
    if (expires) this.sweepAt(expiryTimeOf(publication));
    if (isFirst || this.tenant !== null) this.countDormant();
    context.filling.grown(this);
    return true;
  }

  /** Has the messages that no index covers swept by this time, in monotonic milliseconds. */
  sweepAt(time: number): DeferredSweep | null {
    if (time < (this.#sweep?.deadline ?? Infinity))
      this.context.sweeps.deadlines.set((this.#sweep ??= new DeferredSweep(this)), time);
    return this.#sweep;
  }

  /** See {@link SendQueue.reclaim}. A dormant queue waits for the turn of its sweep. */
  reclaim(): boolean {
    return this.isDormant ? (this.#sweep?.deadline ?? Infinity) <= this.context.now() : this.queue.reclaim();
  }

  /** Makes the queue dormant, unless its objects are worth their memory. Never call from within the send queue. */
  rest(): "released" | "busy" | "needed" {
    if (this.#queue === null || !mayBeDormant(this)) return "needed";
    const isWanted = this.#mayWake
      ? this.queued > restingMessagesMax.always || this.usage.memoryBytes > 0 || prefersSendQueue(this)
      : this.queued > restingMessagesMax.withoutCache && this.context.statistics.memory.hasRoom(MemoryUse.state);
    const result = isWanted ? "needed" : this.#queue.release();
    if (typeof result === "string") return result;
    this.sweepAt(result.sweepAt);
    this.#isDormantKnown = result.needsNoIndex;
    this.#queue = null;
    this.replaceOutbox(null);
    this.durable?.releaseReader();
    this.usage.update();
    return "released";
  }

  /** Call when a session with queued messages has been restored. */
  queueRestored(): void {
    const needsPolicy = prefersSendQueue(this) || exceededLimit(this, 0, 0) !== null;
    if (this.isDormant && !(needsPolicy && this.#mayWake)) this.countDormant();
    else this.queue.restored();
  }

  /** Returns false if the receive gate has denied the message, or if the message now waits for a decision. */
  #passesGate(publication: Publication, subscription: Subscription, retain: boolean, qos: Qos): boolean {
    const { writer } = this;
    // Messages for an offline client pass the gate when they leave the queue.
    if (writer === null) return true;
    const isAllowed = this.maySend(writer, publication, qos);
    if (isAllowed === false) this.drop(DropReason.denied, publication);
    if (isAllowed !== null) return isAllowed;
    if (qos > 0) this.queue.enqueue(publication, subscription, retain);
    else if (!this.#queuesWithoutAck(publication, subscription, retain))
      this.queue.wait(writer, { publication, subscription, retain });
    return false;
  }

  #deliverWithoutAck(publication: Publication, subscription: Subscription, retain: boolean): void {
    if (this.#mayQueueQos0 && this.#queuesWithoutAck(publication, subscription, retain)) return;
    const { writer } = this;
    if (writer === null) return;
    if ((writer.congested || this.hasUnsent) && this.#postpones(writer, publication, subscription, retain)) return;
    this.sent(writer.sendPublish(publication, subscription, retain ? PublishFlag.retain : 0, 0), publication);
  }

  /** Returns true if a QoS 0 message has to wait, or is dropped. Separate, so that the usual path can be inlined. */
  #postpones(writer: ClientWriter, publication: Publication, subscription: Subscription, retain: boolean): boolean {
    // A will that has to wait joins the queue, where it passes nothing and outlives the connection.
    const joinsQueue = this.context.sessions.wills.mayBeWill(publication)
      ? writer.congested || this.waitingBytes > 0 || mayHaveQueued(this, publication.publisherId)
      : followsWill(this.queue, publication);
    if (joinsQueue && writer.holdLive?.(publication, subscription, retain) === true) return true;
    if (joinsQueue && putInOrder(this.queue, publication, subscription, retain)) return true;
    // Without room there, it may pass messages of a higher QoS, but no older value of its own.
    if (!joinsQueue || !followsQos0(this.queue, publication))
      return this.queue.postpones(writer, publication, subscription, retain);
    this.drop(DropReason.slowConsumer, publication);
    return true;
  }

  /** The size of the QoS 0 messages that wait for the connection. */
  get waitingBytes(): number {
    return this.#queue?.waiting?.bytes ?? 0;
  }

  /** True if messages of any QoS wait in this session. */
  get hasUnsent(): boolean {
    return this.queued > 0 || this.waitingBytes > 0;
  }

  /** Detaches the connection. */
  disconnect(): void {
    this.writer = null;
    this.#queue?.waiting?.clear();
    this.accountQueuedBytes();
  }

  /** Returns true if a QoS 0 message goes to the queue: for an offline client, or to be replaced by a newer value. */
  #queuesWithoutAck(publication: Publication, subscription: Subscription, retain: boolean): boolean {
    const { writer } = this;
    // After a reconnect, new messages must not overtake the queued ones.
    const isKept = this.queuesQos0 && (writer === null || this.queued > 0);
    const isBehind = writer !== null && (writer.congested || writer.isLagging === true || this.hasUnsent);
    if (!isKept && (!isBehind || newestValueKey(this, publication, subscription) === null)) return false;
    if (writer?.holdLive?.(publication, subscription, retain) === true) return true;
    if (this.persistent && !this.context.journal.acceptsData) this.drop(DropReason.storeRefused, publication);
    else if (!this.#deliversDormant(publication, subscription, retain, 0))
      this.queue.enqueue(publication, subscription, retain);
    writer?.pumpLater();
    return true;
  }

  /** See {@link SendQueue.pump}. */
  pump(): boolean {
    return (this.#queue !== null || this.queued > 0) && this.#sweep?.holdsClient() !== true && this.queue.pump();
  }

  /** The send queue, which the first access creates. */
  get queue(): SendQueue {
    return this.#queue ?? this.#openQueue();
  }

  #openQueue(): SendQueue {
    const isInherited = !this.#isDormantKnown && this.unloaded > 0;
    const queue = (this.#queue = new SendQueue(this, isInherited ? "inherited" : "known"));
    this.#isDormantKnown = false;
    if (this.queued > 0 || !this.online) queue.account();
    return queue;
  }

  /** Packet identifiers of all QoS 2 messages that wait for their PUBREL. */
  unreleasedIds(): number[] {
    return this.#received === null ? [] : [...this.#received.earlier, ...this.#received.current];
  }

  /** Adopts the outgoing messages and received packet identifiers of a handed-off session. */
  takeOn(outbox: Outbox | null, received: readonly number[]): void {
    for (const packetId of received) this.receivedBefore(packetId);
    this.replaceOutbox(outbox);
    if (outbox === null && this.unloaded === 0) this.#dropQueue();
    else this.queue.reset();
    // Expired messages must not use up a limit that other queues share.
    const delay = !this.persistent || this.tenant !== null ? 0 : this.isInProcess ? Infinity : handoffSweepMilliseconds;
    if (this.queued > 0) this.sweepAt(this.context.now() + delay);
  }

  /** Marks all unacknowledged messages for resending after a reconnect. */
  rewind(): void {
    this.outbox?.rewind();
    this.#received?.current.forEach((packetId) => this.receivedBefore(packetId));
  }

  /** Notes the packet identifier of a QoS 2 message from an earlier connection. */
  receivedBefore(packetId: number): void {
    (this.#received ??= { earlier: new Set(), current: new Set() }).earlier.add(packetId);
    this.#received.current.delete(packetId);
  }

  /** Frees the stored messages beyond the first `kept`, and an empty outbox, after the client has disconnected. */
  evict(kept: number = windowOf(this, "stored")): void {
    if (this.durable !== null && this.outbox !== null) {
      this.outbox.rewind();
      this.durable.evict(this.outbox, kept);
      if (this.outbox.queued === 0) this.replaceOutbox(null);
      this.#queue?.account();
    }
    if (this.outbox === null && this.queued === 0) this.#dropQueue();
  }

  #dropQueue(): void {
    this.forgetWills();
    this.#queue?.reset();
    this.#queue = null;
    this.countDormant();
    if (this.#sweep !== null) this.context.sweeps.deadlines.set(this.#sweep, Infinity);
    this.#sweep = null;
  }

  /** Releases the state of an ended session, in case references to the session remain. */
  clear(): void {
    this.context.filling.forget(this);
    this.context.replays.forget(this);
    this.durable?.leave();
    this.durable = null;
    this.#received = null;
    this.will = null;
    this.takeOn(null, []);
  }

  /** QoS 2 messages received on this connection and not yet released. */
  get unreleased(): number {
    return this.#received?.current.size ?? 0;
  }

  /** Records a QoS 2 PUBLISH. Returns false for a duplicate, whose identifier awaits PUBREL [MQTT-4.3.3-10]. */
  receive(packetId: number): boolean {
    if (this.hasReceived(packetId)) return false;
    (this.#received ??= { earlier: new Set(), current: new Set() }).current.add(packetId);
    this.durable?.log.taken(this.durable.session, packetId);
    return true;
  }

  /** True if a QoS 2 PUBLISH with this identifier waits for its PUBREL. */
  hasReceived(packetId: number): boolean {
    const ids = this.#received;
    return ids !== null && (ids.current.has(packetId) || (ids.earlier.size > 0 && ids.earlier.has(packetId)));
  }

  /** Frees a packet identifier after PUBREL, or after we sent a failure PUBREC. Returns false if it was unknown. */
  release(packetId: number): boolean {
    const ids = this.#received;
    const known = ids !== null && (ids.current.delete(packetId) || ids.earlier.delete(packetId));
    if (known) this.durable?.log.released(this.durable.session, packetId);
    return known;
  }

  /** Returns true if the queue is full, and must not lose this QoS 1 or 2 message. Ignores the access rules. */
  refuses(publication: Publication, subscription: Subscription): boolean {
    if (!this.context.overflow.refuses(publication) || (!this.online && !this.outlivesConnection)) return false;
    if (subscription.qos === 0) return false;
    if ((!this.isDormant || this.#mayWake) && this.queue.canSendNow(subscription)) return false;
    const key = newestValueKey(this, publication, subscription);
    const admission = admit(this, this.isDormant ? this : this.queue, { publication, subscription }, key);
    return admission !== "fits" && admission !== "provisional";
  }

  /** See {@link SendQueue.account}. */
  accountQueuedBytes(): void {
    if (this.#queue !== null || this.queued > 0) this.queue.account();
    else this.countDormant();
  }
}
