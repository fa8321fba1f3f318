import { SpareBuffers } from "../../../foundation/base/mod.ts";
import {
  encodePublish,
  encodePublishHead,
  type PublishFrame,
  PublishHead,
  publishSize,
} from "../../../foundation/codec/mod.ts";
import { PacketType, type ProtocolVersion, type Qos } from "../../../foundation/protocol/mod.ts";
import { type MessageTap, SendResult, type Statistics } from "../../session/mod.ts";
import type { Publication } from "../../../storage/store/mod.ts";
import { type Channel, chunkBytes, type Turn } from "../../../network/transport/mod.ts";

/** The receiver-specific fields of a PUBLISH. Reused: the connection fills it before each `send`. */
export class PublishTarget {
  version: ProtocolVersion = 4;
  /** The client's Maximum Packet Size, in bytes. */
  packetSizeMax = 0;
  /** The low four bits of the fixed header. */
  flags = 0;
  packetId = 0;
  /** 0: none. */
  topicAlias = 0;
  /** True if the client already knows the alias, so that the topic is omitted. */
  aliasKnown = false;
  /** Bytes at the start of the topic that the receiver does not see: its tenant and mount point. */
  prefixBytes = 0;
  identifiers: readonly number[] | null = null;
}

/** A PUBLISH as it was last encoded for one protocol version. */
class Encoded {
  publication: Publication | null = null;
  serial = -1;
  epoch = -1;
  flags = 0;
  packetId = 0;
  packetIdAt = 0;
  topicAlias = 0;
  aliasKnown = false;
  prefixBytes = 0;
  offset = 0;
  size = 0;
  /** A separate buffer for a packet that does not fit the arena. */
  owned: Buffer | null = null;
  /** The writable memory of {@link owned}; null while a transport is reading from it. */
  memory: Buffer | null = null;
  /** True if {@link memory} is the receive buffer, which the reader owns. */
  isReceived = false;
}

/** The properties of a connection that determine whether a PUBLISH fits. */
interface SizeLimitedClient {
  readonly version: ProtocolVersion;
  readonly clientPacketSizeMax: number;
  readonly namespace: { readonly prefixBytes: number } | null;
}

/** An upper bound for the bytes of a PUBLISH beyond its topic, forwarded properties and payload. */
const framingBytesMax = 32;

const noTopic = Buffer.alloc(0);

/**
 * Payloads above this size are sent in pieces from memory that all receivers share. Smaller payloads are cheaper to
 * send in a single write.
 */
const sharedAbove = 256 * 1024;

/**
 * Encodes a PUBLISH once for all subscribers: a fan-out appends the same arena segment to every channel. A receiver
 * that needs a different packet identifier gets the segment with a patch. A packet that is forwarded unchanged is not
 * encoded at all, and is sent directly from the receive area.
 */
export class PublishWriter {
  readonly target: PublishTarget = new PublishTarget();
  /** Memory for large packets. */
  readonly spare: SpareBuffers = new SpareBuffers();
  /** Null unless a trace is active. */
  tap: MessageTap | null = null;
  readonly #turn: Turn;
  readonly #statistics: Statistics;
  readonly #head = new PublishHead();
  readonly #v3 = new Encoded();
  readonly #v5 = new Encoded();

  constructor(turn: Turn, statistics: Statistics) {
    this.#turn = turn;
    this.#statistics = statistics;
    turn.onSent = (memory) => this.spare.takeBack(memory);
  }

