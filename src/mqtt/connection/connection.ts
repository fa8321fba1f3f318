import type { ClientMeter } from "../admission/mod.ts";
import { type AuthenticationResult, nobody, type Permissions } from "../../security/authentication/mod.ts";
import type { ClaimedNames } from "../../foundation/base/mod.ts";
import { ackSizeMax, encodeAck } from "../../foundation/codec/mod.ts";
import { PacketType, type ProtocolVersion, type Qos, ReasonCode } from "../../foundation/protocol/mod.ts";
import type { DeliveryOptions, Subscription } from "../router/mod.ts";
import {
  type ClientWriter,
  type OutputUsage,
  PublishFlag,
  type Qos0Admission,
  SendResult,
  type Session,
  type Successor,
} from "../session/mod.ts";
import type { Publication } from "../../storage/store/mod.ts";
import { type Channel, type ChannelOwner, drainReportedAbove } from "../../network/transport/mod.ts";
import type { ClientLimits } from "./limits/client-limits.ts";
import type { ConnectionContext, ConnectionEnd } from "./context.ts";
import type { EnhancedAuthentication } from "./handshake/enhanced-authentication.ts";
import type { ListenerContext } from "./listener-context.ts";
import { closeConnection, guarded, lingerMilliseconds, takenOverReason } from "./close.ts";
import { recordEnd } from "./connection-record.ts";
import { notifyDisconnected } from "./handshake/hooked-connect.ts";
import { CredentialExpiry } from "./access/identity.ts";
import { LeftoverInput } from "./input/leftover-input.ts";
import type { RateLimiter } from "./limits/rate-limiter.ts";
import type { LiveMessages } from "./subscribe/live-messages.ts";
import { type PendingAck, PendingAcks, PlainAck } from "./publish/pending-acks.ts";
import { PublisherPace } from "./publish/publisher-pace.ts";
import { WebSocketHeartbeat } from "./output/websocket-heartbeat.ts";
import { pump } from "./output/pump.ts";
import type { PendingRetained } from "./subscribe/pending-retained.ts";
import { Hold, type Phase } from "./state.ts";
import type { SentAliases } from "./output/sent-aliases.ts";
import type { Consumers } from "./subscribe/stream-subscriptions.ts";
import type { Namespace } from "./tenants/namespace.ts";
import { ConnectionInput } from "./input/connection-input.ts";
import type { SubscriptionOrigin } from "../../storage/store/mod.ts";
import type { InheritedMessages } from "./access/inherited-messages.ts";
import { completeIdentity, permissionsOf } from "./access/principal.ts";

/** For this long, QoS 0 is written beyond the output limit. Written messages delay a PINGRESP. */
const burstMilliseconds = 500;

/**
 * One client's network connection. Parts are allocated lazily, and the fields that every message reads come first so
 * that they share few CPU cache lines. The `handle-*.ts` files handle the packets.
 */
