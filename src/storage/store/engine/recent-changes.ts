// The changes that the commit log has and the checkpoint lacks. The batches are appended to one buffer, and a skip list
// in a typed array orders them, so a change creates no object. A node of the list is a few integers:
//
//     offset of the entry, first 16 bytes of the key (4 integers), next node on each level
//
// Most comparisons are decided by the key bytes in the node, without a second cache miss for the entry. The keys of a
// queue are added and deleted in order, so a search first tries a *finger*: the node of the queue's previous change.
import { assert } from "../../../foundation/base/mod.ts";
import { KeySpace } from "../events/store-keys.ts";
import { wordsOf } from "../events/value-checksum.ts";
import { compareEntries, compareKey, entryEnd, entryHead, keyEnd, valueLength } from "./entries.ts";

/** The node that follows the last node. It is also the head of the list. */
export const noNode = 0;

const levelsMax = 12;
const prefixAt = 1;
const prefixIntegers = 4;
const linksAt = prefixAt + prefixIntegers;
const initialBytes = 16 * 1024;
const growthBytesMax = 1024 * 1024;
const initialIntegers = 1024;
/** A larger buffer grows by half of its size. */
const tightBytesMax = 10 * 1024 * 1024;
const fingerBits = { usual: 10, large: 19 } as const;

/** Bits of the key spaces that hold payloads. */
const payloadSpaces = [
  KeySpace.queued,
  KeySpace.body,
  KeySpace.retained,
  KeySpace.forwarded,
  KeySpace.delayed,
  KeySpace.queueMessage,
  KeySpace.deadLetter,
  KeySpace.block,
].reduce<number>((bits, space) => bits | (1 << space), 0);

/** The latest change of each key, in key order. A deletion stays in the list, to hide the key in the checkpoint. */
export class RecentChanges {
  /** The applied batches, in order. Only the first {@link length} bytes are valid, and they never change. */
  bytes: Buffer = Buffer.allocUnsafeSlow(initialBytes);
  length = 0;
  /** The number of keys. */
  count = 0;
  /** The length at which the table's checkpoint was last deferred. */
  deferredBytes = 0;
  /** Bytes of payloads that were both added and deleted here. */
  cancelledBytes = 0;
  /** True if a payload was deleted that may be in the checkpoint. */
  deletesOlder = false;
  #nodes = new Int32Array(initialIntegers);
  #nodesUsed = linksAt + levelsMax;
  #levels = 1;
  #random = 0x2545_f491;
  /** True if a clone uses `bytes`. */
  #isShared = false;
  /** The key that is searched for, and the last node before it on each level. */
  readonly #prefix = new Int32Array(prefixIntegers);
  readonly #path = new Int32Array(levelsMax);
  /** Nodes by a hash of the first eight key bytes. Any node is a valid finger, so collisions only cost time. */
  #fingers = new Int32Array(1 << fingerBits.usual);
  #lastFound = noNode;
  /** The offset of the first batch of each log file, in ascending order. */
  readonly #fileStarts = new Map<number, number>();

  /** The size of the batches and of the list. */
  get memoryBytes(): number {
    return this.length + this.#nodesUsed * Int32Array.BYTES_PER_ELEMENT;
  }

