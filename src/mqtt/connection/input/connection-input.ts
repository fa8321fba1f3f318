// Reads a connection: when its input is parsed, buffered or paused, and when its silence ends the connection.
import { assert, type SpareBuffers } from "../../../foundation/base/mod.ts";
import {
  parseFrames,
  type FrameTarget,
  hasSecondPacket,
  keep,
  type PartialFrame,
  resume,
} from "../../../foundation/codec/mod.ts";
import { PacketType, ReasonCode } from "../../../foundation/protocol/mod.ts";
import type { Topic } from "../../router/mod.ts";
import { dropUnread, Limit } from "../../session/mod.ts";
import { recognizeProtocol } from "../handshake/first-bytes.ts";
import { closeConnection, closeOnError, abortConnect, guarded } from "../close.ts";
import { handleFrame } from "./handle-frame.ts";
import { connectSizeMax, reserveConnectBytes } from "../handshake/connect-memory.ts";
import { type InputLimiter, limiterOf } from "../limits/input-limiter.ts";
import type { LeftoverInput } from "./leftover-input.ts";
import { accepting, Hold, type InputState } from "../state.ts";
import type { ReceivedAliases } from "../publish/received-aliases.ts";
import type { RefusedTopics } from "../publish/refused-topics.ts";
import type { PublishRefusal } from "../publish/temporary-refusals.ts";
import { quietMilliseconds } from "./unread-input.ts";
import { WaitingPings } from "./waiting-pings.ts";
import { connectionGates } from "../publish/publish-gates.ts";
import type { Connection } from "../connection.ts";
import { ConnectionTimer } from "../connection-timer.ts";

/** A read of at least this many bytes counts as activity for Keep Alive, which allows uploads over slow links. */
const progressBytes = 512;

/** Input that is read while a PUBLISH waits, so that the close of a client with a short burst is noticed. */
const readAheadBytes = 32 * 1024;

/** A client that has just published this much may have more messages in its socket. */
const burst = { messages: 128, bytes: 32 * 1024 } as const;

/** The reasons for which a client's messages wait, apart from rate limits. */
const messageHolds = Hold.publish | Hold.shards | Hold.turn;

/** The input of a connection. {@link InputState} says what becomes of its messages, and {@link Hold} why they wait. */
export class ConnectionInput extends ConnectionTimer implements FrameTarget {
  #state: InputState = accepting;
  #held = 0;
  partial: PartialFrame | null = null;
  /** Null without an inbound rate limit, unless a takeover has made packets wait. */
  limiter: InputLimiter | null = null;
  /** Time of the client's last activity, in monotonic milliseconds. */
  lastReceived: number;
  /** The armed gates: see `publish-gates.ts`. */
  gates: number = connectionGates;
  /** The topic of the last PUBLISH. Most clients publish to few topics. */
  lastTopic: Topic | null = null;
  receivedAliases: ReceivedAliases | null = null;
  /** Null unless a 3.x client has a message to resend. */
  refusedTopics: RefusedTopics | null = null;
  /** Memory used by the CONNECT; 0 until a CONNECT is recognized. */
  connectBytes = 0;
  /** Bytes buffered before the client is accepted: its CONNECT and any unprocessed input. */
  #reservedBytes = 0;
  /** The turn in which a pause has ended; -1 after the next read. */
  #resumedIn = -1;
  /** Null unless packets have recently had to wait. */
  #pings: WaitingPings | null = null;
  /** The deferred close handler, if the channel closed or ended while input was waiting to be handled. */
  #deferredClose: (() => void) | null = null;

  constructor(connection: Connection) {
    super(connection);
    this.lastReceived = connection.context.turn.now;
    this.wakeIn(connection.limits.connectTimeoutMilliseconds);
  }

  get state(): InputState {
    return this.#state;
  }

  /** The reasons why reading is paused: a bit set of {@link Hold} values. */
  get held(): number {
    return this.#held;
  }

  get isCloseDeferred(): boolean {
    return this.#deferredClose !== null;
  }

