import type { ClientMeter } from "../admission/mod.ts";
import { type AuthenticationResult, nobody, type Permissions } from "../../security/authentication/mod.ts";
import { assert, type ClaimedNames, type SpareBuffers, type WheelEntry } from "../../foundation/base/mod.ts";
import {
  ackSizeMax,
  encodeAck,
  parseFrames,
  type FrameTarget,
  hasSecondPacket,
  keep,
  type PartialFrame,
  resume,
} from "../../foundation/codec/mod.ts";
import { PacketType, type ProtocolVersion, type Qos, ReasonCode } from "../../foundation/protocol/mod.ts";
import type { DeliveryOptions, Subscription, Topic } from "../router/mod.ts";
import {
  type ClientWriter,
  dropUnhandled,
  Limit,
  PublishFlag,
  SendResult,
  type Session,
  type Successor,
} from "../session/mod.ts";
import type { Publication } from "../../storage/store/mod.ts";
import { type Channel, type ChannelOwner, drainReportedAbove } from "../../network/transport/mod.ts";
import type { ClientLimits } from "./client-limits.ts";
import type { ConnectionContext, ConnectionEnd } from "./context.ts";
import type { EnhancedAuthentication } from "./enhanced-authentication.ts";
import type { ListenerContext } from "./listener-context.ts";
import { recognizeProtocol } from "./first-bytes.ts";
import { closeConnection, closeOnError, abortConnect, guarded, lingerMilliseconds, takenOverReason } from "./close.ts";
import { recordEnd } from "./connection-record.ts";
import { handleFrame } from "./handle-frame.ts";
import { connectSizeMax, notePendingConnection } from "./connect-memory.ts";
import { notifyDisconnected } from "./hooked-connect.ts";
import type { CredentialExpiry } from "./identity.ts";
import { type InputLimiter, limiterOf } from "./input-limiter.ts";
import { LeftoverInput } from "./leftover-input.ts";
import type { RateLimiter } from "./rate-limiter.ts";
import type { LiveMessages } from "./live-messages.ts";
import { type PendingAck, PendingAcks, PlainAck } from "./pending-acks.ts";
import { retainSeen } from "./retain-seen.ts";
import { PublisherPace } from "./publisher-pace.ts";
import { pump } from "./pump.ts";
import type { PendingRetained } from "./pending-retained.ts";
import { accepting, Hold, type Input, type Phase } from "./state.ts";
import type { ReceivedAliases } from "./received-aliases.ts";
import type { SentAliases } from "./sent-aliases.ts";
import type { Consumers } from "./stream-subscriptions.ts";
import type { Namespace } from "./namespace.ts";
import type { PublishRefusal } from "./temporary-refusals.ts";
import { quietMilliseconds } from "./unread-input.ts";
import type { WaitingPings } from "./waiting-pings.ts";
import { connectionGates } from "./publish-gates.ts";

/** A read of at least this many bytes counts as activity for Keep Alive, which allows uploads over slow links. */
const progressBytes = 512;

/** Input that is read while a PUBLISH waits, so that the close of a client with a short burst is noticed. */
const readAheadBytes = 32 * 1024;

/** A client that has just published this much may have more messages in its socket. */
const burst = { messages: 128, bytes: 32 * 1024 } as const;

/** For this long, QoS 0 is written beyond the output limit. Written messages cannot age, and delay a PINGRESP. */
const burstMilliseconds = 500;

/** The reasons for which a client's messages wait, apart from rate limits. */
const messageHolds = Hold.publish | Hold.shards | Hold.turn;

/**
 * One client's network connection. Parts are allocated lazily, and the fields that every message reads come first so
 * that they share few CPU cache lines. The `handle-*.ts` files handle the packets.
 */
