// The outgoing messages of one session, from their arrival until they are sent.
import { assert } from "../../../foundation/base/mod.ts";
import { type DeliveryOptions, hasAffinity, type SharedGroup, type Subscription } from "../../router/mod.ts";
import type { Publication } from "../../../storage/store/mod.ts";
import { Backlog } from "./backlog.ts";
import { type ClientWriter, PublishFlag, SendResult } from "../delivery/client-writer.ts";
import { adopt } from "../stored/loaded-messages.ts";
import { boundJobAwaitsCommit } from "../groups/bound-jobs.ts";
import { JobTurns } from "../groups/job-turns.ts";
import { type Arrival, newestValueKey } from "./newest-values.ts";
import { type ExtractedMessage, type Outbox, OutState } from "./outbox.ts";
import { admitOrDrop, exceededLimit, heapForMessage } from "../limits/queue-admission.ts";
import { followsWill, noteWill } from "../wills/will-queueing.ts";
import { mayHaveQueued } from "../wills/queued-wills.ts";
import { QueuePolicies } from "../limits/queue-policies.ts";
import type { SessionContext } from "../session-context.ts";
import type { Mailbox } from "./mailbox.ts";
import { DropReason } from "../statistics.ts";
import { StoredBacklog } from "../stored/stored-backlog.ts";
import { WaitingQos0 } from "./waiting-qos0.ts";
import { pumpedMax } from "./window-sizes.ts";

/**
 * The result of an attempt to send the first queued message.
 * * `sent`: the message has left the queue.
 * * `pending`: it waits briefly for a commit, a read, a lookup or the socket. QoS 0 messages stay behind it.
 * * `blocked`: it waits for the client's window or for the end of an outage. QoS 0 messages pass it.
 */
type Attempt = "sent" | "pending" | "blocked";

/** Sends a session's messages in order, within the client's Receive Maximum. */
export class SendQueue {
  readonly mailbox: Mailbox;
  readonly #context: SessionContext;
  #backlog: Backlog | null = null;
  #policies: QueuePolicies | null = null;
  #turns: JobTurns | null = null;
  #waiting: WaitingQos0 | null = null;
  /** True if the queue has messages from before a restart or a handoff, whose topics and expiry times are unknown. */
  #isInherited: boolean;
  /** The messages up to this sequence number may be wills that no index knows; -1 if there are none. */
  readonly unknownTo: number;

  constructor(mailbox: Mailbox, content: "known" | "inherited") {
    this.mailbox = mailbox;
    this.#context = mailbox.context;
    this.#isInherited = content === "inherited";
    this.unknownTo = this.#isInherited ? (mailbox.durable?.lastSequence ?? -1) : -1;
  }