  /** Appends the publication to the channel's output, encoded as {@link target} specifies. */
  send(channel: Channel, publication: Publication): SendResult {
    const target = this.target;
    if (publication.payloadEnd - publication.payloadStart > sharedAbove && channel.takesPieces) {
      return this.#sendShared(channel, publication);
    }
    const encoded = target.version === 5 ? this.#v5 : this.#v3;
    if (!this.#matches(encoded, publication)) this.#encode(encoded, publication);
    if (encoded.size > target.packetSizeMax) return SendResult.tooLarge;
    this.#count(encoded.size);
    if (encoded.owned !== null) this.#sendOwned(channel, encoded, encoded.owned);
    else this.#turn.append(channel, encoded.offset, encoded.size, patchOf(encoded, target.packetId));
    return SendResult.sent;
  }

  /** Returns true if the packet, without a topic alias, is within the client's Maximum Packet Size. */
  fits(client: SizeLimitedClient, publication: Publication, identifiers: readonly number[] | null, qos: Qos): boolean {
    const { topic, propertiesStart, propertiesEnd, payloadStart, payloadEnd } = publication;
    const contentBytes = topic.bytes.length + propertiesEnd - propertiesStart + payloadEnd - payloadStart;
    if (identifiers === null && contentBytes + framingBytesMax <= client.clientPacketSizeMax) return true;
    const { target } = this;
    target.version = client.version;
    target.flags = qos << 1;
    target.topicAlias = 0;
    target.aliasKnown = false;
    target.prefixBytes = client.namespace?.prefixBytes ?? 0;
    target.identifiers = client.version === 5 ? identifiers : null;
    return publishSize(this.#headOf(publication), publication) <= client.clientPacketSizeMax;
  }

  #count(size: number): void {
    this.#statistics.bytesSent += size;
    const sent = this.#statistics.packetsSent;
    sent[PacketType.publish] = (sent[PacketType.publish] as number) + 1;
  }

  /** Sends a per-receiver header followed by the shared payload. */
  #sendShared(channel: Channel, publication: Publication): SendResult {
    const head = this.#headOf(publication);
    const size = publishSize(head, publication);
    if (size > this.target.packetSizeMax) return SendResult.tooLarge;
    this.#count(size);
    const headSize = size - (publication.payloadEnd - publication.payloadStart);
    this.#turn.beginPacket(channel, size);
    if (headSize > chunkBytes) {
      const owned = Buffer.allocUnsafeSlow(headSize);
      encodePublishHead(owned, 0, head, publication);
      this.#turn.appendShared(channel, owned, 0, headSize);
    } else {
      const offset = this.#turn.reserve(headSize);
      encodePublishHead(this.#turn.bytes, this.#turn.at, head, publication);
      this.#turn.appendPart(channel, offset, headSize);
    }
    const { received } = publication;
    // Borrow a pooled receive buffer until all receivers have the payload. Otherwise use a kept copy.
    const { bytes, payloadStart, payloadEnd } =
      received !== null && fills(received) && this.spare.lend(received.bytes) ? publication : publication.keep();
    this.#turn.appendShared(channel, bytes, payloadStart, payloadEnd);
    return SendResult.sent;
  }

  #sendOwned(channel: Channel, encoded: Encoded, owned: Buffer): void {
    const { packetId } = this.target;
    if (encoded.packetId !== packetId) {
      owned.writeUInt16BE(packetId, encoded.packetIdAt);
      encoded.packetId = packetId;
    }
    if (this.#turn.appendOwned(channel, owned) || encoded.memory === null) return;
    this.spare.part(encoded.memory);
    encoded.memory = null;
  }

  #matches(encoded: Encoded, publication: Publication): boolean {
    const target = this.target;
    return (
      encoded.publication === publication &&
      encoded.serial === publication.serial &&
      encoded.epoch === this.#turn.epoch &&
      encoded.flags === target.flags &&
      (encoded.packetId === target.packetId || encoded.owned === null || encoded.memory !== null) &&
      encoded.topicAlias === target.topicAlias &&
      encoded.aliasKnown === target.aliasKnown &&
      encoded.prefixBytes === target.prefixBytes &&
      target.identifiers === null
    );
  }

  #encode(encoded: Encoded, publication: Publication): void {
    const target = this.target;
    encoded.owned = null;
    if (encoded.memory !== null && !encoded.isReceived) this.spare.give(encoded.memory);
    encoded.memory = null;
    if (!this.#reuseReceived(encoded, publication.received)) this.#write(encoded, publication);
    // Do not reuse oversized packets, which were not written, or packets with Subscription Identifiers.
    const isShared = target.identifiers === null && encoded.size <= target.packetSizeMax;
    encoded.publication = isShared ? publication : null;
    encoded.serial = publication.serial;
    encoded.epoch = this.#turn.epoch;
    encoded.flags = target.flags;
    encoded.packetId = target.packetId;
    encoded.topicAlias = target.topicAlias;
    encoded.aliasKnown = target.aliasKnown;
    encoded.prefixBytes = target.prefixBytes;
  }