export class Connection implements ChannelOwner, ClientWriter {
  // Fields used for sending come first, then fields used for receiving.
  readonly channel: Channel;
  readonly context: ConnectionContext;
  version: ProtocolVersion = 4;
  /** The client's Maximum Packet Size, in bytes. */
  clientPacketSizeMax: number;
  /** Null if the client does not accept topic aliases. */
  sentAliases: SentAliases | null = null;
  /** Null if the client has neither a tenant nor a mount point. The tenant is added after authentication. */
  namespace: Namespace | null;
  /** Null without an outbound rate limit. */
  outRates: RateLimiter | null = null;
  /** Live messages buffered during a retained message replay; null otherwise. */
  live: LiveMessages | null = null;
  sendQuota = 0;
  /** PUBLISH packets to and from the client, and their payload bytes. */
  messagesOut = 0;
  bytesOut = 0;
  messagesIn = 0;
  bytesIn = 0;
  readonly input: ConnectionInput;
  #phase: Phase = "connecting";
  #session: Session | null = null;
  #acks: PendingAcks | null = null;
  #pace: PublisherPace | null = null;
  limits: ClientLimits;
  /** The session key. Copied from the session, so that handling a PUBLISH need not read the session. */
  clientId = "";
  #permissions: Permissions | null = null;
  /** Pending retained message replays for new subscriptions; null if there are none. */
  pendingRetained: PendingRetained[] | null = null;
  /** Null until the client subscribes to a stream or queue. */
  consumers: Consumers | null = null;
  /** Null unless the session may have messages that were queued for another user. */
  inherited: InheritedMessages | null = null;
  /** See `SubscriptionOrigins`. Null if all subscriptions are the client's own. */
  origins: Map<string, SubscriptionOrigin> | null = null;
  readonly listener: ListenerContext;
  /** Null without rate limits. */
  meter: ClientMeter | null = null;
  #identity: AuthenticationResult = nobody;
  /** The unverified names in CONNECT, until the client is accepted. */
  claimed: ClaimedNames | null = null;
  /** When the client was accepted, in milliseconds since 1970. */
  connectedAt = 0;
  /** Null if the client set no Authentication Method. */
  enhanced: EnhancedAuthentication | null = null;
  /** Null if the client's credentials do not expire. */
  #credentialExpiry: CredentialExpiry | null = null;
  #heartbeat: WebSocketHeartbeat | null = null;
  /** True for a 3.1 or 3.1.1 client that set the bridge bit. */
  isBridge = false;
  /** False if the client wants no Reason Strings and User Properties [MQTT-3.1.2-29]. */
  problemInformation = true;
  /** Keep Alive timeout in milliseconds; 0 disables it. */
  keepAliveTimeoutMilliseconds = 0;
  /** Since when the output has exceeded its limit, in monotonic milliseconds; -1 after it has drained. */
  #behindSince = -1;
  /** True while scheduled to continue in the next turn. */
  #continuing = false;

  constructor(channel: Channel, context: ConnectionContext, listener: ListenerContext) {
    this.channel = channel;
    this.context = context;
    this.listener = listener;
    this.namespace = context.namespaces.of(undefined, listener.mountPoint);
    this.clientPacketSizeMax = context.settings.sentPacketSizeMax;
    this.limits = listener.limits;
    this.sendQuota = this.limits.sendQuota;
    this.input = new ConnectionInput(this);
    context.pendingConnections.enter(this);
  }

  get phase(): Phase {
    return this.#phase;
  }

  /** The client's session while this connection serves it. */
  get session(): Session | null {
    return this.#session;
  }

  /** {@link nobody} until the client is authenticated. */
  get identity(): AuthenticationResult {
    return this.#identity;
  }

  /** Null if unrestricted. */
  get permissions(): Permissions | null {
    return this.#permissions;
  }

  get leftover(): LeftoverInput | null {
    return this.input.state.leftover;
  }

