import type { Permissions } from "../../../security/authentication/mod.ts";
import { MemoryUse } from "../../../foundation/base/mod.ts";
import type { Qos, TopicFilter, TopicName } from "../../../foundation/protocol/mod.ts";
import type { Publication } from "../../../storage/store/mod.ts";
import type { DurableQueue } from "../stored/durable-queue.ts";
import { countUnread, dropMessage } from "../delivery/drop-message.ts";
import { Outbox } from "./outbox.ts";
import { type ClientWriter, SendResult } from "../delivery/client-writer.ts";
import { QueueAccount } from "../limits/queue-account.ts";
import { QueuedWills } from "../wills/queued-wills.ts";
import type { QueueLimits } from "../settings.ts";
import { DropReason } from "../statistics.ts";
import { hasQueueRoom, type SessionContext } from "../session-context.ts";
import { SubscriptionSet } from "../subscription-set.ts";
import type { Tenant } from "../limits/tenants.ts";

/** The outgoing messages of one client, their limits and their counters. It knows neither `SendQueue` nor `Session`. */
export class Mailbox {
  // Fields that every delivery reads come first, so that they share few CPU cache lines.
  /** The session key: the client identifier, qualified if the client has a tenant. */
  readonly clientId: string;
  readonly tenant: Tenant | null;
  /** The client's connection; null while the client is offline. */
  writer: ClientWriter | null = null;
  /** The client's permissions as of its last CONNECT; null if unrestricted. */
  permissions: Permissions | null = null;
  readonly context: SessionContext;
  #outbox: Outbox | null = null;
  /** `offline`: a dormant queue without a tenant, which counts in `Statistics.queues` and needs no account yet. */
  #account: QueueAccount | "offline" | "empty" = "empty";
  /** The stored part of the session; null if the session is not stored. */
  durable: DurableQueue | null = null;
  /** Session Expiry Interval; 0 if the session ends with its connection. */
  expirySeconds = 0;
  queueLimits: QueueLimits;
  readonly subscriptions: SubscriptionSet = new SubscriptionSet();
  /** Messages that the client lost since it last connected. Messages that rules or hooks withhold do not count. */
  lostMessages = 0;
  /** The queued QoS 0 wills and their followers. They raise the message limit, so that they displace nothing. */
  queuedWills = 0;
  /** Null unless the queue has a will, of any QoS. It outlives the send queue. */
  willIndex: QueuedWills | null = null;
  /** The registry's charge for this session; 0 once the session has left the registry. */
  heapBytes = 0;
  /** The result of `encodeLastConnection` while the client is offline; otherwise, or if it is unknown, empty. */
  lastConnection = "";

  constructor(clientId: string, context: SessionContext) {
    this.clientId = clientId;
    this.tenant = context.statistics.tenants.of(clientId);
    this.context = context;
    this.queueLimits = context.settings;
  }

  /** The outgoing QoS 1 and 2 messages that are in memory; null until first needed. */
  get outbox(): Outbox | null {
    return this.#outbox;
  }