  /** Reuses the received packet. Returns false if it has to be re-encoded for this receiver. */
  #reuseReceived(encoded: Encoded, received: PublishFrame | null): boolean {
    const { version, flags, packetId, topicAlias, identifiers } = this.target;
    if (received === null || received.topicAlias > 0 || topicAlias > 0 || identifiers !== null) return false;
    if ((received.version === 5) !== (version === 5) || received.qos !== ((flags >> 1) & 3)) return false;
    if (received.prefixBytes !== this.target.prefixBytes) return false;
    const { packetStart } = received;
    if (received.payloadEnd - packetStart > chunkBytes && fills(received) && this.spare.has(received.bytes)) {
      encoded.memory = received.bytes;
      encoded.isReceived = true;
      encoded.owned = received.bytes.subarray(packetStart, received.payloadEnd);
      encoded.owned[0] = (PacketType.publish << 4) | flags;
      encoded.size = encoded.owned.length;
      encoded.packetIdAt = received.topicEnd - packetStart;
      if (packetId > 0) encoded.owned.writeUInt16BE(packetId, encoded.packetIdAt);
      return true;
    }
    // Re-encode for a different identifier, so that all receivers with that identifier share it without a patch.
    if (received.packetId !== packetId || received.dup || received.retain !== ((flags & 1) !== 0)) return false;
    const offset = this.#turn.offsetOf(received.bytes, packetStart);
    if (offset < 0) return false;
    encoded.offset = offset;
    encoded.size = received.payloadEnd - packetStart;
    encoded.packetIdAt = received.topicEnd - packetStart;
    return true;
  }

  /** Converts {@link target} to the codec's header. */
  #headOf(publication: Publication): PublishHead {
    const target = this.target;
    const head = this.#head;
    head.version = target.version;
    head.qos = ((target.flags >> 1) & 3) as 0 | 1 | 2;
    head.dup = (target.flags & 8) !== 0;
    head.retain = (target.flags & 1) !== 0;
    head.packetId = target.packetId;
    head.topic = target.aliasKnown ? noTopic : publication.topic.bytes;
    head.topicStart = target.aliasKnown ? 0 : target.prefixBytes;
    head.topicAlias = target.topicAlias;
    head.messageExpiryInterval = publication.messageExpiryInterval < 0 ? -1 : publication.secondsLeft(this.#turn.now);
    head.subscriptionIdentifiers = target.identifiers;
    return head;
  }

  /** Encodes the packet. If it is too large for the receiver, only its size is computed. */
  #write(encoded: Encoded, publication: Publication): void {
    const head = this.#headOf(publication);
    const size = publishSize(head, publication);
    encoded.size = size;
    if (size > this.target.packetSizeMax) return;
    if (size > chunkBytes) {
      encoded.memory = this.spare.make(size);
      encoded.isReceived = false;
      encoded.owned = encoded.memory.subarray(0, size);
      encodePublish(encoded.owned, 0, head, publication);
    } else {
      encoded.offset = this.#turn.reserve(size);
      encodePublish(this.#turn.bytes, this.#turn.at, head, publication);
    }
    encoded.packetIdAt = head.packetIdAt;
  }
}

/**
 * Returns true if the packet fills most of its receive buffer. Otherwise a slow client would pin the whole buffer while
 * being charged only for the packet.
 */
function fills({ bytes, packetStart, payloadEnd }: PublishFrame): boolean {
  return payloadEnd - packetStart >= bytes.length * 0.7;
}

/** Returns the patch with which {@link Turn.append} replaces the packet identifier, or 0 if none is needed. */
function patchOf({ packetId, packetIdAt }: Encoded, wanted: number): number {
  return packetId === wanted ? 0 : (packetIdAt << 16) | wanted;
}
