import { copyBytes, equalsRange } from "../../foundation/base/mod.ts";
import { LastTopic, type Publication } from "../../storage/store/mod.ts";

/** The cache starts over when it has this many topics, or when their bytes fill its buffer. */
const topicsMax = 8192;
const bufferBytes = 256 * 1024;

/** Longer topics are not cached. */
const topicBytesMax = 512;

/**
 * Caches decoded topics. A stream interleaves many topics, and validating and decoding a topic costs more than sending
 * its message.
 */
export class RecentTopics {
  readonly #decoder = new LastTopic();
  /** By hash. A collision replaces the older topic. */
  readonly #topics = new Map<number, Publication["topic"]>();
  /** Holds the bytes of the cached topics, so that they keep no page alive. Written bytes never change. */
  #buffer = Buffer.alloc(0);
  #used = 0;

  /** Returns the topic in `source[start..end)`. @throws AkasaError `store_damaged` */
  read(source: Buffer, start: number, end: number): Publication["topic"] {
    if (end - start > topicBytesMax) return this.#decoder.read(source, start, end);
    let hash = 0;
    for (let at = start; at < end; at++) hash = Math.imul(hash ^ (source[at] as number), 0x0100_0193);
    // V8 stores integers of 30 bits without allocating.
    hash >>>= 2;
    const known = this.#topics.get(hash);
    if (known !== undefined && equalsRange(known.bytes, source, start, end)) return known;
    const { name } = this.#decoder.read(source, start, end);
    if (this.#topics.size === topicsMax || this.#used + end - start > this.#buffer.length) {
      this.#topics.clear();
      this.#buffer = Buffer.allocUnsafeSlow(bufferBytes);
      this.#used = 0;
    }
    const at = this.#used;
    this.#used = copyBytes(this.#buffer, at, source, start, end);
    const topic = { name, bytes: this.#buffer.subarray(at, this.#used) };
    this.#topics.set(hash, topic);
    return topic;
  }
}