  /** Returns the outbox, which the first call creates. */
  openOutbox(): Outbox {
    if (this.#outbox === null) this.replaceOutbox(new Outbox(this.persistent));
    return this.#outbox as Outbox;
  }

  openWillIndex(): QueuedWills {
    return (this.willIndex ??= new QueuedWills(this.context.statistics.memory));
  }

  /** Call when the queue is empty or has been replaced. */
  forgetWills(): void {
    this.willIndex?.forgetBefore(Infinity);
    this.willIndex = null;
  }

  protected replaceOutbox(outbox: Outbox | null): void {
    this.#outbox?.countIn(null);
    outbox?.countIn(this.context.copies);
    this.#outbox = outbox;
  }

  get persistent(): boolean {
    return this.durable !== null;
  }

  get online(): boolean {
    return this.writer !== null;
  }

  /** True for a client without a network connection, such as a flow. */
  get isInProcess(): boolean {
    return false;
  }

  /** For the backlog of a shared group, its `$share/` filter without the tenant; otherwise null. */
  get groupFilter(): string | null {
    return null;
  }

  /** Minimum delivery QoS. An offline flow would miss QoS 0 messages, which most sensors publish. */
  get qosMin(): Qos {
    return this.isInProcess ? 1 : 0;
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
    return this.queued < this.sendRoom && this.writer?.congested === false && !this.isWindowFull();
  }

  /** See `QueueAccount.isWindowFull`. An in-process client, which raises the QoS, has its own window. */
  isWindowFull(): boolean {
    const outbox = this.#outbox;
    if (outbox === null || outbox.sentBytes <= this.context.statistics.memory.allowanceBytes) return false;
    return !this.isInProcess && this.usage.isWindowFull(outbox.sentBytes);
  }

  /** The filters whose QoS 1 and 2 messages wait in this session's queue. */
  get queuedFilters(): TopicFilter[] {
    return [...this.subscriptions].filter(({ qos, group }) => qos > 0 && group === null).map(({ node }) => node.filter);
  }

  /** Messages sent and not yet acknowledged. */
  get inflight(): number {
    return this.#outbox?.inflight ?? 0;
  }

  /** Number of queued messages that are only in the store. */
  get unloaded(): number {
    return this.durable?.messages ?? 0;
  }

  /** Number of queued messages, in memory and in the store. */
  get queued(): number {
    return (this.#outbox?.queued ?? 0) + this.unloaded;
  }

  /** Returns a form of the message that stays valid until the client acknowledges it. */
  keep(publication: Publication): Publication {
    return this.persistent ? publication.keepPooled() : publication.keep();
  }

  /** Remaining queue capacity, in messages. */
  get room(): number {
    return Math.max(0, this.queuedMessagesMax - this.queued);
  }

  get queuedMessagesMax(): number {
    const { queuedMessagesMax, storedMessagesMax } = this.queueLimits;
    return queuedMessagesMax + (this.persistent ? storedMessagesMax : 0) + this.queuedWills;
  }

  /** Total bytes of the queued messages. */
  get queuedBytes(): number {
    return (this.#outbox?.queuedBytes ?? 0) + (this.durable?.bytes ?? 0);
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

  /** True for a network client whose messages end with its connection. */
  get isClean(): boolean {
    return this.expirySeconds === 0 && !this.isInProcess && !this.persistent && this.online;
  }

  mayReceive(topic: TopicName): boolean {
    return this.permissions === null || this.permissions.mayReceive(topic);
  }

  /** Returns whether a message may be sent, or null until the receive gate has decided and pumps the writer. */
  maySend(writer: ClientWriter, { accessTopic }: Publication, qos: Qos): boolean | null {
    const inherited = writer.inherited?.decide(accessTopic, qos);
    if (inherited === false || inherited === null) return inherited;
    const gate = this.permissions?.receiveGate;
    if (gate === undefined) return this.mayReceive(accessTopic);
    // QoS 0 does not wait for a source of rights that is unavailable.
    return (qos === 0 ? gate.decideInOrder(accessTopic) : null) ?? gate.decide(accessTopic, writer);
  }

  /** The session's part of the limits that sessions share. */
  get usage(): QueueAccount {
    if (typeof this.#account === "string") this.#account = new QueueAccount(this, this.#account);
    return this.#account;
  }

  /** Updates the shared totals while the queue is empty or dormant. */
  protected countDormant(): void {
    if (this.#account === "empty" && this.queued === 0) return;
    if (this.#account === "empty" && this.tenant === null) {
      this.#account = "offline";
      this.context.statistics.queues++;
    } else this.usage.update();
    if (this.queued === 0) this.#account = "empty";
  }

  /** Removes a message that is in flight. */
  finish(outbox: Outbox, position: number): void {
    this.removing(outbox, position);
    outbox.finish(position);
    const account = this.#account;
    if (typeof account !== "string" && account.excessSentBytes > 0) account.updateSent(outbox.sentBytes);
  }

  /** Records that the message at `position` is about to leave the outbox permanently. */
  removing(outbox: Outbox, position: number): void {
    if (this.queuedWills > 0 && outbox.qos(position) === 0) this.queuedWills--;
    this.durable?.finished(outbox, position);
  }

  /** Called after a policy has removed an unsent message. `publication` is null if the message was not read. */
  discarded(_publication: Publication | null, _sequence: number): void {}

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

  /** Reports a message as dropped for this client. `publication` is null if the message was not read. */
  drop(reason: DropReason, publication: Publication | null): void {
    if (reason === DropReason.queueBytesFull || reason === DropReason.allQueuesFull) this.context.filling.grown(this);
    if (reason !== DropReason.denied && reason !== DropReason.hook && reason !== DropReason.replaced)
      this.lostMessages++;
    if (reason === DropReason.denied && publication !== null)
      this.context.statistics.refusedSubscriptions.withheld(this, publication.accessTopic);
    if (publication === null) countUnread(this.context, reason, this.clientId, 1);
    else dropMessage(this.context, reason, this.clientId, publication);
  }
}