  get turns(): JobTurns {
    return (this.#turns ??= new JobTurns(this.backlog));
  }

  /** Null while no QoS 0 message waits. */
  get waiting(): WaitingQos0 | null {
    return this.#waiting?.count === 0 ? null : this.#waiting;
  }

  get backlog(): Backlog {
    const { mailbox } = this;
    const { durable } = mailbox;
    return (this.#backlog ??= durable === null ? new Backlog(mailbox) : new StoredBacklog(mailbox, durable));
  }

  /** Null until a message has needed {@link policies}. */
  get activePolicies(): QueuePolicies | null {
    return this.#policies;
  }

  get policies(): QueuePolicies {
    const unindexedTo = this.#isInherited ? this.backlog.last : 0;
    return (this.#policies ??= new QueuePolicies(this.backlog, unindexedTo, this));
  }

  /** Sends a QoS 1 or 2 message immediately if the client can take it, and queues the message otherwise. */
  deliver(publication: Publication, subscription: Subscription, retain: boolean, qos: 1 | 2): void {
    const { mailbox } = this;
    const { writer, durable } = mailbox;
    const flags = retain ? PublishFlag.retain : 0;
    // The session has ended, and its subscriptions are still being removed from the router.
    if (writer === null && !mailbox.outlivesConnection) return;
    // QoS 2 messages wait for their commit, so that a crash cannot reuse a packet identifier that the client holds.
    const held = durable !== null && qos === 2;
    if (held || !this.canSendNow(subscription)) {
      if (subscription.group !== null && this.#insertJob(publication, subscription, retain)) return;
      if (writer?.holdLive?.(publication, subscription, retain) === true) return;
      this.enqueue(publication, subscription, retain);
      if (held && writer !== null) this.#context.pumpWhenCommitted(mailbox);
      else if (mailbox.sendRoom > 0) writer?.pumpLater();
      return;
    }
    if (publication.qos === 2) this.#context.replays.noteLive(mailbox, publication, subscription);
    const outbox = this.mailbox.openOutbox();
    // An in-process client reads each message from the outbox, so packing it would only add a copy.
    const isLocal = mailbox.isInProcess;
    const kept = this.#mustKeep(subscription) ? (isLocal ? mailbox.keep(publication) : publication.pack()) : null;
    if (durable !== null) {
      // The store briefly delays the write if the client may acknowledge the message first. An in-process client
      // acknowledges only after a sink or an operator has handled the message, for which no QoS 0 publisher waits.
      durable.describe(qos, retain, !isLocal);
      durable.log.entry.isTimely = isLocal && publication.qos === 0;
      durable.recordSent(outbox, publication, subscription, kept);
      durable.log.entry.isTimely = false;
    }
    this.#transmit(publication, subscription, (qos << 1) | flags, outbox.begin(kept, subscription, qos, retain));
  }

  /** Returns true if a QoS 0 message now waits or is dropped, and false if the caller sends it. */
  postpones(writer: ClientWriter, publication: Publication, subscription: Subscription, retain: boolean): boolean {
    const isNext = this.waiting === null && (this.mailbox.queued === 0 || this.mailbox.sendRoom === 0);
    if (isNext && (!writer.congested || writer.admitQos0?.() === "burst")) return false;
    if (!writer.congested && this.#passesCommit(publication)) return false;
    this.wait(writer, { publication, subscription, retain });
    return true;
  }

  /** Returns true if the queue waits for the commits of other publishers. A slow disk delays no bystander. */
  #passesCommit({ publisherId }: Publication): boolean {
    const { outbox } = this.mailbox;
    if (!outbox?.queued || !this.#awaitsCommit(outbox, outbox.next)) return false;
    return this.waiting?.has(publisherId) !== true && !mayHaveQueued(this.mailbox, publisherId);
  }

  #awaitsCommit(outbox: Outbox, position: number): boolean {
    return outbox.qos(position) === 2 && !this.#context.journal.isSafe(outbox.handle(position));
  }

  /** Lets a QoS 0 message wait, or drops it at the output limits. */
  wait(writer: ClientWriter, arrival: Arrival): void {
    const { mailbox } = this;
    const { publication, subscription, retain } = arrival;
    const admission = writer.admitQos0?.() ?? (writer.congested ? "slow" : "unready");
    if (admission === "throttled") return mailbox.drop(DropReason.rateLimited, publication);
    if (writer.holdLive?.(publication, subscription, retain) === true) return;
    const waiting = (this.#waiting ??= new WaitingQos0(mailbox));
    const hasRoom = admission !== "slow" && (!waiting.isCrowded || (admission !== "unready" && this.#spill(writer)));
    if (!hasRoom) return mailbox.drop(DropReason.slowConsumer, publication);
    waiting.add(arrival, this.backlog.last);
    return writer.pumpLater();
  }

  /** Moves the first waiting QoS 0 message to the output, even a congested output. Returns false if it cannot. */
  #spill(writer: ClientWriter): boolean {
    const { mailbox, waiting } = this;
    assert(waiting !== null, "only a list with messages is crowded");
    // Jobs need an output that drains, which a client under a permanent overload would never have again.
    if (mailbox.lostMessages > 0 && this.#context.order.hasJobBefore(mailbox, Infinity)) return false;
    const isConnected = (): boolean => mailbox.writer === writer;
    while (isConnected() && this.backlog.first <= waiting.after && this.#sendQueued(writer) === "sent");
    return isConnected() && waiting.sendFirst(writer) && isConnected();
  }

  canSendNow({ group }: Subscription): boolean {
    const { writer, unloaded, outbox } = this.mailbox;
    // [MQTT-4.6.0-5] A message must not overtake queued messages.
    if (writer === null || unloaded > 0) return false;
    if (outbox !== null && (outbox.queued > 0 || this.mailbox.isWindowFull())) return false;
    if ((outbox === null ? writer.sendQuota : outbox.room(writer)) <= 0 || writer.congested) return false;
    if (this.waiting !== null) return false;
    // A message that competes with streams or with waiting jobs gets its turn in the queue.
    return group === null ? !this.#context.order.hasJobBefore(this.mailbox, Infinity) : !writer.consumers;
  }

  /** Puts a job before the client's own messages. Returns false if it is not the job's turn. */
  #insertJob(publication: Publication, subscription: Subscription, retain: boolean): boolean {
    const { mailbox } = this;
    const place = this.turns.place(this.waiting);
    if (place < 0 || this.turns.room(this.waiting) === 0) return false;
    this.backlog.insert(place, publication, subscription, retain);
    // A job that stayed in the queue would use up the room for the client's own messages.
    this.#sendQueued(mailbox.writer as ClientWriter);
    this.account();
    mailbox.writer?.pumpLater();
    return true;
  }

  /** Queues a message if the admission policy lets it in, and drops the message otherwise. */
  enqueue(publication: Publication, subscription: Subscription, retain: boolean): void {
    const { mailbox } = this;
    const key = newestValueKey(this.mailbox, publication, subscription);
    const admission = admitOrDrop(mailbox, this, { publication, subscription }, key);
    if (admission === "fits") this.put(publication, subscription, retain, key);
    if (admission !== "provisional") return;
    const { queued, queuedBytes } = mailbox;
    const { last } = this.backlog;
    this.put(publication, subscription, retain, key);
    const { overflow } = this.#context;
    this.policies.trim(
      overflow.excessOf(publication, last, mailbox.queued - queued, mailbox.queuedBytes - queuedBytes),
    );
  }

  /** Queues a message regardless of all limits. @param key the result of {@link newestValueKey} */
  put(publication: Publication, subscription: Subscription, retain: boolean, key: string | null = null): void {
    const { mailbox } = this;
    const isAdded =
      key === null && publication.messageExpiryInterval < 0
        ? this.backlog.add(publication, subscription, retain)
        : this.policies.put(publication, subscription, retain, key);
    if (!isAdded) return mailbox.drop(DropReason.storeRefused, publication);
    if (publication.qos === 2) this.#context.replays.noteLive(mailbox, publication, subscription);
    mailbox.usage.noteTopic(publication.topic.name);
    if (subscription.group !== null) this.turns.appendedJob(this.backlog.last);
    const isWill = !mailbox.isInProcess && this.#context.sessions.wills.mayBeWill(publication);
    if (isWill || (Math.min(publication.qos, subscription.qos) === 0 && followsWill(this, publication)))
      noteWill(this, publication, isWill ? "will" : "follower", this.backlog.last);
    this.account();
    return this.#context.filling.grown(mailbox);
  }

  /** See {@link QueuePolicies.reclaim}. */
  reclaim(): boolean {
    return (this.#policies !== null || this.#isInherited) && this.policies.reclaim();
  }

  /** Call after a restart or a handoff. Reads the queue only if that cannot wait for its next message. */
  restored(): void {
    const { mailbox } = this;
    this.account();
    // A queue beyond its limits may have no room for provisional messages.
    const isOverfull = mailbox.queued > mailbox.queuedMessagesMax || !mailbox.hasRoomFor(0);
    if (this.#refusesAll() || isOverfull) this.reclaim();
  }

  #refusesAll(): boolean {
    const { mailbox } = this;
    if (!this.#context.overflow.mayRefuse || mailbox.isInProcess) return false;
    return mailbox.queued > 0 && exceededLimit(mailbox, 1, 1) !== null;
  }

  /** Removes the next message, which the caller records in another queue in this turn. */
  shift(): void {
    const outbox = this.mailbox.openOutbox();
    const { next } = outbox;
    this.mailbox.durable?.log.requireWrite();
    this.mailbox.removing(outbox, next);
    this.#policies?.dequeued(outbox.sequence(next));
    outbox.remove(next);
    this.account();
  }

  /**
   * Sends a message of a stream or queue to the online client, at QoS 1 at most. The session only reserves its packet
   * identifier, which the caller must {@link abandon} if the connection ends first.
   * @returns the packet identifier; 0 at QoS 0; null if the client cannot receive the message
   */
  sendDirectly(publication: Publication, subscription: Subscription): number | null {
    const { mailbox } = this;
    const retain = publication.retain && subscription.retainAsPublished;
    let packetId = 0;
    if (subscription.qos > 0 && mailbox.queued > 0) {
      const outbox = this.mailbox.openOutbox();
      const passed = outbox.sequence(outbox.next);
      mailbox.durable?.sendingAhead(outbox);
      outbox.enqueue(publication, subscription, 1, retain);
      outbox.moveLastBefore(passed);
      packetId = outbox.sendNext(this.#context.hooks.acknowledged !== null);
    } else if (subscription.qos > 0) {
      const outbox = this.mailbox.openOutbox();
      mailbox.durable?.recordSent(outbox, publication, subscription, null);
      packetId = outbox.begin(this.#context.hooks.acknowledged === null ? null : publication, subscription, 1, retain);
    }
    const flags = (packetId === 0 ? 0 : PublishFlag.qos1) | (retain ? PublishFlag.retain : 0);
    const result = (mailbox.writer as ClientWriter).sendPublish(publication, subscription, flags, packetId);
    if (result === SendResult.sent) mailbox.sent(result, publication);
    else if (packetId > 0) this.abandon(packetId);
    return result === SendResult.sent ? packetId : null;
  }

  /** The number of QoS 1 messages that {@link sendDirectly} can send now: one at a time beside a queue. */
  get directRoom(): number {
    const { queued, sendRoom, writer } = this.mailbox;
    if (queued === 0) return sendRoom;
    const hasTurn = writer?.consumers?.inflight === 0;
    return hasTurn && this.backlog.hasPlaceBefore(this.mailbox.outbox?.next ?? -1) ? Math.min(1, sendRoom) : 0;
  }

  /** Frees a packet identifier from {@link sendDirectly}. */
  abandon(packetId: number): void {
    const position = this.mailbox.outbox?.find(packetId) ?? -1;
    if (position >= 0) this.mailbox.outbox?.finish(position);
  }

  /**
   * Sends as many queued messages as the client can take.
   * @returns true if it stopped early to let other sessions run
   */
  pump(): boolean {
    const { writer, durable, queued } = this.mailbox;
    if (writer === null || (this.mailbox.outbox === null && this.waiting === null && queued === 0)) return false;
    const outbox = this.mailbox.openOutbox();
    // New QoS 0 messages join the waiting messages, so a fixed budget would never catch up with a fast publisher.
    let left = pumpedMax + 2 * (this.waiting?.takeAdded() ?? 0);
    while (left > 0 && this.#sendNext(writer)) left--;
    if (durable !== null && durable.messages > 0 && durable.withdrawals === 0 && this.mailbox.writer === writer) {
      // Also load when the client is idle: stored messages must be sent without waiting for an ack [MQTT-4.4.0-1].
      const isIdle = outbox.next < 0 && outbox.room(writer) > 0 && !writer.congested && !this.mailbox.isWindowFull();
      if (isIdle || durable.wantsMore(outbox.queued + outbox.inflight)) durable.load(this);
    }
    this.account();
    return left === 0 && (outbox.queued > 0 || this.waiting !== null);
  }

  /** Lets the jobs have their turn, and then sends the oldest other message. Returns false if none can be sent. */
  #sendNext(writer: ClientWriter): boolean {
    const { mailbox } = this;
    const isCompeting = mailbox.subscriptions.hasShared && (mailbox.queued > 0 || this.waiting !== null);
    if (isCompeting && this.turns.isDue && this.turns.room(this.waiting) > 0)
      this.#context.sessions.groups.backlogs.drainFor(mailbox);
    // Sending may close the connection.
    if (mailbox.writer !== writer || writer.congested) return false;
    const { waiting } = this;
    if (waiting === null) return mailbox.queued > 0 && this.#sendQueued(writer) === "sent";
    const attempt = this.backlog.first <= waiting.after ? this.#sendQueued(writer) : "blocked";
    if (attempt !== "blocked") return attempt === "sent";
    this.#turns?.sentOwn();
    return waiting.sendFirst(writer);
  }

  #sendQueued(writer: ClientWriter): Attempt {
    const outbox = this.mailbox.openOutbox();
    const position = outbox.next;
    if (position < 0) return outbox.room(writer) > 0 && !this.mailbox.isWindowFull() ? this.#storeAttempt : "blocked";
    const qos = outbox.qos(position);
    // A newest value can be replaced only until it is written, so it waits until the socket has taken all output.
    if (qos === 0 && (writer.isLagging === true || this.#awaitsPresence(outbox, position))) return "pending";
    if (qos === 0) return this.#sendFirst(writer, outbox, position);
    if (outbox.room(writer) <= 0) return "blocked";
    if (qos === 2 && this.#awaitsResume()) return this.#storeAttempt;
    if (outbox.state(position) !== OutState.queued) return this.#resend(writer, outbox, position);
    // Gaps let the packet identifiers wrap early. Only the derived identifier is known after a restart.
    const hasGaps = this.mailbox.subscriptions.hasShared || Boolean(writer.consumers);
    if (this.mailbox.isWindowFull() || (qos === 2 && hasGaps && outbox.isIdTaken(position))) return "blocked";
    if (this.#awaitsCommit(outbox, position)) {
      this.#policies?.pin(outbox.sequence(position));
      this.#context.pumpWhenCommitted(this.mailbox);
      return this.#storeAttempt;
    }
    if (qos === 2 && this.#awaitsEarlierAcks(writer, outbox)) return this.#storeAttempt;
    return this.#yieldsToStreams(writer, outbox) ? "blocked" : this.#sendFirst(writer, outbox, position);
  }

  /**
   * At most once: a restart discards the stored QoS 0 messages only of a client that the store knows as connected. A
   * failing store holds up no QoS 0 message.
   */
  #awaitsPresence(outbox: Outbox, position: number): boolean {
    if (outbox.handle(position) === 0 || !this.#context.journal.canCommit) return false;
    if (this.mailbox.durable?.awaitsPresence() !== true) return false;
    this.#context.pumpWhenCommitted(this.mailbox);
    return true;
  }

  #awaitsEarlierAcks(writer: ClientWriter, outbox: Outbox): boolean {
    if (this.mailbox.durable === null || outbox.subscription(outbox.next).group === null) return false;
    return hasAffinity(this.#context.settings.sharedStrategy) && boundJobAwaitsCommit(this.mailbox, writer, outbox);
  }

  #awaitsResume(): boolean {
    if (this.mailbox.durable?.awaitsResume() !== true) return false;
    this.#context.pumpWhenCommitted(this.mailbox);
    return true;
  }

  /** The last place in the window is for streams and work queues. A window of one message alternates. */
  #yieldsToStreams(writer: ClientWriter, outbox: Outbox): boolean {
    const { consumers } = writer;
    if (consumers?.inflight !== 0 || outbox.room(writer) > 1) return false;
    return outbox.inflight > 0 || (this.backlog.hasPlaceBefore(outbox.next) && consumers.claimsTurn());
  }

  /** The result for a message that waits for a commit or a read. */
  get #storeAttempt(): Attempt {
    return this.#context.journal.canCommit ? "pending" : "blocked";
  }

  /** The result for a message whose receive right is unknown. QoS 0 gets a decision if the source is unavailable. */
  #lookupAttempt(writer: ClientWriter, publication: Publication): Attempt {
    return this.mailbox.maySend(writer, publication, 0) === null ? "pending" : "blocked";
  }

  /** Sends or drops a queued message. */
  #sendFirst(writer: ClientWriter, outbox: Outbox, position: number): Attempt {
    const { mailbox } = this;
    assert(position === outbox.next, "a queue is sent in its order");
    const publication = outbox.publication(position) as Publication;
    const subscription = outbox.subscription(position);
    // [MQTT-3.3.2-5]
    const expired = publication.secondsLeft(this.#context.now()) === 0;
    // Since the message was queued, the rules may have changed or the client may have reconnected as another user.
    const maySend = !expired && this.mailbox.maySend(writer, publication, 1);
    if (maySend === null) return this.#lookupAttempt(writer, publication);
    this.#policies?.dequeued(outbox.sequence(position));
    if (subscription.group === null) this.#turns?.sentOwn();
    let flags = (outbox.qos(position) << 1) | (outbox.retain(position) ? PublishFlag.retain : 0);
    const isReturned = !expired && this.#returnsToGroup(writer, outbox, position);
    if (isReturned || !maySend || outbox.qos(position) === 0) {
      mailbox.removing(outbox, position);
      outbox.remove(position);
      if (isReturned) return "sent";
      if (maySend) mailbox.sent(writer.sendPublish(publication, subscription, flags, 0), publication);
      else mailbox.drop(expired ? DropReason.expired : DropReason.denied, publication);
      return "sent";
    }
    if (mailbox.durable?.sending(outbox.sequence(position)) === true) flags |= PublishFlag.dup;
    const packetId = outbox.sendNext(this.#mustKeep(subscription));
    this.#transmit(publication, subscription, flags, packetId);
    return "sent";
  }

  /** [MQTT-4.4.0-1] Resends a PUBLISH or PUBREL that was unacknowledged on the previous connection. */
  #resend(writer: ClientWriter, outbox: Outbox, position: number): Attempt {
    const publication = outbox.publication(position);
    const maySend = publication === null || this.mailbox.maySend(writer, publication, 1);
    if (maySend === null) return this.#lookupAttempt(writer, publication as Publication);
    const packetId = outbox.sendNext(true);
    if (publication === null) {
      writer.sendPubrel(packetId);
      return "sent";
    }
    // [MQTT-4.8.2-5] A QoS 2 message that was sent never goes to another member.
    const isReturned = outbox.qos(position) === 1 && this.#returnsToGroup(writer, outbox, position);
    if (isReturned || !maySend) {
      if (!isReturned) this.mailbox.drop(DropReason.denied, publication);
      this.mailbox.finish(outbox, outbox.find(packetId));
      return "sent";
    }
    // [MQTT-3.3.1-1] [MQTT-4.3.3-7] Message expiry applies only before the first send.
    const flags = PublishFlag.dup | (outbox.qos(position) << 1) | (outbox.retain(position) ? PublishFlag.retain : 0);
    this.#transmit(publication, outbox.subscription(position), flags, packetId);
    return "sent";
  }

  /** Returns true if this connection cannot receive a message of a shared group, and the group has taken it back. */
  #returnsToGroup(writer: ClientWriter, outbox: Outbox, position: number): boolean {
    const options = outbox.subscription(position);
    if (options.group === null) return false;
    const publication = outbox.publication(position) as Publication;
    const fits = writer.canSend?.(publication, options, outbox.qos(position)) !== false;
    if (fits && this.mailbox.maySend(writer, publication, 1) !== false) return false;
    return this.#context.sessions.groups.returns.undeliverable(this.mailbox, options.group, publication, "unable");
  }

  #transmit(publication: Publication, subscription: DeliveryOptions, flags: number, packetId: number): void {
    const result = (this.mailbox.writer as ClientWriter).sendPublish(publication, subscription, flags, packetId);
    this.mailbox.sent(result, publication);
    if (result === SendResult.sent) return;
    // [MQTT-3.1.2-25] A message that is too large for the client counts as delivered.
    if (this.mailbox.outbox !== null) this.mailbox.finish(this.mailbox.outbox, this.mailbox.outbox.find(packetId));
  }

  /** Returns true if a sent message may be needed again: for a resend, another group member or a hook. */
  #mustKeep({ group }: Pick<DeliveryOptions, "group">): boolean {
    return this.mailbox.outlivesConnection || group !== null || this.#context.hooks.acknowledged !== null;
  }

  /**
   * Removes and returns the queued messages and in-flight QoS 1 messages of the shared groups that `wanted` selects. A
   * QoS 2 message that was already sent stays with this client [MQTT-4.8.2-4] [MQTT-4.8.2-5].
   */
  takeShared(wanted: (group: SharedGroup) => boolean, which: "all" | "unsent"): ExtractedMessage[] {
    const outbox = this.mailbox.openOutbox();
    const taken = outbox.extract((position) => {
      const group = outbox.subscription(position).group;
      if (group === null || outbox.state(position) === OutState.awaitsPubrec || !wanted(group)) return false;
      if (which === "unsent" && outbox.state(position) !== OutState.queued) return false;
      this.mailbox.durable?.log.requireWrite();
      this.mailbox.removing(outbox, position);
      return true;
    });
    this.account();
    return taken;
  }

  /** Updates the totals of the shard and the tenant with this session's usage. Call after changing the queue. */
  account(): void {
    const { mailbox } = this;
    mailbox.usage.updateQueue(this.#policies);
    if (mailbox.queued === 0) mailbox.forgetWills();
    mailbox.queuedWills = Math.min(mailbox.queuedWills, mailbox.queued);
    if (this.#isInherited && mailbox.queued === 0) this.#isInherited = false;
    const isLong = !mailbox.isInProcess && this.#context.statistics.memory.stopsQueue(mailbox.usage.memoryBytes);
    const isFull = this.#refusesAll() || (isLong && heapForMessage(mailbox) > 0);
    this.#context.dispatcher.fullSessions.note(this, isFull ? "full" : "open");
  }

  /** Gives up the indexes of an offline client's queue if it can, and returns when the next sweep is due. */
  release(): { readonly sweepAt: number; readonly needsNoIndex: boolean } | "busy" | "needed" {
    if ((this.mailbox.outbox?.queued ?? 0) > 0 || this.#refusesAll()) return "needed";
    if (this.#policies?.isIdle === false || this.mailbox.durable?.loading === true) return "busy";
    const sweepAt = this.#policies?.deadline ?? Infinity;
    this.#policies?.close();
    this.#context.dispatcher.fullSessions.note(this, "open");
    return { sweepAt, needsNoIndex: this.#policies?.needsNoIndex === true };
  }

  /** Call when the outbox has been replaced, after a handoff or at the end of the session. */
  reset(): void {
    this.#waiting?.clear();
    this.#policies?.close();
    this.#policies = null;
    this.#isInherited = this.mailbox.queued > 0;
    this.#turns = null;
    this.mailbox.forgetWills();
    const { outbox } = this.mailbox;
    outbox?.forEach((position) => adopt(this, outbox, position));
    this.restored();
  }
}
