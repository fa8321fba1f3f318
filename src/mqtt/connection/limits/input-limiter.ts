// Holds a client's packets back for its inbound rate limits and its earlier connections, without delaying Keep Alive.
import { type ClientMeter, Rate, TokenBucket } from "../../admission/mod.ts";
import { decodeDisconnect } from "../../../foundation/codec/mod.ts";
import { type DisconnectPacket, PacketType, ProtocolError, ReasonCode } from "../../../foundation/protocol/mod.ts";
import { dropUnread, Limit, type Session } from "../../session/mod.ts";
import type { Connection } from "../connection.ts";
import { InputBacklog } from "../input/input-backlog.ts";
import { inbound, RateLimiter } from "./rate-limiter.ts";
import { Hold } from "../state.ts";
import { UnreadInput } from "../input/unread-input.ts";
import type { handleFrame } from "../input/handle-frame.ts";

/** PINGREQs and unexpected acknowledgements per second that are free. Further ones count like any other packet. */
const freePacketsPerSecond = 100;

/** A larger acknowledgement or DISCONNECT is charged, so that its properties cannot bypass a byte limit. */
const freeBodyBytesMax = 256;

/** Packets from the backlog that are handled before other clients get their turn. */
const packetsPerTurnMax = 2048;

/** Returns the connection's limiter. A client without rate limits gets a limiter that only provides the backlog. */
export function limiterOf(connection: Connection): InputLimiter {
  const { dependencies, turn } = connection.context;
  connection.meter ??= dependencies.admission.meters.acquire(connection.clientId, turn.now);
  return (connection.input.limiter ??= new InputLimiter(connection, connection.meter));
}

/**
 * A packet is charged first, and handled once the client is within its limits again. Meanwhile the broker keeps
 * reading: later packets join the backlog, while PINGREQs and acknowledgements are handled immediately. Only a full
 * backlog pauses reading.
 */
export class InputLimiter extends RateLimiter {
  /** True once a DISCONNECT has arrived behind waiting packets. */
  hasDisconnect = false;
  /** True from a full backlog until an empty backlog. Meanwhile the socket may have unread input. */
  hasOverflowed = false;
  /** Null while no packet waits. */
  #backlog: InputBacklog | null = null;
  /** The state of the oldest packet in the backlog. `refused`: `rate_exceeded` demands a disconnect. */
  #oldest: "new" | "charged" | "refused" = "new";
  #freeAcknowledgements = 0;
  #freePackets: TokenBucket | null = null;
  #unread: UnreadInput | null = null;

  constructor(connection: Connection, meter: ClientMeter) {
    super(connection, meter, inbound);
  }

  /** True while packets wait. */
  get hasBacklog(): boolean {
    return this.#backlog !== null;
  }

  /** The memory that the waiting packets take, in bytes. */
  get backlogBytes(): number {
    return this.#backlog?.size ?? 0;
  }

  /** True if only a rate limit would need this limiter. */
  get isIdle(): boolean {
    return this.#backlog === null && this.connection.leftover === null && !this.followsLeftover;
  }

  /** True while an earlier connection of the client has messages to publish. */
  get followsLeftover(): boolean {
    return this.connection.context.dependencies.connectionOrder.waits(this.connection);
  }