export class Connection implements ChannelOwner, FrameTarget, ClientWriter, WheelEntry {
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
  /** The reasons why reading is paused: a bit set of {@link Hold} values. */
  #held = 0;
  sendQuota = 0;
  /** PUBLISH packets to and from the client, and their payload bytes. */
  messagesOut = 0;
  bytesOut = 0;
  messagesIn = 0;
  bytesIn = 0;
  phase: Phase = "connecting";
  /** The client's session while this connection serves it. */
  session: Session | null = null;
  partial: PartialFrame | null = null;
  /** Null without an inbound rate limit, unless a takeover has made packets wait. */
  rateLimiter: InputLimiter | null = null;
  #input: Input = accepting;
  #acks: PendingAcks | null = null;
  #pace: PublisherPace | null = null;
  /** Memory used by the CONNECT; 0 until a CONNECT is recognized. */
  connectBytes = 0;
  /** Bytes buffered before the client is accepted. */
  pendingConnectBytes = 0;
  /** Time of the client's last activity, in monotonic milliseconds. */
  lastReceived: number;
  limits: ClientLimits;
  /** The session key. Copied from the session, so that handling a PUBLISH need not read the session. */
  clientId = "";
  /** The topic of the last PUBLISH. Most clients publish to few topics. */
  lastTopic: Topic | null = null;
  /** The client's permissions; null if unrestricted. */
  permissions: Permissions | null = null;
  /** The armed gates: see `publish-gates.ts`. */
  gates: number = connectionGates;
  receivedAliases: ReceivedAliases | null = null;
  /** Pending retained message replays for new subscriptions; null if there are none. */
  pendingRetained: PendingRetained[] | null = null;
  /** Null until the client subscribes to a stream or queue. */
  consumers: Consumers | null = null;
  readonly listener: ListenerContext;
  /** Null without rate limits. */
  meter: ClientMeter | null = null;
  /** The authenticated identity; {@link nobody} until the client is accepted. */
  identity: AuthenticationResult = nobody;
  /** The unverified names in CONNECT, until the client is accepted. */
  claimed: ClaimedNames | null = null;
  /** When the client was accepted, in milliseconds since 1970. */
  connectedAt = 0;
  /** Null if the client set no Authentication Method. */
  enhanced: EnhancedAuthentication | null = null;
  /** Null if the client's credentials do not expire. */
  credentialExpiry: CredentialExpiry | null = null;
  /** True for a 3.1 or 3.1.1 client that set the bridge bit. */
  isBridge = false;
  /** False if the client wants no Reason Strings and User Properties [MQTT-3.1.2-29]. */
  problemInformation = true;
  /** Keep Alive timeout in milliseconds; 0 disables it. */
  keepAliveTimeoutMilliseconds = 0;
  /** Null unless back-pressure has recently made packets wait. */
  waitingPings: WaitingPings | null = null;
  wheelNext: WheelEntry | null = null;
  wheelPrevious: WheelEntry | null = null;
  wheelSlot = -1;
  wheelDue = -1;
  /** Since when the output has exceeded its limit, in monotonic milliseconds; -1 after it has drained. */
  #behindSince = -1;
  /** True while scheduled to continue in the next turn. */
  #continuing = false;
  /** The deferred close handler, if the channel closed or ended while input was waiting to be handled. */
  #deferredClose: (() => void) | null = null;

  constructor(channel: Channel, context: ConnectionContext, listener: ListenerContext) {
    this.channel = channel;
    this.context = context;
    this.listener = listener;
    this.namespace = context.namespaces.of(undefined, listener.mountPoint);
    this.clientPacketSizeMax = context.settings.sentPacketSizeMax;
    this.limits = listener.limits;
    this.sendQuota = this.limits.sendQuota;
    this.lastReceived = context.turn.now;
    context.dependencies.loop.wheel.schedule(this, this.lastReceived + this.limits.connectTimeoutMilliseconds);
    context.pendingConnections.enter(this);
  }

  get held(): number {
    return this.#held;
  }

  get input(): Input {
    return this.#input;
  }

  get leftover(): LeftoverInput | null {
    return this.#input.leftover;
  }

  /** Makes the next PUBLISH meet every gate. */
  armGates(): void {
    this.gates = connectionGates;
  }

