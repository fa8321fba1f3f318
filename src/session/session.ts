import type { Permissions, ReceiveGate } from "../auth/mod.ts";
import type { TimerWheel } from "../base/mod.ts";
import { isFailure, type Qos, ReasonCode, type TopicName } from "../protocol/mod.ts";
import { type DeliveryOptions, Readiness, type SharedGroup, type Subscription } from "../router/mod.ts";
import { type KeptMessage, type Publication, durableHandle, type StoredMessage } from "../store/mod.ts";
import { deliveryQos } from "./delivery-qos.ts";
import type { DurableQueue } from "./durable-queue.ts";
import { dropDamaged, dropMessage } from "./drop-message.ts";
import { admitted, notifyAcknowledged } from "./hooked-delivery.ts";
import { type ExtractedMessage, Outbox, OutState } from "./outbox.ts";
import { type ClientWriter, PublishFlag, SendResult } from "./client-writer.ts";
import { NewestValues, newestValueKey } from "./newest-values.ts";
import { QueueAccount } from "./queue-account.ts";
import type { Receiver } from "./receiver.ts";
import { ReceivedIds } from "./received-ids.ts";
import type { QueueLimits } from "./settings.ts";
import { DropReason, Limit } from "./statistics.ts";
import { deliveryOptionsOf } from "./stored-delivery-options.ts";
import { hasQueueRoom, queueMemoryFilled, type SessionContext } from "./session-context.ts";
import { SessionTimer } from "./session-timer.ts";
import { SubscriptionSet } from "./subscription-set.ts";
import { type ArmedWill, bytesOf } from "./will.ts";
import { freeSentBytes, offlineMessagesMax, pumpedMax, windowOf } from "./window-sizes.ts";
import type { Tenant } from "./tenants.ts";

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
  readonly #context: SessionContext;
  #outbox: Outbox | null = null;
  /** The stored part of the session; null if the session is not stored. */
  durable: DurableQueue | null = null;
  /** Session Expiry Interval; 0 if the session ends with its connection. */
  expirySeconds = 0;
  #received: ReceivedIds | null = null;
  #will: ArmedWill | null = null;
  queueLimits: QueueLimits;
  readonly subscriptions: SubscriptionSet = new SubscriptionSet();
  /** Claim clock timestamp at which this shard claimed the session; 0 with a single shard. */
  claimedAt = 0;
  /** True once the session's latest connection to this shard has sent a PUBLISH. */
  hasPublished = false;
  #timer: SessionTimer | null = null;
  routeMark = 0;
  routeIndex = 0;
  /** Null until a message is queued. */
  #account: QueueAccount | null = null;
  /** Null until a message of a `newest_value_only` topic is queued. */
  #newest: NewestValues | null = null;
  /** The value of {@link progress} when the client was found to take no messages; 0 if that has not happened. */
  stalledAt = 0;
  /** The result of `encodeLastConnection` while the client is offline; otherwise, or if it is unknown, empty. */
  lastConnection = "";
  /** Messages that the client lost since it last connected. Messages that rules or hooks withhold do not count. */
  lostMessages = 0;

  constructor(clientId: string, context: SessionContext) {
    this.clientId = clientId;
    this.tenant = context.statistics.tenants.of(clientId);
    this.#context = context;
    this.queueLimits = context.settings;
    this.#mayQueueQos0 = context.settings.queuesQos0 === true || context.settings.newestValueFilters !== undefined;
  }

  get will(): ArmedWill | null {
    return this.#will;
  }

  set will(will: ArmedWill | null) {
    this.#countWill(bytesOf(will) - bytesOf(this.#will));
    this.#will?.forget?.();
    this.#will = will;
  }

  /** Removes and returns the will. Unlike the setter, this leaves the will's record in the store. */
  takeWill(): ArmedWill | null {
    const will = this.#will;
    this.#countWill(-bytesOf(will));
    this.#will = null;
    return will;
  }

  #countWill(bytes: number): void {
    const { statistics } = this.#context;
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

  /** Schedules {@link onWheel} for `due`, or by default for the earlier deadline. */
  schedule(wheel: TimerWheel, due?: number): void {
    if (this.#timer === null) return;
    if (due === undefined) this.#timer.schedule(wheel);
    else wheel.schedule(this.#timer, due);
  }

  /** Cancels the timer but keeps the deadlines. */
  unschedule(wheel: TimerWheel): void {
    if (this.#timer !== null) wheel.cancel(this.#timer);
  }

  /** Cancels the timer and clears the deadlines. */
  stopWaiting(wheel: TimerWheel): void {
    this.unschedule(wheel);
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

  /** A positive number that changes whenever a QoS 1 or 2 message is sent for the first time. */
  get progress(): number {
    return this.#outbox?.nextPacketId ?? 1;
  }

  get readiness(): Readiness {
    const { writer } = this;
    if (writer === null) return Readiness.ready;
    if (!writer.congested && this.load < writer.sendQuota && !this.#isWindowFull(this.#outbox)) return Readiness.ready;
    return this.stalledAt === this.progress ? Readiness.stalled : Readiness.busy;
  }

  readinessFor(publication: Publication, { qos, identifiers }: Subscription): Readiness {
    const { writer } = this;
    if (writer !== null && deliveryQos(publication.qos, qos, this.qosMin) === 0) {
      if (!writer.congested) return Readiness.ready;
      return writer.dropsQos0 === true ? Readiness.full : Readiness.stalled;
    }
    const { readiness } = this;
    if (writer !== null && readiness === Readiness.ready && this.queued === 0) return readiness;
    const isFull = this.room === 0 || this.limitFor(publication.queuedBytes(identifiers)) !== null;
    return isFull ? Readiness.full : readiness;
  }

  /** Messages sent and not yet acknowledged. */
  get inflight(): number {
    return this.#outbox?.inflight ?? 0;
  }

  /** Number of queued messages, in memory and in the store. */
  get queued(): number {
    return (this.#outbox?.queued ?? 0) + (this.durable?.messages ?? 0);
  }

  /**
   * True if the client may acknowledge a message before it is written. The store then briefly delays the write, and
   * with it the publisher's acknowledgement.
   */
  protected get acknowledgesQuickly(): boolean {
    return true;
  }

  /** Returns a form of the message that stays valid until the client acknowledges it. */
  protected keep(publication: Publication): Publication {
    return this.durable === null ? publication.keep() : publication.keepPooled();
  }

  /** Like {@link keep}, for a message that is sent immediately. A network client needs it again only for a resend. */
  protected keepSent(publication: Publication): KeptMessage {
    return publication.pack();
  }

  /** Remaining queue capacity, in messages. */
  get room(): number {
    return Math.max(0, this.queuedMessagesMax - this.queued);
  }

  get queuedMessagesMax(): number {
    const { queuedMessagesMax, storedMessagesMax } = this.queueLimits;
    return this.durable === null ? queuedMessagesMax : queuedMessagesMax + storedMessagesMax;
  }

  /** Total bytes of the queued messages. */
  get queuedBytes(): number {
    return (this.#outbox?.queuedBytes ?? 0) + (this.durable?.bytes ?? 0);
  }

  /** Returns true if a message of this size fits within the session's byte limit. */
  hasRoomFor(bytes: number): boolean {
    return this.queuedBytes + bytes <= this.queueLimits.queuedBytesMax;
  }

  /** Usage of the broker-wide memory limit for queues, from 0 to 1. */
  protected get memoryFilled(): number {
    return queueMemoryFilled(this.#context);
  }

  /** Returns true if a message of this size fits within the broker-wide memory limit for queues. */
  protected hasMemoryFor(bytes: number): boolean {
    return hasQueueRoom(this.#context, bytes);
  }

  /** True if the session outlives its connection, so that sent messages must be kept until they are acknowledged. */
  get outlivesConnection(): boolean {
    return this.expirySeconds > 0;
  }

  /** True if QoS 0 messages are queued while the client is offline. */
  get queuesQos0(): boolean {
    return this.#context.settings.queuesQos0 === true && this.outlivesConnection;
  }

  mayReceive(topic: TopicName): boolean {
    return this.permissions === null || this.permissions.mayReceive(topic);
  }

  onWheel(): void {
    this.#context.onTimer(this);
  }

  /**
   * Sends a message immediately if the client can take it, and queues it otherwise.
   * @param retain the RETAIN flag to send
   */
  deliver(publication: Publication, subscription: Subscription, retain: boolean): void {
    if (!this.mayReceive(publication.accessTopic)) return this.drop(DropReason.denied, publication);
    const { hooks } = this.#context;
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
      this.#deliverWithAck(publication, subscription, retain, qos);
      return;
    }
    this.#deliverWithoutAck(publication, subscription, retain);
  }

  /** Returns false if the receive gate has denied the message, or if the message now waits for a decision. */
  #passesGate(publication: Publication, subscription: Subscription, retain: boolean, qos: 0 | 1 | 2): boolean {
    const { writer } = this;
    const gate = this.permissions?.receiveGate;
    // Messages for an offline client pass the gate when they leave the queue.
    if (writer === null || gate === undefined) return true;
    const topic = publication.accessTopic;
    const isAllowed = qos === 0 ? gate.decideInOrder(topic) : gate.decide(topic, writer);
    if (isAllowed === false) this.drop(DropReason.denied, publication);
    if (isAllowed !== null) return isAllowed;
    if (qos === 0) this.#holdAtGate(gate, publication.keep(), subscription, retain);
    else this.#enqueue((this.#outbox ??= new Outbox(this.durable !== null)), publication, subscription, retain);
    return false;
  }

  #holdAtGate(gate: ReceiveGate, kept: Publication, subscription: Subscription, retain: boolean): void {
    const isHeld = gate.hold(kept.accessTopic, kept.keptBytes, ({ allowed }) => {
      // The client may have reconnected as another user.
      if (allowed && this.permissions?.receiveGate === gate) this.#deliverWithoutAck(kept, subscription, retain);
      else this.drop(DropReason.denied, kept);
    });
    if (!isHeld) this.drop(DropReason.slowConsumer, kept);
  }

  /** Returns whether a queued message may be sent, or null while the receive gate waits for a decision. */
  #maySend(writer: ClientWriter, { accessTopic }: Publication): boolean | null {
    const gate = this.permissions?.receiveGate;
    return gate === undefined ? this.mayReceive(accessTopic) : gate.decide(accessTopic, writer);
  }

  #deliverWithoutAck(publication: Publication, subscription: Subscription, retain: boolean): void {
    if (this.#mayQueueQos0 && this.#queuesWithoutAck(publication, subscription, retain)) return;
    const { writer } = this;
    if (writer === null) return;
    const flags = retain ? PublishFlag.retain : 0;
    if (!writer.congested) this.sent(writer.sendPublish(publication, subscription, flags, 0), publication);
    else if (!writer.sendLater(publication, subscription, retain)) this.drop(DropReason.slowConsumer, publication);
  }

  /** Returns true if a QoS 0 message goes to the queue: for an offline client, or to be replaced by a newer value. */
  #queuesWithoutAck(publication: Publication, subscription: Subscription, retain: boolean): boolean {
    const { writer, durable } = this;
    // After a reconnect, new messages must not overtake the queued ones.
    const isKept = this.queuesQos0 && (writer === null || this.queued > 0);
    const isBehind = writer !== null && (writer.congested || this.queued > 0);
    if (!isKept && (!isBehind || this.#newestKey(publication, subscription) === null)) return false;
    if (writer?.holdLive(publication, subscription, retain) === true) return true;
    if (durable?.refuses === true) this.drop(DropReason.storeRefused, publication);
    else this.#enqueue((this.#outbox ??= new Outbox(durable !== null)), publication, subscription, retain);
    writer?.pumpLater();
    return true;
  }

  /** An in-process client, which raises the QoS, must get every message. */
  #newestKey(publication: Publication, options: DeliveryOptions): string | null {
    return this.qosMin > 0 ? null : newestValueKey(this.#context.settings, publication, options);
  }

  #deliverWithAck(publication: Publication, subscription: Subscription, retain: boolean, qos: 1 | 2): void {
    const { writer } = this;
    const flags = retain ? PublishFlag.retain : 0;
    // The session has ended, and its subscriptions are still being removed from the router.
    if (writer === null && !this.outlivesConnection) return;
    const { durable } = this;
    const outbox = (this.#outbox ??= new Outbox(durable !== null));
    // QoS 2 messages wait for their commit, so that a crash cannot reuse a packet identifier that the client holds.
    const held = durable !== null && qos === 2;
    // [MQTT-4.6.0-5] A message must not overtake queued messages.
    const waits = this.queued > 0 || held || this.#isWindowFull(outbox);
    if (writer === null || waits || outbox.inflight >= writer.sendQuota || writer.congested) {
      if (durable === null && writer?.holdLive(publication, subscription, retain) === true) return;
      this.#enqueue(outbox, publication, subscription, retain);
      if (writer?.congested) writer.pumpLater();
      else if (held && writer !== null) this.#context.pumpWhenCommitted(this);
      return;
    }
    // Keep the message only if it may be resent, redelivered to a shared group or passed to a hook.
    const kept = this.#mustKeep(subscription) ? this.keepSent(publication) : null;
    if (durable !== null) {
      // Publishers of QoS 0 messages do not wait for the commit, so their writes can be batched.
      durable.describe(qos, retain, publication.qos === 0 || this.acknowledgesQuickly);
      if (kept === null) durable.pass(outbox);
      else durable.recordSent(outbox, publication, subscription, kept);
      durable.sentTo = durable.lastSequence;
      durable.loadedTo = durable.lastSequence;
    }
    this.#transmit(publication, subscription, (qos << 1) | flags, outbox.begin(kept, subscription, qos, retain));
  }

  /** See {@link QueueAccount.isWindowFull}. An in-process client, which raises the QoS, has its own window. */
  #isWindowFull(outbox: Outbox | null): boolean {
    if (outbox === null || outbox.sentBytes <= freeSentBytes || this.qosMin > 0) return false;
    return (this.#account ??= new QueueAccount(this, this.#context)).isWindowFull(outbox.sentBytes);
  }

  /** The number of QoS 1 messages that {@link sendDirectly} can send now. Queued messages have priority. */
  get directRoom(): number {
    return this.writer === null || this.queued > 0 ? 0 : Math.max(0, this.writer.sendQuota - this.inflight);
  }

  /**
   * Sends a message of a stream or queue to the online client, at QoS 1 at most. The session only reserves its packet
   * identifier, which the caller must {@link abandon} if the connection ends first.
   * @returns the packet identifier; 0 at QoS 0; null if the client cannot receive the message
   */
  sendDirectly(publication: Publication, subscription: Subscription): number | null {
    const retain = publication.retain && subscription.retainAsPublished;
    let packetId = 0;
    if (subscription.qos > 0) {
      const { durable } = this;
      const outbox = (this.#outbox ??= new Outbox(durable !== null));
      if (durable !== null) {
        durable.pass(outbox);
        durable.sentTo = durable.lastSequence;
        durable.loadedTo = durable.lastSequence;
      }
      packetId = outbox.begin(this.#context.hooks.acknowledged === null ? null : publication, subscription, 1, retain);
    }
    const flags = (packetId === 0 ? 0 : PublishFlag.qos1) | (retain ? PublishFlag.retain : 0);
    const result = (this.writer as ClientWriter).sendPublish(publication, subscription, flags, packetId);
    if (result === SendResult.sent) this.sent(result, publication);
    else if (packetId > 0) this.abandon(packetId);
    return result === SendResult.sent ? packetId : null;
  }

  /** Frees a packet identifier from {@link sendDirectly}. */
  abandon(packetId: number): void {
    const position = this.#outbox?.find(packetId) ?? -1;
    if (position >= 0) this.#outbox?.finish(position);
  }

  /**
   * Sends as many queued messages as the client can take.
   * @returns true if it stopped early to let other sessions run
   */
  pump(): boolean {
    if (this.durable !== null && this.durable.messages > 0) this.#outbox ??= new Outbox(true);
    const { writer } = this;
    const outbox = this.#outbox;
    if (writer === null || outbox === null) return false;
    const unfinished = this.#pump(writer, outbox);
    this.accountQueuedBytes();
    return unfinished;
  }

  #pump(writer: ClientWriter, outbox: Outbox): boolean {
    let unfinished = false;
    for (let sent = 0; sent < pumpedMax; sent++) {
      const position = outbox.next;
      if (position < 0 || (outbox.inflight >= writer.sendQuota && outbox.qos(position) > 0) || writer.congested) break;
      if (outbox.state(position) !== OutState.queued) {
        if (!this.#resend(writer, outbox, position)) break;
      } else if (this.#isHeld(outbox, position)) {
        this.#context.pumpWhenCommitted(this);
        break;
      } else if (!this.#sendFirst(writer, outbox, position)) {
        break;
      }
      if (sent === pumpedMax - 1) unfinished = outbox.queued > 0;
    }
    const { durable } = this;
    if (durable === null || durable.messages === 0) return unfinished;
    // Also load when the client is idle: stored messages must be sent without waiting for an ack [MQTT-4.4.0-1].
    const isIdle = outbox.next < 0 && outbox.inflight < writer.sendQuota && !writer.congested;
    if (isIdle || durable.wantsMore(outbox.queued + outbox.inflight)) this.#load(durable);
    return unfinished;
  }

  /** Returns true for a QoS 2 message that is not committed yet. */
  #isHeld(outbox: Outbox, position: number): boolean {
    return this.durable !== null && outbox.qos(position) === 2 && !this.durable.isSafe(outbox.handle(position));
  }

  /** Loads more stored messages into the outbox. */
  #load(durable: DurableQueue): void {
    durable.load(this.#context.readAhead, {
      take: (messages) => {
        const writer = this.writer;
        if (durable !== this.durable || writer === null) return;
        let lost = 0;
        for (const message of messages ?? []) {
          if (durable.skips(message)) continue;
          if (message.isLost) lost++;
          this.#take(durable, message);
        }
        dropDamaged(this.#context, this.clientId, lost);
        this.accountQueuedBytes();
        // An empty result means that the messages are not committed yet.
        if (messages?.length === 0) this.#context.pumpWhenCommitted(this);
        else writer.pumpLater();
      },
      failed: (error) => this.#context.onUnreadable(this, error),
    });
  }

  /** Puts a message that was read from the store at the end of the outbox. */
  #take(durable: DurableQueue, message: StoredMessage): void {
    const outbox = (this.#outbox ??= new Outbox(true));
    const { publication, qos, retain } = message;
    outbox.name.sequence = message.sequence;
    outbox.name.handle = durableHandle;
    outbox.name.body = message.body;
    const wasSent = durable.taken(message);
    // At most once: a QoS 0 message that may have been sent before a crash is not sent again.
    const isSpent = wasSent && qos === 0 && publication !== null;
    if (isSpent) this.drop(DropReason.slowConsumer, publication);
    if (message.isLost || isSpent) return durable.log.finished(durable.session, message.sequence, message.body);
    const options = deliveryOptionsOf(this, message);
    if (wasSent || publication === null) return outbox.resume(publication, options, qos, retain);
    outbox.enqueue(publication, options, qos, retain);
    const key = this.#newest === null ? null : this.#newestKey(publication, options);
    return key === null ? undefined : this.#newest?.added(key, null);
  }

  /** Sends or drops a queued message. Returns false if the message must wait. */
  #sendFirst(writer: ClientWriter, outbox: Outbox, position: number): boolean {
    if (outbox.qos(position) > 0 && this.#isWindowFull(outbox)) return false;
    const publication = outbox.publication(position) as Publication;
    const subscription = outbox.subscription(position);
    // [MQTT-3.3.2-5]
    const expired = publication.secondsLeft(this.#context.now()) === 0;
    // Since the message was queued, the rules may have changed or the client may have reconnected as another user.
    const maySend = !expired && this.#maySend(writer, publication);
    if (maySend === null) return false;
    const key = this.#newest === null ? null : this.#newestKey(publication, subscription);
    if (key !== null) this.#newest?.leaves(key, position);
    let flags = (outbox.qos(position) << 1) | (outbox.retain(position) ? PublishFlag.retain : 0);
    if (!maySend || outbox.qos(position) === 0) {
      this.removing(outbox, position);
      outbox.dropNext();
      if (maySend) this.sent(writer.sendPublish(publication, subscription, flags, 0), publication);
      else this.drop(expired ? DropReason.expired : DropReason.denied, publication);
      return true;
    }
    if (this.durable !== null) {
      this.durable.sentTo = outbox.sequence(position);
      if (this.durable.sentTo <= this.durable.unsureTo) flags |= PublishFlag.dup;
    }
    const packetId = outbox.sendNext(this.#mustKeep(subscription));
    this.#transmit(publication, subscription, flags, packetId);
    return true;
  }

  /**
   * [MQTT-4.4.0-1] Resends a PUBLISH or PUBREL that was unacknowledged on the previous connection. Returns false if the
   * message must wait.
   */
  #resend(writer: ClientWriter, outbox: Outbox, position: number): boolean {
    const publication = outbox.publication(position);
    const maySend = publication === null || this.#maySend(writer, publication);
    if (maySend === null) return false;
    const packetId = outbox.sendNext(true);
    if (publication === null) {
      writer.sendPubrel(packetId);
      return true;
    }
    if (!maySend) {
      this.drop(DropReason.denied, publication);
      this.#finish(outbox, outbox.find(packetId));
      return true;
    }
    // [MQTT-3.3.1-1] [MQTT-4.3.3-7] Message expiry applies only before the first send.
    const flags = PublishFlag.dup | (outbox.qos(position) << 1) | (outbox.retain(position) ? PublishFlag.retain : 0);
    this.#transmit(publication, outbox.subscription(position), flags, packetId);
    return true;
  }

  /** The outgoing QoS 1 and 2 messages; null until first needed. */
  get outbox(): Outbox | null {
    return this.#outbox;
  }

  /** Packet identifiers of all QoS 2 messages that wait for their PUBREL. */
  unreleasedIds(): number[] {
    return this.#received?.list() ?? [];
  }

  /** Adopts the outgoing messages and received packet identifiers of a handed-off session. */
  takeOn(outbox: Outbox | null, received: readonly number[]): void {
    this.#outbox = outbox;
    this.discardNewest();
    if (received.length > 0) this.#received = new ReceivedIds(received);
    this.accountQueuedBytes();
  }

  /** Marks all unacknowledged messages for resending after a reconnect. */
  rewind(): void {
    this.#outbox?.rewind();
    this.#received?.rewind();
  }

  /** Restores the packet identifier of a QoS 2 message received before the process started. */
  receivedBefore(packetId: number): void {
    (this.#received ??= new ReceivedIds()).addBefore(packetId);
  }

  /** Frees the stored messages beyond the first `kept`, and an empty outbox, after the client has disconnected. */
  evict(kept: number = offlineMessagesMax): void {
    if (this.durable === null || this.#outbox === null) return;
    this.#outbox.rewind();
    this.discardNewest();
    this.durable.evict(this.#outbox, kept);
    if (this.#outbox.queued === 0) this.#outbox = null;
    this.accountQueuedBytes();
  }

  /** Discards the index of newest values. The next message that needs the index rebuilds it. */
  discardNewest(): void {
    this.#newest?.discard();
    this.#newest = null;
  }

  /** Releases the state of an ended session, in case references to the session remain. */
  clear(): void {
    this.durable?.leave();
    this.durable = null;
    this.#received = null;
    this.will = null;
    this.takeOn(null, []);
  }

  /** PUBACK from the client, with any reason code: a failure ends the exchange as well [MQTT-4.4.0-2]. */
  puback(packetId: number, reasonCode: number = ReasonCode.success): void {
    const outbox = this.#outbox;
    const position = outbox?.findAcknowledged(packetId, OutState.awaitsPuback) ?? -1;
    if (outbox === null || position < 0) return;
    this.#acknowledged(outbox, position, 1, reasonCode);
    this.#finish(outbox, position);
  }

  /** Handles PUBREC. Returns the reason code for PUBREL, or null if no PUBREL is sent [MQTT-4.3.3-4]. */
  pubrec(packetId: number, reasonCode: number): ReasonCode | null {
    const failed = isFailure(reasonCode);
    const outbox = this.#outbox;
    const position = outbox?.findAcknowledged(packetId, OutState.awaitsPubrec, OutState.awaitsPubcomp) ?? -1;
    const state = outbox === null || position < 0 ? OutState.done : outbox.state(position);
    if (outbox !== null && state === OutState.awaitsPubrec) {
      this.#acknowledged(outbox, position, 2, reasonCode);
      if (failed) {
        this.#finish(outbox, position);
        return null;
      }
      this.durable?.acknowledged(outbox, position);
      outbox.received(position);
      return ReasonCode.success;
    }
    // The identifier may belong to a message that is not loaded from the store yet.
    if (failed || (this.durable?.messages ?? 0) > 0) return null;
    // A duplicate PUBREC gets another PUBREL. An unknown identifier gets an error code (section 3.6.2.1).
    return state === OutState.awaitsPubcomp ? ReasonCode.success : ReasonCode.packetIdentifierNotFound;
  }

  /** PUBCOMP from the client. */
  pubcomp(packetId: number): void {
    const outbox = this.#outbox;
    const position = outbox?.findAcknowledged(packetId, OutState.awaitsPubcomp) ?? -1;
    if (outbox === null || position < 0) return;
    this.#finish(outbox, position);
  }

  /** Records a new or updated subscription. */
  recordSubscription(subscription: Subscription, retainHandling: number): void {
    this.durable?.subscribed(subscription, retainHandling);
  }

  /** Records a removed subscription. `filter` has the form used in UNSUBSCRIBE. */
  recordUnsubscription(filter: string): void {
    this.durable?.log.unsubscribed(this.durable.session, filter);
  }

  /** QoS 2 messages received on this connection and not yet released. */
  get unreleased(): number {
    return this.#received?.current ?? 0;
  }

  /** Records a QoS 2 PUBLISH. Returns false for a duplicate, whose identifier awaits PUBREL [MQTT-4.3.3-10]. */
  receive(packetId: number): boolean {
    if (this.hasReceived(packetId)) return false;
    (this.#received ??= new ReceivedIds()).add(packetId);
    this.durable?.log.taken(this.durable.session, packetId);
    return true;
  }

  /** True if a QoS 2 PUBLISH with this identifier waits for its PUBREL. */
  hasReceived(packetId: number): boolean {
    return this.#received?.has(packetId) === true;
  }

  /** Frees a packet identifier after PUBREL, or after we sent a failure PUBREC. Returns false if it was unknown. */
  release(packetId: number): boolean {
    const known = this.#received?.delete(packetId) === true;
    if (known) this.durable?.log.released(this.durable.session, packetId);
    return known;
  }

  /**
   * Removes and returns the queued messages and in-flight QoS 1 messages of the shared groups that `wanted` selects. A
   * QoS 2 message that was already sent stays with this client [MQTT-4.8.2-4] [MQTT-4.8.2-5].
   */
  takeShared(wanted: (group: SharedGroup) => boolean, which: "all" | "unsent" = "all"): ExtractedMessage[] {
    const outbox = this.#outbox;
    if (outbox === null) return [];
    const taken = outbox.extract((position) => {
      const group = outbox.subscription(position).group;
      if (group === null || outbox.state(position) === OutState.awaitsPubrec || !wanted(group)) return false;
      if (which === "unsent" && outbox.state(position) !== OutState.queued) return false;
      this.durable?.log.requireWrite();
      this.durable?.finished(outbox, position);
      return true;
    });
    this.accountQueuedBytes();
    return taken;
  }

  /** Records that the message at `position` is about to leave the outbox permanently. */
  protected removing(outbox: Outbox, position: number): void {
    this.durable?.finished(outbox, position);
  }

  #finish(outbox: Outbox, position: number): void {
    this.removing(outbox, position);
    outbox.finish(position);
    if (this.#account !== null && this.#account.excessSentBytes > 0) this.#account.updateSent(outbox.sentBytes);
  }

  #transmit(publication: Publication, subscription: DeliveryOptions, flags: number, packetId: number): void {
    const result = (this.writer as ClientWriter).sendPublish(publication, subscription, flags, packetId);
    this.sent(result, publication);
    if (result === SendResult.sent) return;
    // [MQTT-3.1.2-25] A message that is too large for the client counts as delivered.
    if (this.#outbox !== null) this.#finish(this.#outbox, this.#outbox.find(packetId));
  }

  /** Updates the statistics with the result of sending a PUBLISH. */
  sent(result: SendResult, publication: Publication): void {
    if (result !== SendResult.sent) {
      return this.drop(result === SendResult.tooLarge ? DropReason.tooLarge : DropReason.denied, publication);
    }
    const { statistics } = this.#context;
    const bytes = publication.payloadEnd - publication.payloadStart;
    statistics.messagesDelivered++;
    statistics.payloadBytesDelivered += bytes;
    const { tenant } = this;
    if (tenant === null) return;
    tenant.messagesSent++;
    tenant.payloadBytesSent += bytes;
  }

  /** Returns true if a sent message may be needed again: for a resend, another group member or a hook. */
  #mustKeep({ group }: Pick<DeliveryOptions, "group">): boolean {
    return this.outlivesConnection || group !== null || this.#context.hooks.acknowledged !== null;
  }

  #acknowledged(outbox: Outbox, position: number, qos: 1 | 2, reasonCode: number): void {
    const { hooks } = this.#context;
    if (hooks.acknowledged === null) return;
    const ack = { packetId: outbox.packetId(position), qos, reasonCode, publication: outbox.publication(position) };
    notifyAcknowledged(hooks, hooks.acknowledged, this.clientId, ack);
  }

  #enqueue(outbox: Outbox, publication: Publication, subscription: Subscription, retain: boolean): void {
    const { durable } = this;
    const bytes = publication.queuedBytes(subscription.identifiers);
    const key = this.#newestKey(publication, subscription);
    const newest = key === null ? null : (this.#newest ??= new NewestValues(this, outbox, this.#context));
    const replaced = key === null ? null : (newest?.get(key) ?? null);
    const more = bytes - (replaced?.storedBytes ?? 0);
    let limit = replaced === null && this.room === 0 ? DropReason.queueFull : more > 0 ? this.limitFor(more) : null;
    if (limit !== null && key !== null && newest?.admitsExcess(key, more) === true) limit = null;
    if (limit === DropReason.queueBytesFull && this.tenant !== null && this.hasRoomFor(more))
      this.tenant.quotaRejections++;
    if (limit !== null) return this.drop(limit, publication);
    const qos = deliveryQos(publication.qos, subscription.qos, this.qosMin);
    if (durable === null && key !== null && replaced !== null) {
      newest?.overwrite(key, this.keep(publication), subscription, { qos, retain });
      return this.accountQueuedBytes();
    }
    const room = durable === null || this.hasMemoryFor(bytes);
    if (!room) this.#context.statistics.reached(Limit.queuedBytes);
    const inMemory = durable === null || (room && durable.messages === 0 && outbox.queued < windowOf(this));
    if (durable !== null) {
      // The message is not durable, so it may be dropped.
      if (!inMemory && !publication.durable && durable.isBacklogFull)
        return this.drop(DropReason.storeRefused, publication);
      durable.describe(qos, retain, false);
      durable.record(outbox, publication, subscription, !inMemory);
      if (inMemory) durable.loadedTo = durable.lastSequence;
      else durable.waits(bytes);
    }
    if (inMemory) outbox.enqueue(this.keep(publication), subscription, qos, retain);
    if (key !== null) newest?.added(key, inMemory ? null : bytes);
    if (subscription.group !== null && this.writer !== null) this.#context.onMemberBehind?.(this);
    return this.accountQueuedBytes();
  }

  /** Returns the reason why the queue cannot grow by this many bytes, or null. */
  limitFor(moreBytes: number): DropReason | null {
    const account = (this.#account ??= new QueueAccount(this, this.#context));
    if (!this.hasRoomFor(moreBytes) || !account.fitsQuota(moreBytes)) return DropReason.queueBytesFull;
    // A stored session keeps the message on disk instead.
    if (this.durable !== null || this.hasMemoryFor(moreBytes)) return null;
    // The publishers of an in-process client are refused instead, so its queue needs no share.
    return this.qosMin === 0 && account.fitsMemoryShare(moreBytes) ? null : DropReason.allQueuesFull;
  }

  /** Updates the totals of the shard and the tenant with this session's usage. Call after changing the queue. */
  accountQueuedBytes(): void {
    const memoryBytes = (this.#outbox?.memoryBytes ?? 0) + (this.#newest?.bytes ?? 0);
    if (memoryBytes > 0 || this.queuedBytes > 0) this.#account ??= new QueueAccount(this, this.#context);
    this.#account?.update(memoryBytes);
    if (this.qosMin === 0) this.#account?.updateSent(this.#outbox?.sentBytes ?? 0);
  }

  /** Reports a message as dropped for this client. */
  drop(reason: DropReason, publication: Publication): void {
    if (reason !== DropReason.denied && reason !== DropReason.hook && reason !== DropReason.replaced)
      this.lostMessages++;
    dropMessage(this.#context, reason, this.clientId, publication);
  }
}
