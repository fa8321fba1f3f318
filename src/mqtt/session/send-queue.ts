// The outgoing messages of one session, from their arrival to the client's acknowledgement.
import { isFailure, ReasonCode } from "../../foundation/protocol/mod.ts";
import type { DeliveryOptions, SharedGroup, Subscription } from "../router/mod.ts";
import { durableHandle, type Publication } from "../../storage/store/mod.ts";
import { type Backlog, MemoryBacklog } from "./backlog.ts";
import { type ClientWriter, PublishFlag, SendResult } from "./client-writer.ts";
import { CommitFollowers, mayHaveUnsent } from "./commit-followers.ts";
import { dropDamaged } from "./drop-message.ts";
import type { DurableQueue, LoadedMessage } from "./durable-queue.ts";
import { notifyAcknowledged } from "./hooked-delivery.ts";
import { newestValueKey } from "./newest-values.ts";
import { type ExtractedMessage, Outbox, OutState } from "./outbox.ts";
import { QueueAccount } from "./queue-account.ts";
import { admit, dropReasonOf, exceededLimit } from "./queue-admission.ts";
import { QueuePolicies } from "./queue-policies.ts";
import type { SessionContext } from "./session-context.ts";
import type { Session } from "./session.ts";
import { DropReason } from "./statistics.ts";
import { StoredBacklog } from "./stored-backlog.ts";
import { deliveryOptionsOf } from "./stored-delivery-options.ts";
import { quotasOf } from "./tenants.ts";
import { freeSentBytes, pumpedMax } from "./window-sizes.ts";

/** Sends a session's messages in order, within the client's Receive Maximum, and handles their acknowledgements. */
export class SendQueue {
  readonly #session: Session;
  readonly #context: SessionContext;
  #outbox: Outbox | null = null;
  /** Null until a message is queued. */
  #account: QueueAccount | null = null;
  #backlog: Backlog | null = null;
  #policies: QueuePolicies | null = null;
  #followers: CommitFollowers | null = null;
  /** True if the queue has messages from before a restart or a handoff, whose topics and expiry times are unknown. */
  #isInherited: boolean;

  constructor(session: Session, context: SessionContext, content: "known" | "inherited") {
    this.#session = session;
    this.#context = context;
    this.#isInherited = content === "inherited";
  }

  /** The messages that are in memory; null until first needed. */
  get outbox(): Outbox | null {
    return this.#outbox;
  }