  /** Accepts no further message on this connection. */
  refuseInput(refusal: PublishRefusal): void {
    assert(this.version !== 5 && this.#input.refusal === null, "only the first refusal of a 3.x client ends its input");
    const { leftover } = this;
    this.#input =
      leftover === null ? { state: "refusing", refusal, leftover } : { state: "leftover", refusal, leftover };
  }

  get packetSizeMax(): number {
    const { packetSizeMax } = this.limits;
    return this.session === null ? Math.min(packetSizeMax, connectSizeMax) : packetSizeMax;
  }

  get spare(): SpareBuffers | null {
    return this.session === null ? null : this.context.publishWriter.spare;
  }

  /** True once the connection is closing or closed. */
  get isOver(): boolean {
    return this.phase === "closing" || this.phase === "closed";
  }

  /** True while a successful CONNACK waits for a commit. No other packet may precede it [MQTT-3.2.0-1]. */
  get connackWaits(): boolean {
    return (this.#held & Hold.connack) !== 0;
  }

  get congested(): boolean {
    if (this.live !== null && this.live.state !== "passing") return true;
    return this.connackWaits || this.overfull || (this.outRates !== null && this.outRates.isThrottled);
  }

  get qos2Quota(): number {
    return this.version === 5 ? 0xffff : this.limits.qos2Quota;
  }

  admitQos0(): "burst" | "wait" | "slow" | "throttled" {
    const { reserve, settings, turn } = this.context;
    if (this.outRates?.isThrottled === true) return "throttled";
    // The buffer of a retained replay takes the message if it has room.
    if (this.live?.state === "holding" || !reserve.lend(this)) return "slow";
    if (this.#behindSince < 0 || this.channel.waitingBytes <= settings.outputBytesMax) this.#behindSince = turn.now;
    return this.connackWaits || turn.now - this.#behindSince > burstMilliseconds ? "wait" : "burst";
  }

  /** True while the output backlog exceeds the per-client limit. */
  get overfull(): boolean {
    return this.channel.waitingBytes + this.channel.outBytes > this.context.settings.outputBytesMax;
  }

  /** Bytes that wait to be sent. */
  get outputBytes(): number {
    return this.channel.waitingBytes + this.channel.outBytes + (this.session?.waitingBytes ?? 0);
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
    if (this.isOver) return this.rateLimiter?.discardInput(bytes, start, end);
    this.context.statistics.bytesReceived += end - start;
    // [MQTT-3.1.2-22] refers to complete packets, which `onFrame` records.
    if (end - start >= progressBytes) this.lastReceived = this.context.turn.now;
    this.leftover?.onInput(end - start);
    const unstoredBefore = this.context.unstoredBytes;
    try {
      if (this.connectBytes === 0) recognizeProtocol(this, bytes, start, end);
      if (this.context.hookBudget.isSpent && this.#mayPublish(bytes[start] as number)) this.rest();
      if (this.#buffersInput()) {
        if (this.#watchesLogin() && bytes[start] === PacketType.disconnect << 4) return closeConnection(this, null);
        keep(this, bytes, start, end);
        this.#endReadAhead();
        if (this.session === null) notePendingConnection(this);
        return;
      }
      parseFrames(this, bytes, start, end);
      this.#endReadAhead();
    } catch (error) {
      closeOnError(this, error);
    }
    if (this.session === null || this.pendingConnectBytes > 0) notePendingConnection(this);
    this.#pauseInput();
    if (this.context.unstoredBytes > unstoredBefore) this.context.pauseIfStoreIsBehind(this);
  }

  onFrame(first: number, bytes: Buffer, start: number, end: number): boolean {
    this.lastReceived = this.context.turn.now;
    if (this.rateLimiter === null || this.rateLimiter.admits(first, bytes, start, end)) {
      handleFrame(this, first, bytes, start, end);
    }
    return !this.#buffersInput() && !this.isOver;
  }

  /** True if input that starts with this byte may begin or complete a PUBLISH. */
  #mayPublish(first: number): boolean {
    return this.phase === "open" && (this.partial !== null || first >> 4 === PacketType.publish);
  }

  /** True while the client waits for its authentication and has sent nothing since CONNECT: see `Hold.login`. */
  #watchesLogin(): boolean {
    return (this.#held & Hold.login) !== 0 && this.partial === null && !this.isOver;
  }

  /** True while the channel is read although packets have to wait. */
  get readsAhead(): boolean {
    if (this.leftover !== null || this.#watchesLogin()) return true;
    return (this.#held & ~(Hold.publish | Hold.shards)) === 0 && (this.partial?.length ?? 0) < readAheadBytes;
  }

  /** Pauses reading if enough input waits behind a PUBLISH, or any input behind a login. */
  #endReadAhead(): void {
    if ((this.#held & (Hold.login | Hold.publish | Hold.shards)) === 0) return;
    if (!this.readsAhead && !this.isOver) this.channel.pause();
  }

  /** True while input is buffered instead of parsed. Leftover input is always parsed, into the backlog. */
  #buffersInput(): boolean {
    return (this.#held & ~(Hold.output | Hold.store)) !== 0 && this.leftover === null;
  }

  /** True while received messages wait, or the will has to wait for the messages of an earlier connection. */
  get hasWaitingInput(): boolean {
    if (this.isOver) return false;
    if ((this.#held & messageHolds) !== 0 || this.#hasBacklog()) return true;
    return this.rateLimiter?.followsLeftover === true && this.session !== null && this.session.will !== null;
  }

  /** Bytes that have been read but not handled. */
  get waitingBytes(): number {
    return (this.partial?.length ?? 0) + (this.rateLimiter?.backlogBytes ?? 0);
  }

  get isUncounted(): boolean {
    return this.context.departed.isUncounted(this);
  }

  /** True while no further packet may be handled, not even a packet from the rate limiter's backlog. */
  get isBusy(): boolean {
    return (this.#held & ~(Hold.output | Hold.store | Hold.rate)) !== 0;
  }

  /** Pauses reading until {@link release} is called with the same reason. */
  hold(reason: Hold): void {
    if ((this.#held & reason) === reason) return;
    this.#held |= reason;
    if (!this.readsAhead) this.channel.pause();
  }

  /** Clears one reason for pausing. Reading resumes when no reason is left. */
  release(reason: Hold): void {
    if ((this.#held & reason) === 0) return;
    this.#held &= ~reason;
    if (reason !== Hold.output && reason !== Hold.store) this.#resumeInput();
    else if (this.#held === 0 && !this.isOver) this.channel.resume();
  }

  /** Called after a deferred CONNACK is sent. Sends queued messages, then handles buffered input. */
  connackSent(): void {
    this.#held &= ~Hold.connack;
    this.pump();
    this.#resumeInput();
  }

  /** Handles buffered input and resumes reading. */
  #resumeInput(): void {
    if ((this.#hasBacklog() || this.leftover !== null) && !this.isBusy) this.pumpLater();
    if (this.#buffersInput() || this.isOver) return;
    // The pause does not count towards the client's Keep Alive.
    this.lastReceived = this.context.turn.now;
    if (this.#deferredClose !== null) this.pumpLater();
    else if (this.#held === 0) this.channel.resume();
    try {
      resume(this);
      this.#endReadAhead();
    } catch (error) {
      closeOnError(this, error);
    }
    if (this.pendingConnectBytes > 0) notePendingConnection(this);
  }

  onDrained(): void {
    this.#behindSince = -1;
    guarded(this, () => {
      this.#releaseOutputHold();
      this.pump();
    });
  }

  /** True while packets wait for a rate limit. */
  #hasBacklog(): boolean {
    return this.rateLimiter?.hasBacklog === true;
  }

  /** Handles the packets that have waited for a rate limit. */
  #handleBacklog(limiter: InputLimiter): void {
    const unstoredBefore = this.context.unstoredBytes;
    limiter.proceed(handleFrame);
    if (limiter.hasRoom) this.release(Hold.rate);
    if (this.context.unstoredBytes > unstoredBefore) this.context.pauseIfStoreIsBehind(this);
  }

  onEnded(): void {
    if (this.isOver) return this.channel.end();
    if (this.#defersClose()) return this.#deferClose(() => this.onEnded());
    this.#deferredClose = null;
    // The peer closed its side without DISCONNECT. Its packets have been handled, and its will is published.
    guarded(this, () => closeConnection(this, null));
  }

  /**
   * True while input that arrived before the channel closed waits to be handled. That includes the packets behind a
   * CONNECT, because some devices publish and close without waiting for CONNACK.
   */
  #defersClose(): boolean {
    if (this.hasWaitingInput || (this.leftover !== null && !this.isOver)) return true;
    if (this.isOver || this.#watchesLogin() || (this.#held & (Hold.packet | Hold.connack)) === 0) return false;
    if (this.#deferredClose !== null) return true;
    if (this.partial === null) return false;
    // A postponed CONNECT is still in the buffer.
    return this.connectBytes > 0 || hasSecondPacket(this.partial);
  }

  /** Repeats `close` whenever waiting input has been handled. */
  #deferClose(close: () => void): void {
    this.#deferredClose = close;
    if (this.leftover !== null) this.leftover.endInput();
    else if (this.session !== null) this.context.departed.addClosed(this);
  }

  onClosed(cause: string | null): void {
    if (this.#defersClose()) return this.#deferClose(() => this.onClosed(cause));
    this.#deferredClose = null;
    if (!this.isOver && cause !== null) {
      this.context.debug("connection lost", () => ({ address: this.channel.remoteAddress, cause }));
    }
    guarded(this, () => this.leaveSession({ reasonCode: null, reason: cause ?? "" }));
    this.phase = "closed";
    this.#endInput();
    this.partial = null;
    if (this.pendingConnectBytes > 0) notePendingConnection(this);
    this.credentialExpiry?.cancel();
    this.context.dependencies.loop.wheel.cancel(this);
    this.context.takeovers.closed(this, cause);
    this.context.forget(this);
  }

  /** Returns true if the rate limiter ends the channel, after counting the messages that are still in the socket. */
  #endInput(): boolean {
    const { meter, context, leftover } = this;
    context.departed.remove(this);
    this.waitingPings?.stop();
    if (meter === null) return false;
    if (leftover !== null) {
      context.dependencies.loop.wheel.cancel(leftover);
      if ((this.#held & Hold.publish) !== 0) dropUnhandled(context.dependencies, this.clientId, 1);
    }
    this.meter = null;
    this.outRates?.cancel();
    const isCounting = this.rateLimiter?.discard() === true;
    context.dependencies.admission.meters.release(meter, context.turn.now);
    // After the release, so that the next connection inherits the debt.
    context.dependencies.connectionOrder.leave(this);
    return isCounting;
  }

  onWheel(): void {
    if (this.phase === "closing") {
      this.context.takeovers.closed(this, "timeout");
      return this.channel.destroy();
    }
    if (this.phase === "open") return this.#checkKeepAlive();
    // Section 3.1.4: CONNECT or authentication did not complete in time.
    this.context.statistics.connectionsRefused++;
    this.context.statistics.reached(Limit.connectTime);
    abortConnect(this, "connect timeout");
  }

  /** [MQTT-3.1.2-22] */
  #checkKeepAlive(): void {
    // Release the topic, so that it and its route can be garbage collected.
    this.lastTopic = null;
    // Time during which the broker pauses reading does not count.
    const isPaused =
      this.#buffersInput() || this.#hasBacklog() || this.#isAckQueueFull() || (this.#held & Hold.store) !== 0;
    const due = (isPaused ? this.context.turn.now : this.lastReceived) + this.keepAliveTimeoutMilliseconds;
    if (this.context.turn.now < due) {
      this.context.dependencies.loop.wheel.schedule(this, due);
      return;
    }
    this.context.statistics.keepAliveTimeouts++;
    closeConnection(this, ReasonCode.keepAliveTimeout, "no packet within 1.5 times the keep alive");
  }

  /** True if the client has probably sent messages that have not been handled, including messages in its socket. */
  #mayHaveInput(): boolean {
    if (this.hasWaitingInput || (this.#held & (Hold.store | Hold.packet)) !== 0) return true;
    if (this.#buffersInput() && this.partial !== null) return true;
    const isBurst = this.messagesIn >= burst.messages || this.bytesIn + this.waitingBytes >= burst.bytes;
    return isBurst && this.context.turn.now - this.lastReceived < quietMilliseconds;
  }

  beforeTakeover({ cleanStart, isLate, isClaim }: Successor): void {
    const { session, context } = this;
    // A claim from another thread can arrive before this socket is polled. In a cluster, leftover input would make
    // each takeover wait for all nodes.
    const mayBeUnread = isClaim === true && context.dependencies.journal.isReplicated !== true;
    const expectsInput = this.#mayHaveInput();
    if (session === null || !(mayBeUnread || expectsInput)) return;
    assert(this.#input.state !== "leftover", "a connection loses its session once");
    const { sessions, connectionOrder, loop } = context.dependencies;
    const isResumed = !cleanStart && session.outlivesConnection;
    this.#sendPendingConnack();
    this.#acks = null;
    loop.wheel.cancel(this);
    limiterOf(this);
    const isKept = !isLate && context.departed.add(this);
    const leftover = new LeftoverInput(this, { isResumed, expectsInput });
    this.#input = { state: "leftover", refusal: this.#input.refusal, leftover };
    this.#held &= messageHolds;
    try {
      resume(this);
    } catch {
      // A malformed packet ends the input. The messages before it are valid.
      leftover.endInput();
    }
    if (!isKept) return;
    leftover.standIn = sessions.standInFor(session, { isResumed });
    connectionOrder.holdLater(this);
  }

  /** Sends a CONNACK without waiting for its commit, because the session now belongs to a new connection. */
  #sendPendingConnack(): void {
    if (!this.connackWaits) return;
    // The packets that followed the CONNECT must not change the new connection's session.
    this.hold(Hold.packet);
    for (let ack = this.#acks?.take(Infinity); ack; ack = this.#acks?.take(Infinity)) this.#write(ack);
  }

  takenOver(takenOverBy: { readonly cleanStart: boolean } = { cleanStart: false }): void {
    this.#sendPendingConnack();
    if (this.session !== null) {
      const end = { reasonCode: ReasonCode.sessionTakenOver, takenOverBy };
      // A client that has closed its connection does not compete for the identifier.
      if (this.#deferredClose === null) this.context.takeovers.begin(this);
      this.context.departed.onSessionLeft(this);
      recordEnd(this, this.session, end);
      notifyDisconnected(this, this.session, end);
      this.consumers?.leave(end);
      this.live?.leave(this.session);
      this.context.offlinePendingRetained.addPendingRetained(this.session, this.pendingRetained);
    }
    this.session = this.leftover?.standIn ?? null;
    if (this.session === null) return closeConnection(this, ReasonCode.sessionTakenOver, takenOverReason);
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
    target.flags = (flags & PublishFlag.retain) === 0 ? flags : retainSeen(this, options, flags);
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
    return (
      this.live !== null && this.session !== null && this.live.add(this.session, publication, subscription, retain)
    );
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
    const ticket = this.context.dependencies.journal.pending;
    this.respond(new PlainAck(ticket, type, packetId, reasonCode));
  }

  /** Calls `write` to send a response. For a stored session, it first waits like {@link acknowledge}. */
  answer(type: PacketType, packetId: number, write: () => void): void {
    if (this.session === null || this.session.durable === null) return write();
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
  releaseAcks(): boolean {
    const acks = this.#acks;
    if (acks === null) return true;
    const { committed } = this.context.dependencies.journal;
    for (let ack = acks.take(committed); ack !== null; ack = acks.take(committed)) {
      acks.progressAt = this.context.turn.now;
      if (this.phase === "open") this.#write(ack);
    }
    if ((this.#held & Hold.output) !== 0) this.pumpLater();
    if (acks.size === 0) this.#acks = null;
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

  /** Postpones the following packets to the next turn, so that other clients are served. */
  rest(): void {
    this.hold(Hold.turn);
    this.pumpLater();
  }

  /** Continues the work that was postponed to this turn. */
  runPostponed(): void {
    this.#continuing = false;
    this.release(Hold.turn);
    if (this.rateLimiter !== null) this.#handleBacklog(this.rateLimiter);
    if (!this.isOver) this.leftover?.proceed();
    // The buffered input may have been postponed again.
    this.#deferredClose?.();
    if (this.channel.waitingBytes <= drainReportedAbove) this.#releaseOutputHold();
    this.pump();
  }

  /** Detaches the session. Its will is published unless a DISCONNECT has removed it. */
  leaveSession(end: ConnectionEnd): void {
    const session = this.session;
    if (session === null) return;
    this.context.departed.onSessionLeft(this);
    // Clear this first: an error below closes the connection, which must not detach the session again.
    this.session = null;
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
    this.phase = "closing";
    const endsLater = this.#endInput();
    this.partial = null;
    if (this.pendingConnectBytes > 0) notePendingConnection(this);
    this.credentialExpiry?.cancel();
    this.context.waitingForCommit.delete(this);
    this.context.dependencies.loop.wheel.schedule(this, this.context.turn.now + lingerMilliseconds);
    if (!endsLater) this.channel.end();
    if (this.#deferredClose !== null) this.pumpLater();
  }

  #pauseInput(): void {
    const { outputBytesHard } = this.context.settings;
    if ((this.#held & Hold.output) !== 0 || (this.outputBytes <= outputBytesHard && !this.#isAckQueueFull())) return;
    // Messages from other publishers do not count towards pausing this client's input.
    const fanOutBytes = Math.max(this.context.reserve.lentTo(this), this.channel.large?.sharedBytes ?? 0);
    if (this.outputBytes - fanOutBytes <= outputBytesHard && !this.#isAckQueueFull()) return;
    // Stop reading from a client that sends requests without reading the responses.
    this.hold(Hold.output);
    // If the socket accepts all output at the end of this turn, there will be no drain event.
    this.pumpLater();
  }

  /** True while too many acknowledgements are waiting for the store. */
  #isAckQueueFull(): boolean {
    return this.#acks?.isFull === true;
  }

  /** Resumes reading after the output has drained. */
  #releaseOutputHold(): void {
    if (!this.#isAckQueueFull()) this.release(Hold.output);
  }

  pumpLater(): void {
    if (this.#continuing) return;
    this.#continuing = true;
    this.context.continueNextTurn(this);
  }
}
