// The compact forms in which the retained store holds its messages.
import { copyBytes } from "../../foundation/base/mod.ts";
import { copyForwarded } from "../../foundation/codec/mod.ts";
import type { Qos, TopicName } from "../../foundation/protocol/mod.ts";
import type { MessageSlab } from "./message-slab.ts";
import { type KeptMessage, Publication } from "./publication.ts";

/** Up to this size, a message takes less of the V8 heap as a string than its buffer objects would take. */
const packedBytesMax = 340;

/** An unpacked message can keep its slab alive, so a slab is about as small as the overhead that limits count. */
export const slabBytes = 1024;

/** Characters of a packed message's publisher, user name and author. At three bytes each, the message fits a slab. */
const packedNamesMax = 200;

/**
 * A small retained message as one string with a byte per character: objects and buffers take several times the memory
 * of their content. The unpacked form is not kept, so that a replay leaves the store as small as it was.
 *
 *     header | publisher | user name | author | topic | properties | payload
 */
type PackedMessage = string;

/** Offsets in the header. From `userName` to `payload`, each field holds the 16-bit offset of that part. */
const layout = {
  bits: 0,
  storedBytes: 1,
  expiry: 3,
  receivedAt: 7,
  userName: 15,
  author: 17,
  topic: 19,
  properties: 21,
  payload: 23,
  end: 25,
} as const;

const PackedBit = { qos: 3, retain: 4, durable: 8, expires: 16, hasUserName: 32, hasAuthor: 64 } as const;

/** Returns true if {@link pack} can represent the message. */
export function isPackable(message: Publication): boolean {
  const { publisherId, userName, author } = message;
  const bodyBytes = message.propertiesEnd - message.propertiesStart + message.payloadEnd - message.payloadStart;
  if (message.topic.bytes.length + bodyBytes > packedBytesMax || message.publishedTopic !== null) return false;
  if (publisherId.length + (userName?.length ?? 0) + (author?.length ?? 0) > packedNamesMax) return false;
  // A hook can choose an interval or a name that the packed form cannot represent.
  if (!Number.isInteger(message.messageExpiryInterval) || message.messageExpiryInterval > 0xffff_ffff) return false;
  return publisherId.isWellFormed() && userName?.isWellFormed() !== false && author?.isWellFormed() !== false;
}

/** @param scratch {@link slabBytes} bytes that may be overwritten */
export function pack(message: Publication, scratch: Buffer): PackedMessage {
  const { userName, author, topic, messageExpiryInterval } = message;
  scratch[layout.bits] =
    message.qos |
    (message.retain ? PackedBit.retain : 0) |
    (message.durable ? PackedBit.durable : 0) |
    (messageExpiryInterval >= 0 ? PackedBit.expires : 0) |
    (userName === null ? 0 : PackedBit.hasUserName) |
    (author === null ? 0 : PackedBit.hasAuthor);
  scratch.writeUInt16BE(message.keptBytes, layout.storedBytes);
  scratch.writeUInt32BE(Math.max(0, messageExpiryInterval), layout.expiry);
  scratch.writeDoubleBE(message.receivedAt, layout.receivedAt);
  let at = layout.end + scratch.write(message.publisherId, layout.end);
  scratch.writeUInt16BE(at, layout.userName);
  if (userName !== null) at += scratch.write(userName, at);
  scratch.writeUInt16BE(at, layout.author);
  if (author !== null) at += scratch.write(author, at);
  scratch.writeUInt16BE(at, layout.topic);
  at = copyBytes(scratch, at, topic.bytes, 0, topic.bytes.length);
  scratch.writeUInt16BE(at, layout.properties);
  at = copyForwarded(scratch, at, message);
  scratch.writeUInt16BE(at, layout.payload);
  return scratch.toString("latin1", 0, copyBytes(scratch, at, message.bytes, message.payloadStart, message.payloadEnd));
}

function unpack(packed: PackedMessage, slab: MessageSlab): Publication {
  const start = slab.take(packed.length);
  const { bytes } = slab;
  bytes.write(packed, start, "latin1");
  const userName = start + fieldOf(packed, layout.userName);
  const author = start + fieldOf(packed, layout.author);
  const topic = start + fieldOf(packed, layout.topic);
  const properties = start + fieldOf(packed, layout.properties);
  const message = new Publication({
    topic: { name: bytes.toString("utf8", topic, properties) as TopicName, bytes: bytes.subarray(topic, properties) },
    payload: null,
    bytes,
    propertiesStart: properties,
    propertiesEnd: start + fieldOf(packed, layout.payload),
    payloadEnd: start + packed.length,
    qos: (packed.charCodeAt(layout.bits) & PackedBit.qos) as Qos,
    retain: hasBit(packed, PackedBit.retain),
    messageExpiryInterval: hasBit(packed, PackedBit.expires) ? bytes.readUInt32BE(start + layout.expiry) : -1,
    receivedAt: bytes.readDoubleBE(start + layout.receivedAt),
    publisherId: bytes.toString("utf8", start + layout.end, userName),
    userName: hasBit(packed, PackedBit.hasUserName) ? bytes.toString("utf8", userName, author) : null,
  });
  message.durable = hasBit(packed, PackedBit.durable);
  message.author = hasBit(packed, PackedBit.hasAuthor) ? bytes.toString("utf8", author, topic) : null;
  return message;
}

function fieldOf(packed: PackedMessage, offset: number): number {
  return (packed.charCodeAt(offset) << 8) | packed.charCodeAt(offset + 1);
}

function hasBit(packed: PackedMessage, bit: number): boolean {
  return (packed.charCodeAt(layout.bits) & bit) !== 0;
}

/** A message in the form in which a `RetainedStore` holds it. Only the store reads it. */
export type HeldMessage = KeptMessage | PackedMessage;

/** Returns a held message as a publication, which may refer to the slab. */
export function unpacked(message: HeldMessage, slab: MessageSlab): Publication {
  return typeof message === "string" ? unpack(message, slab) : message.keep();
}

/** Returns the size that limits count. */
export function storedBytesOf(message: HeldMessage | null): number {
  return typeof message === "string" ? fieldOf(message, layout.storedBytes) : (message?.keptBytes ?? 0);
}

/** @param now monotonic milliseconds */
export function isExpired(message: HeldMessage, now: number, scratch: Buffer): boolean {
  if (expires(message) === 0) return false;
  if (typeof message !== "string") return message.keep().secondsLeft(now) === 0;
  scratch.write(message, 0, layout.end, "latin1");
  return now - scratch.readDoubleBE(layout.receivedAt) >= scratch.readUInt32BE(layout.expiry) * 1000;
}

/** 1 for a message with an expiry interval, else 0. */
export function expires(message: HeldMessage | null): number {
  if (typeof message === "string") return hasBit(message, PackedBit.expires) ? 1 : 0;
  return message !== null && message.messageExpiryInterval >= 0 ? 1 : 0;
}

/** Returns true if the message exists and was published at QoS 2. */
export function isQos2(message: HeldMessage | null): boolean {
  return (typeof message === "string" ? message.charCodeAt(layout.bits) & PackedBit.qos : message?.qos) === 2;
}

/** Returns true if the message exists and has that publisher. */
export function isPublishedBy(message: HeldMessage | null, publisherId: string): boolean {
  if (typeof message !== "string") return message?.publisherId === publisherId;
  const end = fieldOf(message, layout.userName);
  if (end - layout.end !== Buffer.byteLength(publisherId)) return false;
  if (end - layout.end === publisherId.length) return message.startsWith(publisherId, layout.end);
  return Buffer.from(message.slice(layout.end, end), "latin1").toString() === publisherId;
}
