import type { Permissions } from "../../security/authentication/mod.ts";
import { MemoryUse } from "../../foundation/base/mod.ts";
import type { Qos, TopicFilter, TopicName } from "../../foundation/protocol/mod.ts";
import { type Readiness, type Subscription, withoutNoLocal } from "../router/mod.ts";
import type { KeptMessage, Publication } from "../../storage/store/mod.ts";
import { deliveryQos } from "./delivery-qos.ts";
import { admitsDormant, DeferredSweep, mayBeDormant, prefersSendQueue } from "./dormant-queue.ts";
import type { DurableQueue } from "./durable-queue.ts";
import { countUnread, dropMessage } from "./drop-message.ts";
import { memberReadiness } from "./groups/member-readiness.ts";
import { admitted } from "./hooked-delivery.ts";
import type { Outbox } from "./outbox.ts";
import { type ClientWriter, PublishFlag, SendResult } from "./client-writer.ts";
import { newestValueKey } from "./newest-values.ts";
import { QueueAccount } from "./queue-account.ts";
import { admit, exceededLimit } from "./queue-admission.ts";
import { expiryTimeOf } from "./queue-policies.ts";
import type { Receiver } from "./receiver.ts";
import type { QueueLimits } from "./settings.ts";
import { DropReason } from "./statistics.ts";
import { SendQueue } from "./send-queue.ts";
import { hasQueueRoom, type SessionContext } from "./session-context.ts";
import { SessionTimer } from "./session-timer.ts";
import { SubscriptionSet } from "./subscription-set.ts";
import { type ArmedWill, bytesOf, heapBytesOf } from "./will.ts";
import { windowOf } from "./window-sizes.ts";
import type { Tenant } from "./tenants.ts";

/** A dormant queue is read whole for each sweep, so a longer queue keeps its indexes while there is memory. */
const restingMessagesMax = { always: 64, withoutCache: 1024 } as const;

/** A handoff does not carry expiry times. The client usually fetches its messages within this time. */
const handoffSweepMilliseconds = 60_000;

/**
 * The state of one client, online or offline: subscriptions, messages in flight in both directions, and the will (MQTT
 * 5.0 section 4.1). Parts are allocated lazily to keep idle sessions small.
 */
export class Session implements Receiver {
  // Fields that every delivery reads come first, so that they share few CPU cache lines.
  /** The session key: the client identifier, qualified if the client has a tenant. */
  readonly clientId: string;
  readonly tenant: Tenant | null;
  /** The client's connection; null while the client is offline. */
  writer: ClientWriter | null = null;
  /** The client's permissions as of its last CONNECT; null if unrestricted. */
  permissions: Permissions | null = null;
  /** True if the configuration lets some QoS 0 messages wait in the queue. */
  readonly #mayQueueQos0: boolean;
  readonly context: SessionContext;
  /** Null while the queue is empty or *dormant*: these objects would cost a fleet of offline devices much memory. */
  #queue: SendQueue | null = null;
  /** `offline`: a dormant queue without a tenant, which counts in `Statistics.queues` and needs no account yet. */
  #account: QueueAccount | "offline" | "empty" = "empty";
  #sweep: DeferredSweep | null = null;
  /** True if it is known that no message of the dormant queue expires or can be replaced. */
  #isDormantKnown = false;
  /** The stored part of the session; null if the session is not stored. */
  durable: DurableQueue | null = null;
  /** Session Expiry Interval; 0 if the session ends with its connection. */
  expirySeconds = 0;
  queueLimits: QueueLimits;
  /** QoS 2 identifiers that await PUBREL. A connection's quota counts only its own identifiers (section 4.9). */
  #received: { readonly all: Set<number>; readonly current: Set<number> } | null = null;
  #will: ArmedWill | null = null;
  readonly subscriptions: SubscriptionSet = new SubscriptionSet();
  /** Claim clock timestamp at which this shard claimed the session; 0 with a single shard. */
  claimedAt = 0;
  /** True once the session's latest connection to this shard has sent a PUBLISH. */
  hasPublished = false;
  #timer: SessionTimer | null = null;
  routeMark = 0;
  routeIndex = 0;
  /** The result of `encodeLastConnection` while the client is offline; otherwise, or if it is unknown, empty. */
  lastConnection = "";
  /** Messages that the client lost since it last connected. Messages that rules or hooks withhold do not count. */
  lostMessages = 0;
  /** The registry's charge for this session; 0 once the session has left the registry. */
  heapBytes = 0;