  /** Returns the outbox, which the first call creates. */
  openOutbox(): Outbox {
    return (this.#outbox ??= new Outbox(this.#session.durable !== null));
  }

  /** The queue's part of the limits that sessions share. */
  get usage(): QueueAccount {
    return (this.#account ??= new QueueAccount(this.#session, this.#context));
  }

  get backlog(): Backlog {
    const session = this.#session;
    const { durable } = session;
    return (this.#backlog ??=
      durable === null ? new MemoryBacklog(session) : new StoredBacklog(session, durable, this.#context));
  }

  get policies(): QueuePolicies {
    const { backlog } = this;
    return (this.#policies ??= new QueuePolicies(
      this.#session,
      backlog,
      this.#context,
      this.#isInherited ? backlog.last : 0,
    ));
  }

  /** Sends a QoS 1 or 2 message immediately if the client can take it, and queues the message otherwise. */
  deliver(publication: Publication, subscription: Subscription, retain: boolean, qos: 1 | 2): void {
    const session = this.#session;
    const { writer } = session;
    const flags = retain ? PublishFlag.retain : 0;
    // The session has ended, and its subscriptions are still being removed from the router.
    if (writer === null && !session.outlivesConnection) return;
    const { durable } = session;
    // QoS 2 messages wait for their commit, so that a crash cannot reuse a packet identifier that the client holds.
    const held = durable !== null && qos === 2;
    if (held || !this.#canSendNow()) {
      if (writer?.holdLive(publication, subscription, retain) === true) return;
      this.enqueue(publication, subscription, retain);
      if (writer?.congested) writer.pumpLater();
      else if (held && writer !== null) this.#context.pumpWhenCommitted(session);
      return;
    }
    const outbox = this.openOutbox();
    // Keep the message only if it may be resent, redelivered to a shared group or passed to a hook.
    const kept = this.#mustKeep(subscription) ? session.keepSent(publication) : null;
    if (durable !== null) {
      // Publishers of QoS 0 messages do not wait for the commit, so their writes can be batched.
      durable.describe(qos, retain, publication.qos === 0 || session.acknowledgesQuickly);
      if (kept === null) durable.pass(outbox);
      else durable.recordSent(outbox, publication, subscription, kept);
      durable.sentTo = durable.lastSequence;
      durable.loadedTo = durable.lastSequence;
    }
    this.#transmit(publication, subscription, (qos << 1) | flags, outbox.begin(kept, subscription, qos, retain));
  }

  /** Returns true if a QoS 0 message now waits, because its publisher's earlier messages wait for a commit. */
  follows(writer: ClientWriter, publication: Publication, subscription: Subscription, retain: boolean): boolean {
    const outbox = this.#outbox;
    if (outbox === null || (outbox.queued === 0 && this.#followers === null)) return false;
    this.checkFollowers();
    const { publisherId } = publication;
    if (this.#followers?.has(publisherId) !== true) {
      if (!this.#awaitsCommit(writer, outbox) || !mayHaveUnsent(outbox, publisherId)) return false;
    }
    const since = this.#context.now();
    this.#followers ??= new CommitFollowers(this.#session, writer);
    this.#followers.add({ publication: publication.keep(), subscription, retain, after: outbox.lastSequence, since });
    writer.pumpLater();
    return true;
  }

  /** Returns true if the next message has QoS 2, and needs nothing from the client. */
  #awaitsCommit(writer: ClientWriter, outbox: Outbox): boolean {
    const { next } = outbox;
    if (next < 0 || outbox.state(next) !== OutState.queued) return false;
    // A policy may have replaced or removed the QoS 2 message, and the rest waits for the next pump.
    if (outbox.qos(next) !== 2 && this.#policies === null) return false;
    if (outbox.room(writer) <= 0 || this.isWindowFull()) return false;
    return this.#session.durable?.admit("replace") === "admitted";
  }

  /** Ends the wait of the messages from {@link follows} if the store fails or hangs. */
  checkFollowers(): void {
    if (this.#followers === null) return;
    const isFailing = this.#session.durable?.admit("replace") !== "admitted";
    if (isFailing || this.#followers.isOverdue(this.#context.now())) this.#releaseFollowers();
  }

  #releaseFollowers(): void {
    const followers = this.#followers;
    this.#followers = null;
    followers?.sendBefore(Infinity, this.#context.now());
  }

  #canSendNow(): boolean {
    const { writer, durable } = this.#session;
    const outbox = this.#outbox;
    // [MQTT-4.6.0-5] A message must not overtake queued messages.
    if (writer === null || (durable !== null && durable.messages > 0)) return false;
    if (outbox !== null && (outbox.queued > 0 || this.isWindowFull())) return false;
    return (outbox === null ? writer.sendQuota : outbox.room(writer)) > 0 && !writer.congested;
  }

  /** See {@link QueueAccount.isWindowFull}. An in-process client, which raises the QoS, has its own window. */
  isWindowFull(): boolean {
    const outbox = this.#outbox;
    if (outbox === null || outbox.sentBytes <= freeSentBytes || this.#session.qosMin > 0) return false;
    return this.usage.isWindowFull(outbox.sentBytes);
  }

  /** Queues a message if the admission policy lets it in, and drops the message otherwise. */
  enqueue(publication: Publication, subscription: Subscription, retain: boolean): void {
    const session = this.#session;
    const bytes = publication.queuedBytes(subscription.identifiers);
    const key = this.newestKey(publication, subscription);
    const admission = admit(session, this.#context, bytes, key);
    if (admission === "provisional") return this.#putProvisionally(publication, subscription, retain, key);
    const isPromised = admission === "overdraft" && publication.qos > 0 && subscription.qos > 0;
    if (admission === "fits" || isPromised) return this.put(publication, subscription, retain, key);
    const limit = admission === "overdraft" ? (exceededLimit(session, 1, bytes) ?? "bytes") : admission;
    if (limit === "quota" && session.tenant !== null) session.tenant.quotaRejections++;
    return session.drop(dropReasonOf[limit], publication);
  }

  #putProvisionally(publication: Publication, subscription: Subscription, retain: boolean, key: string | null): void {
    const session = this.#session;
    const { queued, queuedBytes } = session;
    const { last } = this.backlog;
    this.put(publication, subscription, retain, key);
    // A queue that refuses publishers never drops a message that it has accepted.
    if (this.#context.settings.whenQueueFull === "refuse") return;
    this.policies.trim(last, session.queued - queued, session.queuedBytes - queuedBytes);
  }

  /** Queues a message regardless of all limits. @param key the result of {@link newestKey} */
  put(publication: Publication, subscription: Subscription, retain: boolean, key: string | null = null): void {
    const session = this.#session;
    const isAdded =
      key === null && publication.messageExpiryInterval < 0
        ? this.backlog.add(publication, subscription, retain)
        : this.policies.put(publication, subscription, retain, key);
    if (!isAdded) return session.drop(DropReason.storeRefused, publication);
    return this.account();
  }

  /** Returns true if `when_queue_full` is `refuse`, and the queue has no room for a QoS 1 or 2 message. */
  refuses(publication: Publication, subscription: Subscription): boolean {
    const session = this.#session;
    if (this.#context.settings.whenQueueFull !== "refuse" || this.#canSendNow()) return false;
    const bytes = publication.queuedBytes(subscription.identifiers);
    const admission = admit(session, this.#context, bytes, this.newestKey(publication, subscription));
    return admission !== "fits" && admission !== "provisional";
  }

  /** See {@link QueuePolicies.reclaim}. */
  reclaim(): boolean {
    return (this.#policies !== null || this.#isInherited) && this.policies.reclaim();
  }

  /** Has inherited messages read in the background, so that they are removed when they expire. */
  indexSoon(): void {
    if (this.#isInherited) this.policies.indexSoon();
  }

  /** Call after a restart or a handoff. Reads the queue only if that cannot wait for its next message. */
  restored(): void {
    const session = this.#session;
    const { tenant } = session;
    this.account();
    // A queue beyond its limits may have no room for provisional messages.
    const isOverfull = session.queued > session.queuedMessagesMax || !session.hasRoomFor(0);
    if (this.#refusesAll || isOverfull) this.reclaim();
    const hasQuota = tenant !== null && quotasOf(this.#context.settings, tenant.name).queuedBytesMax < Infinity;
    if (hasQuota || session.durable === null) this.indexSoon();
  }

  get #refusesAll(): boolean {
    const session = this.#session;
    if (this.#context.settings.whenQueueFull !== "refuse" || session.qosMin > 0) return false;
    return session.queued > 0 && exceededLimit(session, 1, 1) !== null;
  }

  /** Call before the first unsent message, at `position`, is sent or dropped. */
  dequeued(position: number): void {
    this.#policies?.dequeued(this.openOutbox().ordinal(position));
  }

  /** An in-process client, which raises the QoS, must get every message. */
  newestKey(publication: Publication, options: Pick<DeliveryOptions, "group" | "identifiers">): string | null {
    return this.#session.qosMin > 0 ? null : newestValueKey(this.#context.settings, publication, options);
  }

  /**
   * Sends a message of a stream or queue to the online client, at QoS 1 at most. The session only reserves its packet
   * identifier, which the caller must {@link abandon} if the connection ends first.
   * @returns the packet identifier; 0 at QoS 0; null if the client cannot receive the message
   */
  sendDirectly(publication: Publication, subscription: Subscription): number | null {
    const session = this.#session;
    const retain = publication.retain && subscription.retainAsPublished;
    let packetId = 0;
    if (subscription.qos > 0) {
      const { durable } = session;
      const outbox = this.openOutbox();
      if (durable !== null) {
        durable.pass(outbox);
        durable.sentTo = durable.lastSequence;
        durable.loadedTo = durable.lastSequence;
      }
      packetId = outbox.begin(this.#context.hooks.acknowledged === null ? null : publication, subscription, 1, retain);
    }
    const flags = (packetId === 0 ? 0 : PublishFlag.qos1) | (retain ? PublishFlag.retain : 0);
    const result = (session.writer as ClientWriter).sendPublish(publication, subscription, flags, packetId);
    if (result === SendResult.sent) session.sent(result, publication);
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
    const session = this.#session;
    if (session.durable !== null && session.durable.messages > 0) this.#outbox ??= new Outbox(true);
    const { writer } = session;
    const outbox = this.#outbox;
    if (writer === null || outbox === null) return false;
    const unfinished = this.#pump(writer, outbox);
    if (this.#followers !== null && !unfinished) {
      const { next } = outbox;
      if (this.#awaitsCommit(writer, outbox) && this.#isHeld(outbox, next)) this.#context.pumpWhenCommitted(session);
      else this.#releaseFollowers();
    }
    this.account();
    return unfinished;
  }

  #pump(writer: ClientWriter, outbox: Outbox): boolean {
    let unfinished = false;
    for (let sent = 0; sent < pumpedMax; sent++) {
      if (this.#followers !== null && outbox.next >= 0) {
        this.#followers.sendBefore(outbox.sequence(outbox.next), this.#context.now());
        // Sending may have closed the connection.
        if (this.#session.writer !== writer) return false;
      }
      const position = outbox.next;
      if (position < 0 || (outbox.room(writer) <= 0 && outbox.qos(position) > 0) || writer.congested) break;
      if (outbox.state(position) !== OutState.queued) {
        if (!this.#resend(writer, outbox, position)) break;
      } else if (this.#isHeld(outbox, position)) {
        this.#policies?.pin(outbox.sequence(position));
        this.#context.pumpWhenCommitted(this.#session);
        break;
      } else if (!this.#sendFirst(writer, outbox, position)) {
        break;
      }
      if (sent === pumpedMax - 1) unfinished = outbox.queued > 0;
    }
    const { durable } = this.#session;
    if (durable === null || durable.messages === 0) return unfinished;
    // Also load when the client is idle: stored messages must be sent without waiting for an ack [MQTT-4.4.0-1].
    const isIdle = outbox.next < 0 && outbox.room(writer) > 0 && !writer.congested;
    if (isIdle || durable.wantsMore(outbox.queued + outbox.inflight)) this.#load(durable);
    return unfinished;
  }

  /** Returns true for a QoS 2 message that is not committed yet. */
  #isHeld(outbox: Outbox, position: number): boolean {
    return (
      this.#session.durable !== null &&
      outbox.qos(position) === 2 &&
      !this.#session.durable.isSafe(outbox.handle(position))
    );
  }

  /** Loads more stored messages into the outbox. */
  #load(durable: DurableQueue): void {
    const session = this.#session;
    durable.load(this.#context.readAhead, {
      take: (messages) => {
        const writer = session.writer;
        if (durable !== session.durable || writer === null) return;
        let lost = 0;
        for (const read of messages ?? []) {
          const message = durable.current(read);
          if (message === "outdated") break;
          if (message === "removed") continue;
          if (message.isLost) lost++;
          this.#take(durable, message);
        }
        dropDamaged(this.#context, session.clientId, lost);
        this.account();
        // An empty result means that the messages are not committed yet.
        if (messages?.length === 0) this.#context.pumpWhenCommitted(session);
        else writer.pumpLater();
      },
      failed: (error) => this.#context.onUnreadable(session, error),
    });
  }

  /** Puts a message that was read from the store at the end of the outbox. */
  #take(durable: DurableQueue, message: LoadedMessage): void {
    const outbox = this.openOutbox();
    const { publication, qos, retain } = message;
    outbox.name.sequence = message.sequence;
    outbox.name.handle = message.handle ?? durableHandle;
    outbox.name.body = message.body;
    const wasSent = durable.taken(message);
    if (wasSent) this.#policies?.forget(message.sequence);
    // At most once: a QoS 0 message that may have been sent before a crash is not sent again.
    // Receive Maximum does not limit how many of these messages were sent.
    const isSpent = (wasSent || message.sequence <= durable.unsureTo) && qos === 0 && publication !== null;
    if (isSpent) this.#session.drop(DropReason.slowConsumer, publication);
    if (message.isLost || isSpent) return durable.log.finished(durable.session, message.sequence, message.body);
    const options = deliveryOptionsOf(this.#session, message);
    if (wasSent || publication === null) return outbox.resume(publication, options, qos, retain);
    return outbox.enqueue(publication, options, qos, retain);
  }

  /** Returns whether a queued message may be sent, or null while the receive gate waits for a decision. */
  #maySend(writer: ClientWriter, { accessTopic }: Publication): boolean | null {
    const gate = this.#session.permissions?.receiveGate;
    return gate === undefined ? this.#session.mayReceive(accessTopic) : gate.decide(accessTopic, writer);
  }

  /** Sends or drops a queued message. Returns false if the message must wait. */
  #sendFirst(writer: ClientWriter, outbox: Outbox, position: number): boolean {
    const session = this.#session;
    if (outbox.qos(position) > 0 && this.isWindowFull()) return false;
    const publication = outbox.publication(position) as Publication;
    const subscription = outbox.subscription(position);
    // [MQTT-3.3.2-5]
    const expired = publication.secondsLeft(this.#context.now()) === 0;
    // Since the message was queued, the rules may have changed or the client may have reconnected as another user.
    const maySend = !expired && this.#maySend(writer, publication);
    if (maySend === null) return false;
    this.dequeued(position);
    let flags = (outbox.qos(position) << 1) | (outbox.retain(position) ? PublishFlag.retain : 0);
    const isReturned = !expired && this.#returnsToGroup(writer, outbox, position);
    if (isReturned || !maySend || outbox.qos(position) === 0) {
      session.removing(outbox, position);
      outbox.dropNext();
      if (isReturned) return true;
      if (maySend) session.sent(writer.sendPublish(publication, subscription, flags, 0), publication);
      else session.drop(expired ? DropReason.expired : DropReason.denied, publication);
      return true;
    }
    if (session.durable !== null) {
      session.durable.sentTo = outbox.sequence(position);
      if (session.durable.sentTo <= session.durable.unsureTo) flags |= PublishFlag.dup;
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
    // [MQTT-4.8.2-5] A QoS 2 message that was sent never goes to another member.
    const isReturned = outbox.qos(position) === 1 && this.#returnsToGroup(writer, outbox, position);
    if (isReturned || !maySend) {
      if (!isReturned) this.#session.drop(DropReason.denied, publication);
      this.#finish(outbox, outbox.find(packetId));
      return true;
    }
    // [MQTT-3.3.1-1] [MQTT-4.3.3-7] Message expiry applies only before the first send.
    const flags = PublishFlag.dup | (outbox.qos(position) << 1) | (outbox.retain(position) ? PublishFlag.retain : 0);
    this.#transmit(publication, outbox.subscription(position), flags, packetId);
    return true;
  }

  /** Returns true if this connection cannot receive a message of a shared group, and the group has taken it back. */
  #returnsToGroup(writer: ClientWriter, outbox: Outbox, position: number): boolean {
    const options = outbox.subscription(position);
    if (options.group === null) return false;
    const publication = outbox.publication(position) as Publication;
    const fits = writer.canSend?.(publication, options, outbox.qos(position)) !== false;
    if (fits && this.#maySend(writer, publication) !== false) return false;
    return this.#context.returnToGroup(this.#session, options.group, publication, "unable");
  }

  #transmit(publication: Publication, subscription: DeliveryOptions, flags: number, packetId: number): void {
    const result = (this.#session.writer as ClientWriter).sendPublish(publication, subscription, flags, packetId);
    this.#session.sent(result, publication);
    if (result === SendResult.sent) return;
    // [MQTT-3.1.2-25] A message that is too large for the client counts as delivered.
    if (this.#outbox !== null) this.#finish(this.#outbox, this.#outbox.find(packetId));
  }

  /** Returns true if a sent message may be needed again: for a resend, another group member or a hook. */
  #mustKeep({ group }: Pick<DeliveryOptions, "group">): boolean {
    return this.#session.outlivesConnection || group !== null || this.#context.hooks.acknowledged !== null;
  }

  /** PUBACK from the client, with any reason code: a failure ends the exchange as well [MQTT-4.4.0-2]. */
  puback(packetId: number, reasonCode: number): void {
    const outbox = this.#outbox;
    const position = outbox?.findAcknowledged(packetId, OutState.awaitsPuback) ?? -1;
    if (outbox === null || position < 0) return;
    this.#acknowledged(outbox, position, 1, reasonCode);
    this.#session.durable?.awaitedAcks?.settle(outbox.sequence(position), "confirmed");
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
      this.#session.durable?.acknowledged(outbox, position);
      outbox.received(position);
      return ReasonCode.success;
    }
    // The identifier may belong to a message that is not loaded from the store yet.
    if (failed || (this.#session.durable?.messages ?? 0) > 0) return null;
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

  #acknowledged(outbox: Outbox, position: number, qos: 1 | 2, reasonCode: number): void {
    const { hooks } = this.#context;
    if (hooks.acknowledged === null) return;
    const ack = { packetId: outbox.packetId(position), qos, reasonCode, publication: outbox.publication(position) };
    notifyAcknowledged(hooks, hooks.acknowledged, this.#session.clientId, ack);
  }

  #finish(outbox: Outbox, position: number): void {
    this.#session.removing(outbox, position);
    outbox.finish(position);
    if (this.#account !== null && this.#account.excessSentBytes > 0) this.#account.updateSent(outbox.sentBytes);
  }

  /**
   * Removes and returns the queued messages and in-flight QoS 1 messages of the shared groups that `wanted` selects. A
   * QoS 2 message that was already sent stays with this client [MQTT-4.8.2-4] [MQTT-4.8.2-5].
   */
  takeShared(wanted: (group: SharedGroup) => boolean, which: "all" | "unsent"): ExtractedMessage[] {
    const outbox = this.#outbox;
    if (outbox === null) return [];
    const taken = outbox.extract((position) => {
      const group = outbox.subscription(position).group;
      if (group === null || outbox.state(position) === OutState.awaitsPubrec || !wanted(group)) return false;
      if (which === "unsent" && outbox.state(position) !== OutState.queued) return false;
      this.#session.durable?.log.requireWrite();
      this.#session.durable?.finished(outbox, position);
      return true;
    });
    this.account();
    return taken;
  }

  /** Frees the stored messages beyond the first `kept`, and an empty outbox, after the client has disconnected. */
  evict(kept: number): void {
    this.#releaseFollowers();
    if (this.#session.durable === null || this.#outbox === null) return;
    this.#outbox.rewind();
    this.#session.durable.evict(this.#outbox, kept);
    if (this.#outbox.queued === 0) this.#outbox = null;
    this.account();
  }

  /** Updates the totals of the shard and the tenant with this session's usage. Call after changing the queue. */
  account(): void {
    const session = this.#session;
    const memoryBytes = (this.#outbox?.memoryBytes ?? 0) + (this.#policies?.memoryBytes ?? 0);
    if (memoryBytes > 0 || session.queuedBytes > 0) this.#account ??= new QueueAccount(session, this.#context);
    this.#account?.update(memoryBytes);
    if (session.qosMin === 0) this.#account?.updateSent(this.#outbox?.sentBytes ?? 0);
    if (this.#isInherited && session.queued === 0) this.#isInherited = false;
    if (this.#context.settings.whenQueueFull !== "refuse") return;
    this.#context.fullSessions.note(session, this.#refusesAll ? "full" : "open");
  }

  /** Replaces the messages in memory, after a handoff or at the end of the session. */
  adopt(outbox: Outbox | null): void {
    this.#releaseFollowers();
    this.#outbox = outbox;
    this.#policies?.close();
    this.#policies = null;
    this.#isInherited = this.#session.queued > 0;
    this.restored();
  }
}