  /** Sets the client's identity and permissions after authentication or re-authentication. */
  identify(identity: AuthenticationResult): void {
    this.#identity = completeIdentity(this, identity);
    this.#permissions = permissionsOf(this);
    this.input.armGates();
    if (this.#phase === "open") this.#watchExpiry();
  }

  /** Accepts the client. */
  open(session: Session): void {
    this.#phase = "open";
    this.#session = session;
    this.clientId = session.clientId;
    this.channel.markAdmitted();
    this.#heartbeat ??= WebSocketHeartbeat.start(this);
    this.channel.upgrade = null;
    this.#watchExpiry();
    this.input.expireIn(this.keepAliveTimeoutMilliseconds);
  }

  #watchExpiry(): void {
    const end = Math.min(this.#identity.expiresAt ?? Infinity, this.listener.tlsExpiry?.(this.channel) ?? Infinity);
    this.#credentialExpiry?.cancel();
    this.#credentialExpiry = end === Infinity ? null : new CredentialExpiry(this, end);
  }

  /** True once the connection is closing or closed. */
  get isOver(): boolean {
    return this.#phase === "closing" || this.#phase === "closed";
  }

  /** True while a successful CONNACK waits for a commit. No other packet may precede it [MQTT-3.2.0-1]. */
  get connackWaits(): boolean {
    return (this.input.held & Hold.connack) !== 0;
  }

  get congested(): boolean {
    if (this.live !== null && this.live.state !== "passing") return true;
    return this.connackWaits || this.overfull || (this.outRates !== null && this.outRates.isThrottled);
  }

  get qos2Quota(): number {
    return this.version === 5 ? 0xffff : this.limits.qos2Quota;
  }

  get isLagging(): boolean {
    return this.channel.waitingBytes > drainReportedAbove;
  }

  admitQos0(): Qos0Admission {
    const { reserve, settings, turn } = this.context;
    if (this.outRates?.isThrottled === true) return "throttled";
    if (this.channel.waitingBytes > settings.outputBytesMax / 2) this.channel.widenSendBuffer();
    // The buffer of a retained replay takes the message if it has room.
    if (this.live?.state === "holding" || !reserve.lend(this)) return "slow";
    if (this.#behindSince < 0 || this.channel.waitingBytes <= settings.outputBytesMax) this.#behindSince = turn.now;
    if (this.connackWaits) return "unready";
    return turn.now - this.#behindSince > burstMilliseconds ? "wait" : "burst";
  }

  /** True while the output backlog exceeds the per-client limit. */
  get overfull(): boolean {
    return this.channel.waitingBytes + this.channel.outBytes > this.context.settings.outputBytesMax;
  }

  /** Bytes that wait to be sent. */
  get outputBytes(): number {
    return this.channel.waitingBytes + this.channel.outBytes + (this.#session?.waitingBytes ?? 0);
  }

  get output(): OutputUsage {
    const { waitingBytes, outBytes, large } = this.channel;
    const referencedBytes = large?.sharedBytes ?? 0;
    const written = this.messagesOut + this.bytesOut - waitingBytes - outBytes;
    return { copiedBytes: this.outputBytes - referencedBytes, referencedBytes, written };
  }

  closeStalled(): void {
    closeConnection(this, ReasonCode.quotaExceeded, "unacknowledged messages use up the memory budget");
  }

  /** Number of QoS 1 messages with a pending PUBACK, which count towards the Receive Maximum. */
  get unacknowledged(): number {
    return this.#acks?.pubacks ?? 0;
  }

  /** True while acknowledgements are pending. Later ones must not overtake them. */
  get acksWait(): boolean {
    return this.#acks !== null;
  }

  onBytes(bytes: Buffer, start: number, end: number): void {
    if (this.isOver) this.input.limiter?.discardInput(bytes, start, end);
    else this.input.read(bytes, start, end);
  }

  get isUncounted(): boolean {
    return this.context.departed.isUncounted(this);
  }

  onDrained(): void {
    this.#behindSince = -1;
    guarded(this, () => {
      this.#releaseOutputHold();
      this.pump();
    });
  }

  onEnded(): void {
    if (this.isOver) return this.channel.end();
    if (this.input.deferClose(() => this.onEnded())) return;
    // The peer closed its side without DISCONNECT. Its packets have been handled, and its will is published.
    guarded(this, () => closeConnection(this, null));
  }

  onClosed(cause: string | null): void {
    if (this.input.deferClose(() => this.onClosed(cause))) return;
    if (!this.isOver && cause !== null) {
      this.context.debug("connection lost", () => ({ address: this.channel.remoteAddress, cause }));
    }
    guarded(this, () => this.leaveSession({ reasonCode: null, reason: cause ?? "" }));
    this.#phase = "closed";
    this.#endInput();
    this.input.cancel();
    this.context.takeovers.closed(this, cause);
    this.context.forget(this);
  }

  /** Returns true if the rate limiter ends the channel, after counting the messages that are still in the socket. */
  #endInput(): boolean {
    const { meter, context } = this;
    context.departed.remove(this);
    this.#credentialExpiry?.cancel();
    this.#heartbeat?.cancel();
    const isCounting = this.input.end();
    if (meter === null) return false;
    this.meter = null;
    this.outRates?.cancel();
    context.dependencies.admission.meters.release(meter, context.turn.now);
    // After the release, so that the next connection inherits the debt.
    context.dependencies.connectionOrder.leave(this);
    return isCounting;
  }

  beforeTakeover({ cleanStart, isLate }: Successor): void {
    const { session, context, input } = this;
    const isResumed = !cleanStart && session?.outlivesConnection === true;
    // [MQTT-4.4.0-1] Without these PUBACKs, the client has to resend messages that have been routed.
    const owesPubacks = isResumed && !isLate && this.unacknowledged > 0;
    if (session === null || !(owesPubacks || input.mayHaveMessages)) return;
    const { sessions, connectionOrder } = context.dependencies;
    this.#sendPendingConnack();
    if (!owesPubacks) this.#acks = null;
    const isKept = !isLate && context.departed.add(this);
    const leftover = new LeftoverInput(this, { isResumed });
    input.leaveOver(leftover);
    if (!isKept) return;
    leftover.standIn = sessions.standInFor(session, { isResumed });
    connectionOrder.holdLater(this);
  }

  /** Sends a CONNACK without waiting for its commit, because the session now belongs to a new connection. */
  #sendPendingConnack(): void {
    if (!this.connackWaits) return;
    // The packets that followed the CONNECT must not change the new connection's session.
    this.input.hold(Hold.packet);
    for (let ack = this.#acks?.take(Infinity); ack; ack = this.#acks?.take(Infinity)) this.#write(ack);
  }

  takenOver(takenOverBy: { readonly cleanStart: boolean } = { cleanStart: false }): void {
    this.#sendPendingConnack();
    if (this.#session !== null) {
      const end = { reasonCode: ReasonCode.sessionTakenOver, takenOverBy };
      this.context.takeovers.begin(this);
      this.context.departed.onSessionLeft(this);
      recordEnd(this, this.#session, end);
      notifyDisconnected(this, this.#session, end);
      this.consumers?.leave(end);
      this.live?.leave(this.#session);
      this.context.offlinePendingRetained.addPendingRetained(this.#session, this.pendingRetained);
    }
    this.#session = this.leftover?.standIn ?? null;
    if (this.#session === null) return closeConnection(this, ReasonCode.sessionTakenOver, takenOverReason);
    this.consumers = null;
    this.channel.resume();
    this.pumpLater();
  }

  canSend(publication: Publication, { identifiers }: DeliveryOptions, qos: Qos): boolean {
    const { namespace } = this;
    if (namespace !== null && namespace.isMounted && !namespace.contains(publication.topic.name)) return false;
    return this.context.publishWriter.fits(this, publication, identifiers, qos);
  }

  sendPublish(publication: Publication, options: DeliveryOptions, flags: number, packetId: number): SendResult {
    const writer = this.context.publishWriter;
    const target = writer.target;
    const { namespace } = this;
    if (namespace !== null && namespace.isMounted && !namespace.contains(publication.topic.name)) {
      return SendResult.outside;
    }
    target.prefixBytes = namespace === null ? 0 : namespace.prefixBytes;
    target.version = this.version;
    target.packetSizeMax = this.clientPacketSizeMax;
    target.flags = flags;
    // [MQTT-3.3.1-9 of 3.1.1] The session may have inherited the subscription from an MQTT 5.0 client.
    if ((flags & PublishFlag.retain) !== 0 && options.retainAsPublished && this.version !== 5 && !this.isBridge)
      target.flags &= ~PublishFlag.retain;
    target.packetId = packetId;
    target.identifiers = this.version === 5 ? options.identifiers : null;
    const result = this.outRates === null ? this.#send(publication) : this.#sendLimited(publication, this.outRates);
    if (result !== SendResult.sent) return result;
    this.messagesOut++;
    this.bytesOut += publication.payloadEnd - publication.payloadStart;
    if (writer.tap !== null) writer.tap.sent(this.clientId, publication, flags);
    return result;
  }

  /** Sends a message and charges it to the outbound rate limit. */
  #sendLimited(publication: Publication, rates: RateLimiter): SendResult {
    const { statistics } = this.context;
    const before = statistics.bytesSent;
    const result = this.#send(publication);
    if (result !== SendResult.sent) return result;
    rates.charge(1, statistics.bytesSent - before);
    rates.check();
    return result;
  }

  #send(publication: Publication): SendResult {
    const writer = this.context.publishWriter;
    const { target } = writer;
    const aliases = this.sentAliases;
    if (aliases === null) {
      target.topicAlias = 0;
      target.aliasKnown = false;
      return writer.send(this.channel, publication);
    }
    target.topicAlias = aliases.aliasOf(publication.topic.name);
    target.aliasKnown = target.topicAlias > 0 && !aliases.isNew;
    const result = writer.send(this.channel, publication);
    if (result === SendResult.sent || target.topicAlias === 0 || target.aliasKnown) return result;
    // A new alias is sent together with its topic, which may be what makes the packet too large. Retry without it.
    aliases.takeBack(publication.topic.name);
    target.topicAlias = 0;
    return writer.send(this.channel, publication);
  }

  holdLive(publication: Publication, subscription: Subscription, retain: boolean): boolean {
    const { live } = this;
    const session = this.#session;
    if (live === null || session === null || !live.add(session, publication, subscription, retain)) return false;
    if (this.pendingRetained === null || live.isStalled(session)) this.pumpLater();
    return true;
  }

  sendPubrel(packetId: number): void {
    // [MQTT-4.3.3-6] The PUBREC may be recorded but not committed yet.
    this.acknowledgeAgain(PacketType.pubrel, packetId, ReasonCode.success);
  }

  /** Call for each QoS 1 message. Returns the milliseconds by which its commit may be delayed. */
  allowedCommitDelay(): number {
    const { now } = this.context.turn;
    return (this.#pace ??= new PublisherPace(now)).published(now, this.#acks);
  }

  /** Acknowledges a packet once its effects are committed, in the order in which packets arrived. */
  acknowledge(type: PacketType, packetId: number, reasonCode: number): void {
    const journal = this.context.dependencies.journal;
    const ticket = journal.ticket;
    // Allocate nothing if the acknowledgement need not wait.
    if (ticket <= journal.committed && this.#acks === null) this.writeAck(type, packetId, reasonCode);
    else this.respond(new PlainAck(ticket, type, packetId, reasonCode));
  }

  /** Acknowledges a duplicate or late packet once all earlier records are committed. */
  acknowledgeAgain(type: PacketType, packetId: number, reasonCode: number): void {
    this.#session?.durable?.awaitsResume();
    const ticket = this.context.dependencies.journal.pending;
    this.respond(new PlainAck(ticket, type, packetId, reasonCode));
  }

  /** Calls `write` to send a response. For CONNACK or a stored session, it first waits like {@link acknowledge}. */
  answer(type: PacketType, packetId: number, write: () => void): void {
    if (this.#session === null || (!this.#session.persistent && type !== PacketType.connack)) return write();
    // Use `pending` rather than `ticket`: a large packet adds records over several turns.
    const ticket = this.context.dependencies.journal.pending;
    this.respond({ ticket, type, packetId, reasonCode: 0, write, next: null });
    return undefined;
  }

  /** Sends a response once its ticket is committed, after all earlier responses. */
  respond(ack: PendingAck): void {
    if (ack.ticket <= this.context.dependencies.journal.committed && this.#acks?.isPassedBy(ack) !== false)
      return this.#write(ack);
    if (this.#acks === null) {
      this.context.waitingForCommit.add(this);
      this.#acks = new PendingAcks();
      this.#acks.progressAt = this.context.turn.now;
    }
    this.#acks.add(ack);
    return undefined;
  }

  #write(ack: PendingAck): void {
    if (ack.write !== null) ack.write();
    else this.writeAck(ack.type, ack.packetId, ack.reasonCode);
  }

  /** Sends the acknowledgements whose records are committed. Returns true if none are left. */
  releaseAcks(first: "committed" | "now"): boolean {
    const acks = this.#acks;
    if (acks === null) return true;
    const { committed } = this.context.dependencies.journal;
    for (let ack = acks.take(first === "now" ? Infinity : committed); ack !== null; ack = acks.take(committed)) {
      acks.progressAt = this.context.turn.now;
      const isOwed = this.leftover === null || (ack.type === PacketType.puback && !this.leftover.hasEnded);
      if (this.#phase === "open" && isOwed) this.#write(ack);
    }
    if ((this.input.held & Hold.output) !== 0) this.pumpLater();
    if (this.#pace !== null) this.#pace.acknowledgedAt = acks.progressAt;
    if (acks.size === 0) this.#acks = null;
    if (this.#acks === null) this.leftover?.onAcknowledged();
    return this.#acks === null;
  }

  /** Writes an acknowledgement without properties. */
  writeAck(type: PacketType, packetId: number, reasonCode: number): void {
    const { turn, statistics } = this.context;
    const offset = turn.reserve(ackSizeMax);
    const size = encodeAck(turn.bytes, turn.at, type, packetId, reasonCode, this.version) - turn.at;
    turn.giveBack(ackSizeMax - size);
    statistics.packetsSent[type] = (statistics.packetsSent[type] as number) + 1;
    statistics.bytesSent += size;
    turn.append(this.channel, offset, size);
  }

  /** Sends the client's queued messages. */
  pump(): void {
    pump(this);
  }

  /** True while a SUBACK is pending. Retained messages for its subscriptions must follow it. */
  get subackWaits(): boolean {
    return this.#acks !== null && this.#acks.subacks > 0;
  }

  /** Continues the work that was postponed to this turn. */
  runPostponed(): void {
    this.#continuing = false;
    this.input.proceed();
    if (this.channel.waitingBytes <= drainReportedAbove) this.#releaseOutputHold();
    this.pump();
  }

  /** Detaches the session. Its will is published unless a DISCONNECT has removed it. */
  leaveSession(end: ConnectionEnd): void {
    const session = this.#session;
    if (session === null) return;
    this.context.departed.onSessionLeft(this);
    // Clear this first: an error below closes the connection, which must not detach the session again.
    this.#session = null;
    if (session.will !== null) this.context.rechecks?.guardWill(this, session.will);
    // The takeover has reported the end of the connection.
    if (session === this.leftover?.standIn) return this.leftover.publishWill(session);
    recordEnd(this, session, end);
    notifyDisconnected(this, session, end);
    this.consumers?.leave(end);
    // Flush before leaving the session, so that shared subscription messages can be redelivered to other members.
    this.live?.leave(session);
    this.context.dependencies.sessions.leave(session);
    this.context.offlinePendingRetained.addPendingRetained(session, this.pendingRetained);
    this.pendingRetained = null;
  }

  /** Flushes the output and sends FIN. The peer has a few seconds to close its side. */
  beginClosing(): void {
    this.context.pendingConnections.leave(this);
    this.context.beginClosing(this);
    this.#phase = "closing";
    const endsLater = this.#endInput();
    this.context.waitingForCommit.delete(this);
    this.input.expireIn(lingerMilliseconds);
    if (!endsLater) this.channel.end();
    if (this.input.isCloseDeferred) this.pumpLater();
  }

  /** Call after input has been handled. */
  pauseIfNotReading(): void {
    const { outputBytesHard } = this.context.settings;
    if ((this.input.held & Hold.output) !== 0 || (this.outputBytes <= outputBytesHard && !this.isAckQueueFull)) return;
    // Messages from other publishers do not count towards pausing this client's input.
    const fanOutBytes = Math.max(this.context.reserve.lentTo(this), this.channel.large?.sharedBytes ?? 0);
    if (this.outputBytes - fanOutBytes <= outputBytesHard && !this.isAckQueueFull) return;
    // Stop reading from a client that sends requests without reading the responses.
    this.input.hold(Hold.output);
    // If the socket accepts all output at the end of this turn, there will be no drain event.
    this.pumpLater();
  }

  /** True while too many acknowledgements are waiting for the store. */
  get isAckQueueFull(): boolean {
    return this.#acks?.isFull === true;
  }

  /** Resumes reading after the output has drained. */
  #releaseOutputHold(): void {
    if (!this.isAckQueueFull) this.input.release(Hold.output);
  }

  pumpLater(): void {
    if (this.#continuing) return;
    this.#continuing = true;
    this.context.continueNextTurn(this);
  }
}