  constructor(clientId: string, context: SessionContext) {
    this.clientId = clientId;
    this.tenant = context.statistics.tenants.of(clientId);
    this.context = context;
    this.queueLimits = context.settings;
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

  /** Sets the expiry and will deadlines of an offline session. */
  waitFor(endsAt: number, willAt: number): void {
    if (this.#timer === null && endsAt === Infinity && willAt === Infinity) return;
    this.#timer ??= new SessionTimer(this);
    this.#timer.endsAt = endsAt;
    this.#timer.willAt = willAt;
  }

  /** Schedules `SessionRegistry.onWheel` for `due`, or by default for the earlier deadline. */
  schedule(due: number = Math.min(this.endsAt, this.willAt)): void {
    if (this.#timer !== null && due !== Infinity) this.context.loop.wheel.schedule(this.#timer, due);
  }

  /** Cancels the timer but keeps the deadlines. */
  unschedule(): void {
    if (this.#timer !== null) this.context.loop.wheel.cancel(this.#timer);
  }

  /** Cancels the timer and clears the deadlines. */
  stopWaiting(): void {
    this.unschedule();
    this.#timer = null;
  }

  get persistent(): boolean {
    return this.durable !== null;
  }

  get online(): boolean {
    return this.writer !== null;
  }

  /** Minimum delivery QoS. */
  get qosMin(): Qos {
    return 0;
  }

  get load(): number {
    return this.queued + this.inflight;
  }

  /** Number of further QoS 1 and 2 messages that may be in flight; 0 while the client is offline. */
  get sendRoom(): number {
    const { writer } = this;
    return writer === null ? 0 : Math.max(0, this.outbox?.room(writer) ?? writer.sendQuota);
  }

  /** True if the client is connected, and has room for another QoS 1 or 2 message. */
  get isReady(): boolean {
    return this.queued < this.sendRoom && this.writer?.congested === false && this.#queue?.isWindowFull() !== true;
  }

  get sharedRoom(): number {
    return this.online ? this.queue.order.roomForJobs(this.context.order.offered) : 0;
  }

  readinessFor(publication: Publication, member: Subscription): Readiness {
    return memberReadiness(this, publication, member);
  }

  /** The filters whose QoS 1 and 2 messages wait in this session's queue. */
  get queuedFilters(): TopicFilter[] {
    return [...this.subscriptions].filter(({ qos, group }) => qos > 0 && group === null).map(({ node }) => node.filter);
  }

  /** Messages sent and not yet acknowledged. */
  get inflight(): number {
    return this.#queue?.outbox?.inflight ?? 0;
  }

  /** Number of queued messages that are only in the store. */
  get unloaded(): number {
    return this.durable?.messages ?? 0;
  }

  /** Number of queued messages, in memory and in the store. */
  get queued(): number {
    return (this.#queue?.outbox?.queued ?? 0) + this.unloaded;
  }

  /**
   * True if the client may acknowledge a message before it is written. The store then briefly delays the write, and
   * with it the publisher's acknowledgement.
   */
  get acknowledgesQuickly(): boolean {
    return true;
  }

  /** Returns a form of the message that stays valid until the client acknowledges it. */
  keep(publication: Publication): Publication {
    return this.persistent ? publication.keepPooled() : publication.keep();
  }

  /** Like {@link keep}, for a message that is sent immediately. A network client needs it again only for a resend. */
  keepSent(publication: Publication): KeptMessage {
    return publication.pack();
  }

  /** Remaining queue capacity, in messages. */
  get room(): number {
    return Math.max(0, this.queuedMessagesMax - this.queued);
  }

  get queuedMessagesMax(): number {
    const { queuedMessagesMax, storedMessagesMax } = this.queueLimits;
    return this.persistent ? queuedMessagesMax + storedMessagesMax : queuedMessagesMax;
  }

  /** Total bytes of the queued messages. */
  get queuedBytes(): number {
    return (this.#queue?.outbox?.queuedBytes ?? 0) + (this.durable?.bytes ?? 0);
  }

  /** Returns true if a message of this size fits within the session's byte limit. */
  hasRoomFor(bytes: number): boolean {
    return this.queuedBytes + bytes <= this.queueLimits.queuedBytesMax;
  }

  /** Returns true if a message of this size fits within the broker-wide memory limit for queues. */
  hasMemoryFor(bytes: number): boolean {
    const use = this.persistent ? MemoryUse.window : MemoryUse.accepted;
    return hasQueueRoom(this.context, bytes) && this.context.statistics.memory.hasRoom(use);
  }

  /** True if the session outlives its connection, so that sent messages must be kept until they are acknowledged. */
  get outlivesConnection(): boolean {
    return this.expirySeconds > 0;
  }

  /** True if QoS 0 messages are queued while the client is offline. */
  get queuesQos0(): boolean {
    return this.context.settings.queuesQos0 === true && this.outlivesConnection;
  }

  mayReceive(topic: TopicName): boolean {
    return this.permissions === null || this.permissions.mayReceive(topic);
  }

  /**
   * Sends a message immediately if the client can take it, and queues it otherwise.
   * @param retain the RETAIN flag to send
   */
  deliver(publication: Publication, subscription: Subscription, retain: boolean): void {
    if (!this.mayReceive(publication.accessTopic)) return this.drop(DropReason.denied, publication);
    const { hooks } = this.context;
    const result = hooks.deliver === null ? publication : admitted(hooks, hooks.deliver, publication, subscription);
    if (result === null) this.drop(DropReason.hook, publication);
    else this.deliverAdmitted(result, subscription, retain);
  }

  /** Like {@link deliver}, for a message that has already passed the access rules and hooks. */
  deliverAdmitted(publication: Publication, subscription: Subscription, retain: boolean): void {
    const qos = deliveryQos(publication.qos, subscription.qos, this.qosMin);
    if (this.permissions?.receiveGate !== undefined && !this.#passesGate(publication, subscription, retain, qos))
      return;
    // QoS 1 and 2 are handled separately to keep this method small enough to inline (see bench/publish-path.ts).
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
    const fits = exceededLimit(this, 1, publication.queuedBytes(subscription.identifiers)) === null;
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
    if (expires) this.sweepAt(expiryTimeOf(publication));
    if (isFirst || this.tenant !== null) this.#countDormant();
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
    this.usage.update();
    return "released";
  }

  /** Call when a session with queued messages has been restored. */
  queueRestored(): void {
    const needsPolicy = prefersSendQueue(this) || exceededLimit(this, 0, 0) !== null;
    if (this.isDormant && !(needsPolicy && this.#mayWake)) this.#countDormant();
    else this.queue.restored();
  }

  /** The session's part of the limits that sessions share. */
  get usage(): QueueAccount {
    if (typeof this.#account === "string") this.#account = new QueueAccount(this, this.#account);
    return this.#account;
  }

  #countDormant(): void {
    if (this.#account === "empty" && this.tenant === null) {
      this.#account = "offline";
      this.context.statistics.queues++;
    } else this.usage.update();
  }

  /** Call after an acknowledgement, with the bytes that are still in flight. */
  releaseSent(sentBytes: number): void {
    if (typeof this.#account !== "string" && this.#account.excessSentBytes > 0) this.#account.updateSent(sentBytes);
  }

  /** Returns whether a message may be sent, or null until the receive gate has decided and pumps the writer. */
  maySend(writer: ClientWriter, { accessTopic }: Publication, qos: Qos): boolean | null {
    const gate = this.permissions?.receiveGate;
    if (gate === undefined) return this.mayReceive(accessTopic);
    // QoS 0 does not wait for a source of rights that is unavailable.
    return (qos === 0 ? gate.decideInOrder(accessTopic) : null) ?? gate.decide(accessTopic, writer);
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
      this.queue.order.wait(writer, { publication, subscription, retain });
    return false;
  }

  #deliverWithoutAck(publication: Publication, subscription: Subscription, retain: boolean): void {
    if (this.#mayQueueQos0 && this.#queuesWithoutAck(publication, subscription, retain)) return;
    const { writer } = this;
    if (writer === null) return;
    const mayWait = writer.congested || this.#queue !== null || this.persistent || this.context.order.backlogs.size > 0;
    if (mayWait && this.#postpones(writer, publication, subscription, retain)) return;
    this.sent(writer.sendPublish(publication, subscription, retain ? PublishFlag.retain : 0, 0), publication);
  }

  /** Returns true if a QoS 0 message has to wait, or is dropped. Separate, so that the usual path can be inlined. */
  #postpones(writer: ClientWriter, publication: Publication, subscription: Subscription, retain: boolean): boolean {
    if (!writer.congested && !this.hasUnsent && this.context.order.backlogsOf(this).length === 0) return false;
    return this.queue.order.postpones(writer, publication, subscription, retain);
  }

  /** The memory of the QoS 0 messages that wait for the connection. */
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
    this.#queue?.disconnected();
    this.accountQueuedBytes();
  }

  /** Returns true if a QoS 0 message goes to the queue: for an offline client, or to be replaced by a newer value. */
  #queuesWithoutAck(publication: Publication, subscription: Subscription, retain: boolean): boolean {
    const { writer } = this;
    // A job in its turn precedes the queued messages.
    const { offered } = this.context.order;
    const isOffered = subscription.group !== null && offered < Infinity;
    if (isOffered && writer?.congested === false && offered <= this.queue.order.oldest) return false;
    // After a reconnect, new messages must not overtake the queued ones.
    const isKept = this.queuesQos0 && (writer === null || this.queued > 0);
    const isBehind = writer !== null && (writer.congested || this.queued > 0);
    if (!isKept && (!isBehind || newestValueKey(this, publication, subscription) === null)) return false;
    if (writer?.holdLive?.(publication, subscription, retain) === true) return true;
    if (this.persistent && this.context.journal.admit("add") !== "admitted")
      this.drop(DropReason.storeRefused, publication);
    else if (!this.#deliversDormant(publication, subscription, retain, 0))
      this.queue.enqueue(publication, subscription, retain);
    writer?.pumpLater();
    return true;
  }

  /** See {@link SendQueue.pump}. */
  pump(): boolean {
    return (this.#queue !== null || this.queued > 0) && this.#sweep?.holdsClient() !== true && this.queue.pump();
  }

  /** The outgoing QoS 1 and 2 messages; null until first needed. */
  get outbox(): Outbox | null {
    return this.#queue?.outbox ?? null;
  }

  /** The send queue, which the first access creates. */
  get queue(): SendQueue {
    return this.#queue ?? this.#openQueue();
  }

  #openQueue(): SendQueue {
    const isInherited = !this.#isDormantKnown && this.unloaded > 0;
    const queue = (this.#queue = new SendQueue(this, this.context, isInherited ? "inherited" : "known"));
    this.#isDormantKnown = false;
    if (this.queued > 0 || !this.online) queue.account();
    return queue;
  }

  /** Packet identifiers of all QoS 2 messages that wait for their PUBREL. */
  unreleasedIds(): number[] {
    return [...(this.#received?.all ?? [])];
  }

  /** Adopts the outgoing messages and received packet identifiers of a handed-off session. */
  takeOn(outbox: Outbox | null, received: readonly number[]): void {
    for (const packetId of received) this.receivedBefore(packetId);
    if (outbox === null && this.unloaded === 0) this.#dropQueue();
    else this.queue.adopt(outbox);
    // Expired messages must not use up a limit that other queues share.
    const delay = !this.persistent || this.tenant !== null ? 0 : this.qosMin > 0 ? Infinity : handoffSweepMilliseconds;
    if (this.queued > 0) this.sweepAt(this.context.now() + delay);
  }

  /** Marks all unacknowledged messages for resending after a reconnect. */
  rewind(): void {
    this.#queue?.rewind();
    this.#received?.current.clear();
  }

  /** Restores the packet identifier of a QoS 2 message received before the process started. */
  receivedBefore(packetId: number): void {
    (this.#received ??= { all: new Set(), current: new Set() }).all.add(packetId);
  }

  /** See {@link SendQueue.evict}. */
  evict(kept: number = windowOf(this, "stored")): void {
    this.#queue?.evict(kept);
    if (this.outbox === null && this.queued === 0) this.#dropQueue();
  }

  #dropQueue(): void {
    this.#queue?.adopt(null);
    this.#queue = null;
    if (this.#account !== "empty") this.usage.update();
    if (this.#sweep !== null) this.context.sweeps.deadlines.set(this.#sweep, Infinity);
    this.#account = "empty";
    this.#sweep = null;
  }

  /** Releases the state of an ended session, in case references to the session remain. */
  clear(): void {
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
    this.receivedBefore(packetId);
    this.#received?.current.add(packetId);
    this.durable?.log.taken(this.durable.session, packetId);
    return true;
  }

  /** True if a QoS 2 PUBLISH with this identifier waits for its PUBREL. */
  hasReceived(packetId: number): boolean {
    return this.#received?.all.has(packetId) === true;
  }

  /** Frees a packet identifier after PUBREL, or after we sent a failure PUBREC. Returns false if it was unknown. */
  release(packetId: number): boolean {
    this.#received?.current.delete(packetId);
    const known = this.#received?.all.delete(packetId) === true;
    if (known) this.durable?.log.released(this.durable.session, packetId);
    return known;
  }

  /** Records that the message at `position` is about to leave the outbox permanently. */
  removing(outbox: Outbox, position: number): void {
    this.durable?.finished(outbox, position);
  }

  /** Called after a policy has removed an unsent message. `publication` is null if the message was not read. */
  discarded(_publication: Publication | null, _sequence: number): void {}

  /** Returns true if the publisher of a QoS 1 or 2 message must be refused, because this session's queue is full. */
  refuses(publication: Publication, subscription: Subscription): boolean {
    if (!this.context.overflow.refuses(publication) || (!this.online && !this.outlivesConnection)) return false;
    const isOwn = subscription.noLocal && publication.publisherId === this.clientId;
    const wanted = isOwn ? withoutNoLocal(subscription) : subscription;
    if (wanted === null || wanted.qos === 0) return false;
    if ((!this.isDormant || this.#mayWake) && this.queue.canSendNow(wanted)) return false;
    const key = newestValueKey(this, publication, wanted);
    const admission = admit(this, { publication, subscription: wanted }, key);
    return admission !== "fits" && admission !== "provisional" && this.mayReceive(publication.accessTopic);
  }

  /** Updates the statistics with the result of sending a PUBLISH. */
  sent(result: SendResult, publication: Publication): void {
    if (result !== SendResult.sent) {
      return this.drop(result === SendResult.tooLarge ? DropReason.tooLarge : DropReason.denied, publication);
    }
    const { statistics } = this.context;
    const bytes = publication.payloadEnd - publication.payloadStart;
    statistics.messagesDelivered++;
    statistics.payloadBytesDelivered += bytes;
    const { tenant } = this;
    if (tenant === null) return;
    tenant.messagesSent++;
    tenant.payloadBytesSent += bytes;
  }

  /** See {@link SendQueue.account}. */
  accountQueuedBytes(): void {
    if (this.#queue !== null || this.queued > 0) this.queue.account();
    else if (this.#account !== "empty") this.usage.update();
  }

  /** Reports a message as dropped for this client. `publication` is null if the message was not read. */
  drop(reason: DropReason, publication: Publication | null): void {
    if (reason !== DropReason.denied && reason !== DropReason.hook && reason !== DropReason.replaced)
      this.lostMessages++;
    if (publication === null) countUnread(this.context, reason, this.clientId, 1);
    else dropMessage(this.context, reason, this.clientId, publication);
  }
}
