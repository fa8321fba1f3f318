// Keys and values of streams and queues. `KeySpace` lists the layouts of the keys.
import { numberBytes } from "../events/event-type.ts";
import { KeySpace } from "../events/store-keys.ts";
import { openIfIntact, openValue } from "../events/value-checksum.ts";

/** The first byte of every value. It is not an event type, so a value that lost its checksum bit is invalid. */
export const valueTag = 0x40;
const tagByte = Buffer.of(valueTag);

/** Replaces the tag of a value that stands in for a corrupt value. */
const placeholderTag = 0x41;

/** The largest offset that a key can hold. */
const offsetMax = 2 ** 48 - 1;

/** Returns the key of a destination, which is also the prefix of its other keys. */
export function idKey(space: KeySpace, id: number): Buffer {
  const key = Buffer.allocUnsafe(5);
  key[0] = space;
  key.writeUInt32BE(id, 1);
  return key;
}

/** Returns the key of a message or block. */
export function offsetKey(space: KeySpace, id: number, offset: number): Buffer {
  const key = Buffer.allocUnsafe(5 + numberBytes);
  key[0] = space;
  key.writeUInt32BE(id, 1);
  key.writeUIntBE(Math.min(offset, offsetMax), 5, numberBytes);
  return key;
}

/** Returns the offset in a result of {@link offsetKey}. */
export function offsetOf(key: Buffer): number {
  return key.readUIntBE(5, numberBytes);
}

/** Returns false for an entry whose key is too corrupt for {@link offsetOf}. */
export function hasOffset([key]: readonly [Buffer, Buffer]): boolean {
  return key.length === 5 + numberBytes;
}

/**
 * Returns the key of the offset before which a stream's messages were removed on purpose. A stream has no deliveries,
 * and their key space is verified at startup.
 */
export function trimmedKey(id: number): Buffer {
  return offsetKey(KeySpace.delivery, id, 0);
}

/** Returns the key of the copy of a definition, in a key space that this kind of destination does not read. */
export function definitionCopyKey(kind: "stream" | "queue", id: number): Buffer {
  return kind === "stream" ? offsetKey(KeySpace.delivery, id, 1) : offsetKey(KeySpace.piece, id, 0);
}

/** The key spaces that hold a destination's data. */
export const dataSpaces: readonly KeySpace[] = [
  KeySpace.delivery,
  KeySpace.queueMessage,
  KeySpace.deadLetter,
  KeySpace.piece,
  KeySpace.blockIndex,
  KeySpace.block,
];

/** Bytes of a stored value's tag and checksum. */
export const valueOverhead = 5;

/** Returns the range of a destination's keys in one space, from an offset on. */
export function rangeOf(space: KeySpace, id: number, from = 0): { readonly gte: Buffer; readonly lt: Buffer } {
  return { gte: offsetKey(space, id, from), lt: idKey(space, id + 1) };
}

/** Returns a value that holds these parts. */
export function taggedValue(...parts: readonly Uint8Array[]): Buffer {
  return Buffer.concat([tagByte, ...parts]);
}

/** Returns a value with `size` bytes of content that is read as corrupt. */
export function placeholderValue(size: number): Buffer {
  return Buffer.alloc(1 + size).fill(placeholderTag, 0, 1);
}

/** Returns a value that holds JSON. */
export function jsonValue(content: object): Buffer {
  return taggedValue(Buffer.from(JSON.stringify(content)));
}

/** Decodes a result of {@link jsonValue}. @throws AkasaError `store_damaged` */
export function readJson(key: Buffer, stored: Buffer): unknown {
  return JSON.parse(openValue(key, stored).toString("utf8", 1));
}

/** Returns a verified value without its tag; null if it is corrupt. */
export function contentOf(key: Buffer, stored: Buffer): Buffer | null {
  const value = openIfIntact(key, stored);
  return value?.[0] === valueTag ? value.subarray(1) : null;
}

/** The writes of one commit, in order. A null value deletes its key. */
export type KeyChanges = [key: Buffer, value: Buffer | null][];