  get packetSizeMax(): number {
    const { limits, session } = this.connection;
    return session === null ? Math.min(limits.packetSizeMax, connectSizeMax) : limits.packetSizeMax;
  }

  get spare(): SpareBuffers | null {
    return this.connection.session === null ? null : this.connection.context.publishWriter.spare;
  }

  /** Bytes that have been read but not handled. */
  get waitingBytes(): number {
    return (this.partial?.length ?? 0) + (this.limiter?.backlogBytes ?? 0);
  }

  /** True while no further packet may be handled, not even a packet from the rate limiter's backlog. */
  get isBusy(): boolean {
    return (this.#held & ~(Hold.output | Hold.store | Hold.rate)) !== 0;
  }

  /** True while the channel is read although packets have to wait. */
  get readsAhead(): boolean {
    if (this.#state.name === "leftover" || this.#watchesLogin()) return true;
    return (this.#held & ~(Hold.publish | Hold.shards)) === 0 && (this.partial?.length ?? 0) < readAheadBytes;
  }

  /** True if the client has probably sent messages that have not been handled, including messages in its socket. */
  get mayHaveMessages(): boolean {
    if (this.#isWaiting() || (this.#held & (Hold.store | Hold.packet)) !== 0) return true;
    if (this.#isBuffering() && this.partial !== null) return true;
    const { messagesIn, bytesIn, context } = this.connection;
    if (this.#resumedIn >= 0 && !context.hasPolledSince(this.#resumedIn)) return true;
    const isBurst = messagesIn >= burst.messages || bytesIn + this.waitingBytes >= burst.bytes;
    return isBurst && context.turn.now - this.lastReceived < quietMilliseconds;
  }

  /** True while the client waits for its authentication and has sent nothing since CONNECT: see `Hold.login`. */
  #watchesLogin(): boolean {
    return (this.#held & Hold.login) !== 0 && this.partial === null && !this.connection.isOver;
  }

  /** True while input is buffered instead of parsed. Leftover input is always parsed, into the backlog. */
  #isBuffering(): boolean {
    return (this.#held & ~(Hold.output | Hold.store)) !== 0 && this.#state.name !== "leftover";
  }

  /** True while received messages wait, or the will has to wait for the messages of an earlier connection. */
  #isWaiting(): boolean {
    const { isOver, session } = this.connection;
    if (isOver) return false;
    if ((this.#held & messageHolds) !== 0 || this.limiter?.hasBacklog === true) return true;
    return this.limiter?.followsLeftover === true && session !== null && session.will !== null;
  }

  /** Makes the next PUBLISH meet every gate. */
  armGates(): void {
    this.gates = connectionGates;
  }

  /** Accepts no further QoS 1 or 2 message. */
  refuse(refusal: PublishRefusal): void {
    const { leftover, refusal: earlier } = this.#state;
    assert(this.connection.version !== 5 && earlier === null, "only the first refusal of a 3.x client ends its input");
    this.#state = leftover === null ? { name: "refusing", refusal, leftover } : { name: "leftover", refusal, leftover };
  }

  /** Moves the buffered input, and all further input, to the limiter's backlog. */
  leaveOver(leftover: LeftoverInput): void {
    assert(this.#state.name !== "leftover", "a connection loses its session once");
    this.cancel();
    limiterOf(this.connection);
    this.#state = { name: "leftover", refusal: this.#state.refusal, leftover };
    this.#held &= messageHolds;
    try {
      resume(this);
    } catch {
      // A malformed packet ends the input. The messages before it are valid.
      leftover.endInput();
    }
  }

  /** Discards the input of a closing connection. Returns the result of `InputLimiter.discard`. */
  end(): boolean {
    const { isOver, context, clientId } = this.connection;
    assert(isOver, "the input ends only with its connection");
    const { leftover } = this.#state;
    if (leftover !== null && (this.#held & Hold.publish) !== 0) dropUnread(context.dependencies, clientId, 1);
    this.#held &= ~Hold.publish;
    leftover?.cancel();
    this.stopPings();
    const isCounting = this.limiter?.discard() === true;
    this.partial = null;
    this.#reserve();
    return isCounting;
  }

  /** Handles or buffers bytes from the channel. */
  read(bytes: Buffer, start: number, end: number): void {
    const { connection } = this;
    const { context } = connection;
    context.statistics.bytesReceived += end - start;
    this.#resumedIn = -1;
    // [MQTT-3.1.2-22] refers to complete packets, which `onFrame` records.
    if (end - start >= progressBytes) this.lastReceived = context.turn.now;
    this.#state.leftover?.onInput(end - start);
    const unstoredBefore = context.unstoredBytes;
    try {
      if (this.connectBytes === 0) recognizeProtocol(connection, bytes, start, end);
      if (context.hookBudget.isSpent && this.#mayPublish(bytes[start] as number)) this.rest();
      if (this.#isBuffering()) {
        if (this.#watchesLogin() && bytes[start] === PacketType.disconnect << 4)
          return closeConnection(connection, null);
        keep(this, bytes, start, end);
        return this.#limitBuffer();
      }
      parseFrames(this, bytes, start, end);
    } catch (error) {
      closeOnError(connection, error);
    }
    this.#limitBuffer();
    connection.pauseIfNotReading();
    if (context.unstoredBytes > unstoredBefore) context.pauseIfStoreIsBehind(connection);
  }

  onFrame(first: number, bytes: Buffer, start: number, end: number): boolean {
    const { connection, limiter } = this;
    this.lastReceived = connection.context.turn.now;
    if (limiter === null || limiter.admits(first, bytes, start, end)) handleFrame(connection, first, bytes, start, end);
    return !this.#isBuffering() && !connection.isOver;
  }

  /** True if input that starts with this byte may begin or complete a PUBLISH. */
  #mayPublish(first: number): boolean {
    return this.connection.phase === "open" && (this.partial !== null || first >> 4 === PacketType.publish);
  }

  /** Pauses reading if enough input waits behind a PUBLISH, or any input behind another hold. */
  #limitBuffer(): void {
    const { connection } = this;
    if (this.#held !== 0 && !this.readsAhead && !connection.isOver) connection.channel.pause();
    if (connection.session === null || this.#reservedBytes > 0) this.#reserve();
  }

  /** Enforces the per-connection and broker-wide memory limits for unauthenticated clients. */
  #reserve(): void {
    const { connection } = this;
    const unread = this.partial?.bytes.length ?? 0;
    const more = (connection.phase === "connecting" ? this.connectBytes + unread : 0) - this.#reservedBytes;
    this.#reservedBytes += more;
    if (!reserveConnectBytes(connection.context, more, unread))
      abortConnect(connection, "too much data before authentication");
  }

  /** See `ClientWriter.input`. */
  poll(done: () => void): boolean {
    if (this.mayHaveMessages) return false;
    // A hold may have kept the input in the socket. The next read pauses the channel again.
    this.connection.channel.resume();
    this.connection.context.afterPolling(done);
    return true;
  }

  /** Pauses reading until {@link release} is called with the same reason. */
  hold(reason: Hold): void {
    if ((this.#held & reason) === reason) return;
    this.#held |= reason;
    if (!this.readsAhead) this.connection.channel.pause();
  }

  /** Clears one reason for pausing. Reading resumes when no reason is left. */
  release(reason: Hold): void {
    if ((this.#held & reason) === 0) return;
    const { connection } = this;
    if (!this.readsAhead) this.#resumedIn = connection.context.turnNumber;
    this.#held &= ~reason;
    // The broker's own pause does not count towards the client's Keep Alive.
    if (reason === Hold.store || (reason !== Hold.output && !this.#isBuffering()))
      this.lastReceived = connection.context.turn.now;
    // Queued messages precede the responses to buffered input.
    if (reason === Hold.connack) connection.pump();
    if (reason !== Hold.output && reason !== Hold.store) this.#resume();
    else if (this.#held === 0 && !connection.isOver) connection.channel.resume();
  }

  /** Handles buffered input and resumes reading. */
  #resume(): void {
    const { connection } = this;
    if ((this.limiter?.hasBacklog === true || this.#state.name === "leftover") && !this.isBusy) connection.pumpLater();
    if (this.#isBuffering() || connection.isOver) return;
    if (this.#deferredClose !== null) connection.pumpLater();
    else if (this.#held === 0) connection.channel.resume();
    guarded(connection, () => resume(this));
    this.#limitBuffer();
  }

  /** Postpones the following packets to the next turn, so that other clients are served. */
  rest(): void {
    this.hold(Hold.turn);
    this.connection.pumpLater();
  }

  /** Handles the packets that have waited for this turn or for a rate limit, and then a close behind them. */
  proceed(): void {
    this.release(Hold.turn);
    const { connection, limiter } = this;
    if (limiter !== null) {
      const unstoredBefore = connection.context.unstoredBytes;
      limiter.proceed(handleFrame);
      if (limiter.hasRoom) this.release(Hold.rate);
      if (connection.context.unstoredBytes > unstoredBefore) connection.context.pauseIfStoreIsBehind(connection);
    }
    if (this.#state.leftover?.hasEnded === true && !this.#isWaiting()) closeConnection(connection, null);
    // The buffered input may have been postponed again.
    this.#deferredClose?.();
  }

  /** Returns true if input precedes the end of the channel. `close` is then repeated whenever input is handled. */
  deferClose(close: () => void): boolean {
    this.#deferredClose = this.#precedesClose() ? close : null;
    if (this.#deferredClose === null) return false;
    if (this.#state.name === "leftover") this.#state.leftover.onClientLeft();
    else if (this.connection.session !== null) this.connection.context.departed.addClosed(this.connection);
    return true;
  }

  /** Includes the packets behind a CONNECT, because some devices publish and close without waiting for CONNACK. */
  #precedesClose(): boolean {
    if (this.connection.isOver) return false;
    if (this.#isWaiting() || this.#state.name === "leftover") return true;
    if (this.#watchesLogin() || (this.#held & (Hold.packet | Hold.connack)) === 0) return false;
    if (this.#deferredClose !== null) return true;
    // A postponed CONNECT is still in the buffer.
    return this.partial !== null && (this.connectBytes > 0 || hasSecondPacket(this.partial));
  }

  /** Call when back-pressure or a rate limit makes the client's packets wait. */
  keepAliveWhileWaiting(): void {
    if (this.connection.keepAliveTimeoutMilliseconds > 0) this.#pings ??= new WaitingPings(this.connection);
  }

  stopPings(): void {
    this.#pings?.cancel();
    this.#pings = null;
  }

  /** Sets the timeout of the connection's new phase; 0: none. */
  expireIn(milliseconds: number): void {
    if (milliseconds === 0) this.cancel();
    else this.wakeIn(milliseconds);
  }

  onWheel(): void {
    const { phase, context, channel } = this.connection;
    if (phase === "open") return this.#checkKeepAlive();
    if (phase === "closing") {
      context.takeovers.closed(this.connection, "timeout");
      return channel.destroy();
    }
    // Section 3.1.4: CONNECT or authentication did not complete in time.
    context.statistics.connectionsRefused++;
    context.statistics.reached(Limit.connectTime);
    abortConnect(this.connection, "connect timeout");
  }

  /** [MQTT-3.1.2-22] */
  #checkKeepAlive(): void {
    const { context, isAckQueueFull, keepAliveTimeoutMilliseconds } = this.connection;
    // Release the topic, so that it and its route can be garbage collected.
    this.lastTopic = null;
    // Time during which the broker pauses reading does not count.
    const isPaused = (this.#held & ~Hold.output) !== 0 || this.limiter?.hasBacklog === true || isAckQueueFull;
    const left = keepAliveTimeoutMilliseconds - (isPaused ? 0 : context.turn.now - this.lastReceived);
    if (left > 0) return this.wakeIn(left);
    context.statistics.keepAliveTimeouts++;
    closeConnection(this.connection, ReasonCode.keepAliveTimeout, "no packet within 1.5 times the keep alive");
  }
}