  /** Applies encoded entries. @param file the log file that has them */
  apply(batch: Buffer, file: number = Infinity): void {
    const start = this.length;
    if (!this.#fileStarts.has(file)) this.#fileStarts.set(file, start);
    this.length += batch.length;
    assert(this.length < 2 ** 31, "the offsets of recent changes fit their nodes");
    if (this.length > this.bytes.length) {
      // The buffer is reused for later tables, so tight growth saves more memory than its copies cost.
      const spare = start > tightBytesMax ? start >> 1 : Math.min(this.length, growthBytesMax);
      const grown = Buffer.allocUnsafeSlow(this.length + spare);
      this.bytes.copy(grown, 0, 0, start);
      this.bytes = grown;
    }
    batch.copy(this.bytes, start);
    const words = wordsOf(this.bytes);
    let at = start;
    for (; at < this.length; at = entryEnd(this.bytes, at)) this.#insert(at, words);
    assert(at === this.length, "a batch ends with an entry");
  }

  /** Applies the batches of a newer table. */
  join(newer: RecentChanges): void {
    for (const [file, start] of newer.#fileStarts) {
      this.apply(newer.bytes.subarray(start, newer.startOfFile(file + 1)), file);
    }
  }

  /** Returns the offset of the first batch that is not in an older log file. */
  startOfFile(file: number): number {
    for (const [number, start] of this.#fileStarts) if (number >= file) return start;
    return this.length;
  }

  /** Prepares the table for many queues and this many bytes. Memory becomes resident only when it is written. */
  enlarge(bytes: number): void {
    if (this.#fingers.length < 1 << fingerBits.large) this.#fingers = new Int32Array(1 << fingerBits.large);
    if (this.bytes.length < bytes) this.#moveTo(Buffer.allocUnsafeSlow(bytes));
  }

  /** Exchanges buffers with an empty table, so that only one of the two buffers is ever filled. */
  takeMemoryOf(empty: RecentChanges): void {
    assert(empty.length === 0, "only an empty table gives its memory away");
    if (this.#isShared || empty.bytes.length < this.length || empty.#nodes.length < this.#nodesUsed) return;
    const [bytes, nodes] = [this.bytes, this.#nodes];
    this.#moveTo(empty.bytes);
    this.#nodes = empty.#nodes;
    this.#nodes.set(nodes.subarray(0, this.#nodesUsed));
    empty.bytes = bytes;
    empty.#nodes = nodes;
    empty.clear(Infinity);
  }

  /** Releases a buffer that is larger than `bytesMax`, if the table needs less. */
  trim(bytesMax: number): void {
    if (this.bytes.length <= bytesMax || this.length > bytesMax) return;
    this.#moveTo(Buffer.allocUnsafeSlow(Math.max(initialBytes, this.length)));
    this.#nodes = this.#nodes.slice(0, Math.max(initialIntegers, this.#nodesUsed));
    this.#fingers = new Int32Array(1 << fingerBits.usual);
  }

  /** Returns the first node whose key is at least `key`. */
  seek(key: Uint8Array): number {
    this.#setPrefix(key, 0, key.length);
    return this.#search(key, -1);
  }

  next(node: number): number {
    return this.#nodes[node + linksAt] as number;
  }

  /** Returns the offset of a node's entry in {@link bytes}. */
  entryOf(node: number): number {
    return this.#nodes[node] as number;
  }

  /** Returns the offset of the key's entry, or -1 if the key has not changed. */
  find(key: Uint8Array): number {
    // The messages of a queue are looked up in order.
    let node = this.next(this.#lastFound);
    if (!this.#hasKey(node, key)) {
      node = this.seek(key);
      if (!this.#hasKey(node, key)) return -1;
    }
    this.#lastFound = node;
    return this.entryOf(node);
  }

  /** Returns a copy for reading, which later changes do not affect. */
  clone(): RecentChanges {
    const clone = new RecentChanges();
    this.#isShared = true;
    clone.bytes = this.bytes.subarray(0, this.length);
    clone.length = this.length;
    clone.count = this.count;
    clone.#nodes = this.#nodes.slice(0, this.#nodesUsed);
    clone.#nodesUsed = this.#nodesUsed;
    clone.#levels = this.#levels;
    return clone;
  }

  /** Removes all changes. @param keptBytesMax a larger buffer is released */
  clear(keptBytesMax: number): void {
    if (this.#isShared || this.bytes.length > keptBytesMax) this.bytes = Buffer.allocUnsafeSlow(initialBytes);
    if (this.#nodes.byteLength > keptBytesMax) this.#nodes = new Int32Array(initialIntegers);
    this.#nodesUsed = linksAt + levelsMax;
    this.#nodes.fill(noNode, 0, this.#nodesUsed);
    this.#fingers = new Int32Array(1 << fingerBits.usual);
    this.#fileStarts.clear();
    this.#lastFound = noNode;
    this.#isShared = false;
    this.#levels = 1;
    this.length = 0;
    this.count = 0;
    this.deferredBytes = 0;
    this.cancelledBytes = 0;
    this.deletesOlder = false;
  }

  #moveTo(bytes: Buffer): void {
    this.bytes.copy(bytes, 0, 0, this.length);
    this.bytes = bytes;
  }

  #hasKey(node: number, key: Uint8Array): boolean {
    return node !== noNode && compareKey(this.bytes, this.entryOf(node), key) === 0;
  }

  #insert(at: number, words: DataView): void {
    const { bytes } = this;
    const start = at + entryHead;
    if (start + prefixIntegers * 4 <= this.length) this.#loadPrefix(words, start, keyEnd(bytes, at));
    else this.#setPrefix(bytes, start, keyEnd(bytes, at));
    const isDeletion = valueLength(bytes, at) < 0;
    const finger = this.#fingerIndex(isDeletion);
    const before = this.#fingers[finger] as number;
    let levels = this.#randomLevels();
    let found = this.next(before);
    let order = found === noNode ? 1 : this.#compare(found, bytes, at);
    // A finger knows only the lowest level of the path. Short keys are cheap to pass, so fewer of them need a second.
    const skippedLevels = keyEnd(bytes, at) - start <= prefixIntegers * 4 ? 2 : 1;
    if (order > 0 && levels <= skippedLevels && before !== noNode && this.#compare(before, bytes, at) < 0) {
      this.#path[0] = before;
      levels = 1;
    } else if (order !== 0) {
      found = this.#search(bytes, at);
      order = found === noNode ? 1 : this.#compare(found, bytes, at);
    }
    const deletesPayload = isDeletion && ((payloadSpaces >> (bytes[at + entryHead] as number)) & 1) > 0;
    if (order === 0) {
      if (deletesPayload) this.cancelledBytes += valueLength(bytes, this.entryOf(found)) + 1;
      this.#nodes[found] = at;
    } else if (deletesPayload) {
      this.deletesOlder = true;
    }
    this.#fingers[finger] = order === 0 ? found : this.#link(at, levels);
  }

  /** A queue grows at one end and shrinks at the other, so its deletions have their own finger. */
  #fingerIndex(isDeletion: boolean): number {
    const mixed = Math.imul(this.#prefix[0] as number, 0x85eb_ca6b) ^ (this.#prefix[1] as number);
    return (Math.imul(mixed, 0x9e37_79b1) >>> Math.clz32(this.#fingers.length - 1)) ^ (isDeletion ? 1 : 0);
  }

  /** Adds a node after the nodes of `#path`, and returns it. */
  #link(at: number, levels: number): number {
    const node = this.#allocate(linksAt + levels);
    const nodes = this.#nodes;
    for (; this.#levels < levels; this.#levels++) this.#path[this.#levels] = noNode;
    nodes[node] = at;
    this.count++;
    for (let index = 0; index < prefixIntegers; index++) nodes[node + prefixAt + index] = this.#prefix[index] as number;
    for (let level = 0; level < levels; level++) {
      const link = (this.#path[level] as number) + linksAt + level;
      nodes[node + linksAt + level] = nodes[link] as number;
      nodes[link] = node;
    }
    return node;
  }

  /**
   * Returns the first node that is not before a key, and fills `#path`.
   * @param at the offset of an entry in `source`, or -1 if `source` is the key itself
   */
  #search(source: Uint8Array, at: number): number {
    const nodes = this.#nodes;
    let before = noNode;
    let found = noNode;
    for (let level = this.#levels - 1; level >= 0; level--) {
      let next = nodes[before + linksAt + level] as number;
      while (next !== found && this.#compare(next, source, at) < 0) {
        before = next;
        next = nodes[before + linksAt + level] as number;
      }
      found = next;
      this.#path[level] = before;
    }
    return found;
  }

  #compare(node: number, source: Uint8Array, at: number): number {
    const nodes = this.#nodes;
    for (let index = 0; index < prefixIntegers; index++) {
      const own = nodes[node + prefixAt + index] as number;
      const wanted = this.#prefix[index] as number;
      if (own !== wanted) return own < wanted ? -1 : 1;
    }
    const entry = nodes[node] as number;
    if (at < 0) return compareKey(this.bytes, entry, source);
    const ownSize = keyEnd(this.bytes, entry) - entry;
    const isInPrefix = ownSize <= entryHead + prefixIntegers * 4;
    return isInPrefix ? ownSize - (keyEnd(source, at) - at) : compareEntries(this.bytes, entry, source, at);
  }

  #setPrefix(source: Uint8Array, start: number, end: number): void {
    for (let index = 0, at = start; index < prefixIntegers; index++) {
      let value = 0;
      for (let byte = 0; byte < 4; byte++, at++) value = (value << 8) | (at < end ? (source[at] as number) : 0);
      // With the sign bit flipped, signed integers sort like the bytes.
      this.#prefix[index] = value ^ (1 << 31);
    }
  }

  /** Like `#setPrefix`, but faster. It reads beyond the end of a short key. */
  #loadPrefix(words: DataView, start: number, end: number): void {
    const prefix = this.#prefix;
    for (let index = 0, at = start; index < prefixIntegers; index++, at += 4) {
      const left = end - at;
      const mask = left >= 4 ? -1 : left <= 0 ? 0 : -1 << (32 - left * 8);
      prefix[index] = (words.getInt32(at) & mask) ^ (1 << 31);
    }
  }

  /** Each level has a quarter of the nodes of the level below. The generator is xorshift32. */
  #randomLevels(): number {
    let bits = this.#random;
    bits ^= bits << 13;
    bits ^= bits >>> 17;
    bits ^= bits << 5;
    this.#random = bits;
    return Math.min(levelsMax, 1 + (Math.clz32(bits) >> 1));
  }

  #allocate(integers: number): number {
    const node = this.#nodesUsed;
    this.#nodesUsed += integers;
    if (this.#nodesUsed > this.#nodes.length) {
      const grown = new Int32Array(this.#nodesUsed * 2);
      grown.set(this.#nodes);
      this.#nodes = grown;
    }
    return node;
  }
}