  /** Returns true if the packet may be handled now. Otherwise the packet has joined the backlog. */
  admits(first: number, bytes: Buffer, start: number, end: number): boolean {
    const type = first >> 4;
    const { connection } = this;
    const { leftover } = connection;
    if (leftover === null) {
      if (end - start <= freeBodyBytesMax && this.#overtakes(type)) return true;
      if (this.#backlog === null && this.#pays(type, end - start)) return true;
    }
    const { session, context, version } = connection;
    // [MQTT-3.14.4-3] The will is discarded on receipt, even if the connection ends before the backlog.
    if (type === PacketType.disconnect && session !== null) {
      if (discardsWill(decodeDisconnect(bytes, start, end, version), session)) {
        session.will = null;
        leftover?.discardDelayedWill();
      }
      this.hasDisconnect = true;
      leftover?.onDisconnect();
    }
    if (leftover?.keeps(type, packetBytes(end - start)) === false) {
      if (type === PacketType.publish) dropUnread(context.dependencies, connection.clientId, 1);
      return false;
    }
    (this.#backlog ??= new InputBacklog()).add(first, bytes, start, end);
    if (leftover !== null) connection.pumpLater();
    else if (this.#backlog.size > context.settings.outputBytesMax) {
      connection.input.hold(Hold.rate);
      this.hasOverflowed = true;
      connection.input.keepAliveWhileWaiting();
    }
    return false;
  }

  /** Returns true for a packet that is free and does not depend on the packets before it. */
  #overtakes(type: number): boolean {
    const { messagesIn, messagesOut, context } = this.connection;
    const isAcknowledgement = type >= PacketType.puback && type <= PacketType.pubcomp;
    if (!isAcknowledgement && type !== PacketType.pingreq) return false;
    // The PUBLISH of a PUBREL may be in the backlog.
    if (type === PacketType.pubrel && this.#backlog !== null) return false;
    if (isAcknowledgement && this.#freeAcknowledgements < messagesIn + 2 * messagesOut) {
      this.#freeAcknowledgements++;
      return true;
    }
    return (this.#freePackets ??= new TokenBucket(freePacketsPerSecond, context.turn.now)).tryTake(1, context.turn.now);
  }

  /** Charges the oldest unhandled packet, unless that has been done. Returns true if the packet may be handled. */
  #pays(type: number, bodyBytes: number): boolean {
    if (type === PacketType.disconnect && bodyBytes <= freeBodyBytesMax) return true;
    if (type === PacketType.publish && this.followsLeftover) return false;
    if (this.#oldest === "new") {
      const messages = type === PacketType.publish ? 1 : 0;
      const bytes = packetBytes(bodyBytes);
      this.#oldest = this.#refuses(messages, bytes) ? "refused" : "charged";
      if (this.#oldest === "charged") this.charge(messages, bytes);
    }
    if (this.#oldest === "refused") {
      // Close after this read, so that its remaining messages are counted.
      this.connection.pumpLater();
      return false;
    }
    if (this.check()) return false;
    this.#oldest = "new";
    return true;
  }

  /** Only the client's own limit can disconnect it, not a limit that it shares with other clients. */
  #refuses(messages: number, bytes: number): boolean {
    const { settings, statistics, turn } = this.connection.context;
    if (!settings.rateExceededCloses) return false;
    const allowsMessage = messages === 0 || this.meter.allows(Rate.messagesIn, messages, turn.now);
    if (allowsMessage && this.meter.allows(Rate.bytesIn, bytes, turn.now)) return false;
    statistics.reached(allowsMessage ? Limit.byteRate : Limit.messageRate);
    return true;
  }

  /**
   * Handles the packets in the backlog as far as the limits allow.
   * @throws ProtocolError from a packet, or 0x96 if the client is to be disconnected for exceeding its limit
   */
  proceed(handle: typeof handleFrame): void {
    const { connection } = this;
    const backlog = this.#backlog;
    if (backlog === null) return;
    if (this.#oldest === "refused") {
      throw new ProtocolError(ReasonCode.messageRateTooHigh, "4.13", "message or byte rate limit exceeded");
    }
    for (let count = 1; this.#backlog === backlog && !connection.input.isBusy; count++) {
      if (count === packetsPerTurnMax) connection.input.rest();
      const { first, bytes, start, end } = backlog;
      if (connection.leftover?.postpones(first) === true) break;
      const isFree = this.#oldest === "new" && connection.leftover?.skips(first) === true;
      if (!isFree && !this.#pays(first >> 4, end - start)) break;
      backlog.shift();
      if (backlog.size === 0) this.#endBacklog();
      connection.input.lastReceived = connection.context.turn.now;
      handle(connection, first, bytes, start, end);
    }
  }

  /** True if reading may resume after the backlog was full. */
  get hasRoom(): boolean {
    return this.#backlog === null || this.#backlog.size <= this.connection.context.settings.outputBytesMax / 2;
  }

  #endBacklog(): void {
    this.#backlog = null;
    this.hasOverflowed = false;
    // The peer may have closed the connection in the meantime.
    this.connection.pumpLater();
  }

  /**
   * Counts the waiting messages of a connection that ends as dropped.
   * @returns true if more messages may be in the socket. The channel is then ended after they have been counted.
   */
  discard(): boolean {
    const { connection } = this;
    const backlog = this.#backlog;
    this.cancel();
    if (backlog === null) return false;
    this.#backlog = null;
    dropUnread(connection.context.dependencies, connection.clientId, backlog.messages);
    if (this.#oldest === "charged") {
      this.charge(backlog.first >> 4 === PacketType.publish ? -1 : 0, -packetBytes(backlog.end - backlog.start));
    }
    if (connection.channel.ending || (!this.hasOverflowed && connection.input.partial === null)) return false;
    this.#unread = new UnreadInput(connection);
    return true;
  }

  /** Counts the messages in input that arrives after {@link discard}. */
  discardInput(bytes: Buffer, start: number, end: number): void {
    this.#unread?.count(bytes, start, end);
  }
}

/** Returns true for a normal DISCONNECT that is valid for the session (section 3.14.2.2.2). */
function discardsWill({ reasonCode, properties }: DisconnectPacket, session: Session): boolean {
  const isValid = session.expirySeconds > 0 || (properties.sessionExpiryInterval ?? 0) === 0;
  return isValid && reasonCode === ReasonCode.normalDisconnection;
}

/** Returns the size of a packet, including its fixed header. */
function packetBytes(bodyBytes: number): number {
  return bodyBytes + (bodyBytes < 0x80 ? 2 : bodyBytes < 0x4000 ? 3 : bodyBytes < 0x20_0000 ? 4 : 5);
}
