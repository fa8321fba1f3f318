/** Follows the `seq` of Sparkplug edge nodes. A gap means that messages were lost, and a birth may be among them. */
import { crc32 } from "node:zlib";

/** `seq` is followed by 0 after 255. */
const modulus = 256;

/** Edge nodes share this many records, which bounds the number of records that a flow stores. */
const bucketCount = 1024;

/** No scope has such a key, because a topic cannot contain a wildcard. */
const keyPrefix = "+seq/";

/** The stored state of an edge node. */
interface Counter {
  readonly seq: number;
  /** False while every message has repeated the `seq` of the NBIRTH, as devices do that never count. */
  readonly hasAdvanced: boolean;
  /** Messages since `seq` whose own `seq` could not be read. */
  readonly unread: number;
}

/** The state of an edge node that is not stored. */
interface Recent {
  connection: unknown;
  /** Checksums of the latest payloads that may be redelivered, by `seq`. */
  checksums?: Uint32Array;
}

/** A message that has a `seq`. */
export interface SequencedMessage {
  readonly seq: number;
  /** The payload, if the message may be delivered twice. Null for QoS 0. */
  readonly repeatable: Uint8Array | null;
  /** If set, a gap counts only if the previous message came over another connection. */
  readonly connection?: unknown;
}

/** True for the key of a record of a {@link SequenceTable}. */
export function isSequenceKey(key: string): boolean {
  return key.startsWith(keyPrefix);
}

function keyOf(node: string): string {
  return keyPrefix + String(crc32(node) % bucketCount);
}

/** The last `seq` of each edge node. An edge node and its devices share one sequence. */
export class SequenceTable {
  readonly #buckets = new Map<string, Map<string, Counter>>();
  readonly #recent = new Map<string, Recent>();
  readonly #onChange: (key: string) => void;

  /** @param onChange called with the key of a record that has changed */
  constructor(onChange: (key: string) => void) {
    this.#onChange = onChange;
  }

  /** Restores a result of {@link jsonOf}. */
  restore(key: string, json: string): void {
    const { counters } = JSON.parse(json) as { readonly counters: readonly (readonly [string, Counter])[] };
    this.#buckets.set(key, new Map(counters));
  }

  /** The content of a record; null if it is empty. */
  jsonOf(key: string): string | null {
    const counters = [...(this.#buckets.get(key) ?? [])];
    return counters.length === 0 ? null : JSON.stringify({ counters });
  }

  /** Records a message, and returns the number of messages that are missing before it. */
  advance(node: string, { seq, repeatable, connection }: SequencedMessage): number {
    const last = this.#counterOf(node);
    const recent = this.#recent.get(node) ?? { connection: undefined };
    this.#recent.set(node, recent);
    const own = seq % modulus;
    if (repeatable !== null) {
      const [checksums, checksum] = [(recent.checksums ??= new Uint32Array(modulus)), crc32(repeatable)];
      const isNext = last === undefined || own === (last.seq + 1) % modulus;
      if (!isNext && checksums[own] === checksum) return 0;
      checksums[own] = checksum;
    }
    const isSameConnection = connection !== undefined && connection === recent.connection;
    recent.connection = connection;
    if (last?.hasAdvanced === false && own === last.seq) return 0;
    this.#set(node, { seq: own, hasAdvanced: last !== undefined, unread: 0 });
    if (last === undefined || isSameConnection) return 0;
    return Math.max(0, ((own - last.seq - 1 + modulus) % modulus) - last.unread);
  }

  /** Records a message that may have used a `seq`, but could not be parsed. */
  noteUnread(node: string): void {
    const last = this.#counterOf(node);
    if (last !== undefined) this.#set(node, { ...last, unread: last.unread + 1 });
  }

  /** The next message of the edge node starts a new sequence. */
  forget(node: string): void {
    const key = keyOf(node);
    this.#recent.delete(node);
    if (this.#buckets.get(key)?.delete(node) === true) this.#onChange(key);
  }

  #counterOf(node: string): Counter | undefined {
    return this.#buckets.get(keyOf(node))?.get(node);
  }

  #set(node: string, counter: Counter): void {
    const key = keyOf(node);
    this.#buckets.set(key, (this.#buckets.get(key) ?? new Map<string, Counter>()).set(node, counter));
    this.#onChange(key);
  }
}
