import { randomInt } from "node:crypto";
import type * as KafkaLibrary from "@platformatic/kafka";
import { backoffMilliseconds, problemOf, SeededRandom, withSummary } from "../../sink.ts";
import { type KafkaRecord, RecordBatchWriter, type RecordsCodec } from "./kafka-records.ts";
import { KafkaTopics } from "./kafka-topics.ts";

/** A record to send. Records with the same key go to the same partition. */
export interface TopicRecord extends Omit<KafkaRecord, "key"> {
  readonly topic: string;
  readonly key: string | Buffer | null;
  /** Selects the partition of a record without a key, so that records of one group stay in order. */
  readonly group: string;
}

/** The result of sending records. */
export interface SentRecords {
  /** Acknowledged by all in-sync replicas. */
  readonly written: ReadonlySet<TopicRecord>;
  /** Rejected permanently, with the reason. */
  readonly refused: ReadonlyMap<TopicRecord, string>;
  /** Topics that do not exist or may not be used, with the reason. They do not delay records of other topics. */
  readonly unavailable: ReadonlyMap<string, Error>;
  /** Why records of available topics were not written; null if there are none. */
  readonly failure: unknown;
}

/** The unwritten records of a partition. */
interface Partition {
  readonly topic: string;
  readonly number: number;
  /** Each batch fits in one request. The first batch is in flight. */
  readonly batches: TopicRecord[][];
  failures: number;
}

/** An encoded batch for one partition. */
interface EncodedBatch {
  readonly partition: Partition;
  readonly bytes: Buffer;
}

/** Slightly below Kafka's default `message.max.bytes`. */
const batchBytesMax = 1_000_000;

/** Upper bound for a record's overhead. */
const recordBytesMax = 100;

/**
 * How long Kafka may wait for replicas. Shorter than the flow's write timeout, so that partial results arrive in time.
 */
const replicasMilliseconds = 5000;

/** Initial and maximum backoff before a partition is retried, possibly at a new leader. */
const [retryMilliseconds, againMillisecondsMax] = [100, 1000] as const;

/**
 * Consecutive failures after which the error goes to the caller. They take about ten seconds, which is usually enough
 * for a leader election.
 */
const failuresMax = 12;

/** Errors about the records themselves. The size limit applies to a whole batch, so a smaller batch may succeed. */
const dataErrors: ReadonlySet<unknown> = new Set([
  "MESSAGE_TOO_LARGE",
  "RECORD_LIST_TOO_LARGE",
  "INVALID_RECORD",
  "INVALID_TIMESTAMP",
]);

type SendBatches = KafkaLibrary.API<[batches: readonly EncodedBatch[]], KafkaLibrary.produceV9.ProduceResponse>;

/**
 * An idempotent producer on top of the library's connections, metadata and authentication. Each partition is retried
 * separately with unchanged sequence numbers, so that Kafka discards duplicates.
 */
export class RecordSender {
  readonly #producer: KafkaLibrary.Producer;
  readonly #library: typeof KafkaLibrary;
  readonly #topics: KafkaTopics;
  readonly #codec: RecordsCodec | null;
  readonly #random = new SeededRandom(randomInt(2 ** 31));
  readonly #sendBatches: SendBatches;
  #origin: KafkaLibrary.ProducerInfo | null = null;
  /** The next sequence number of each partition. */
  readonly #sequences = new Map<string, number>();

  private constructor(
    producer: KafkaLibrary.Producer,
    library: typeof KafkaLibrary,
    version: number,
    codec: RecordsCodec | null,
  ) {
    this.#producer = producer;
    this.#library = library;
    this.#topics = new KafkaTopics(producer, library);
    this.#codec = codec;
    // Version 9 introduced compact lengths and tagged fields.
    const isCompact = version >= library.produceV9.api.version;
    const { api, parseResponse } = isCompact ? library.produceV9 : library.produceV7;
    const createRequest = (batches: readonly EncodedBatch[]) => requestOf(library, batches, isCompact);
    const parse: typeof parseResponse = (...given) => {
      try {
        return parseResponse(...given);
      } catch (error) {
        // Some partitions failed, but the response is still valid for the others.
        if (error instanceof library.ResponseError && "response" in error) return error.response as never;
        throw error;
      }
    };
    this.#sendBatches = library.createAPI(api.key, api.version, createRequest, parse, isCompact, isCompact);
  }

  static async open(
    producer: KafkaLibrary.Producer,
    library: typeof KafkaLibrary,
    codec: RecordsCodec | null = null,
  ): Promise<RecordSender> {
    const apis = await producer.listApis();
    return new RecordSender(producer, library, apis.find(({ name }) => name === "Produce")?.maxVersion ?? 0, codec);
  }

  /** Never rejects. Returns as soon as `signal` aborts; some records may then be written without being reported. */
  async send(records: readonly TopicRecord[], signal: AbortSignal): Promise<SentRecords> {
    const written = new Set<TopicRecord>();
    const refused = new Map<TopicRecord, string>();
    const unavailable = new Map<string, Error>();
    const { promise: aborted, reject } = Promise.withResolvers<never>();
    const onAbort = (): void => reject(signal.reason);
    signal.addEventListener("abort", onAbort);
    aborted.catch(() => {});
    let failure: unknown = null;
    try {
      signal.throwIfAborted();
      let left = await Promise.race([this.#partitionsOf(records, unavailable), aborted]);
      while (left.length > 0) {
        const errors = await Promise.race([this.#sendFirst(left, written, unavailable), aborted]);
        for (const [partition, error] of errors) {
          if (split(partition, error, refused)) continue;
          const topicError = unavailable.get(partition.topic) ?? this.#topics.errorIn(error, partition.topic);
          if (topicError !== null) {
            unavailable.set(partition.topic, topicError);
            partition.batches.length = 0;
            continue;
          }
          const isFinal = this.#library.findErrorBy(error as Error, "canRetry", false) !== null;
          if (!isFinal && ++partition.failures < failuresMax) continue;
          failure ??= error;
          partition.batches.length = 0;
        }
        left = left.filter(({ batches }) => batches.length > 0);
        const failures = Math.max(0, ...left.map((partition) => partition.failures));
        if (failures === 0) continue;
        this.#producer.clearMetadata();
        const pause = backoffMilliseconds(failures - 1, [retryMilliseconds, againMillisecondsMax], this.#random);
        await Promise.race([this.#library.sleep(pause), aborted]);
      }
    } catch (error) {
      failure = error;
    }
    signal.removeEventListener("abort", onAbort);
    // The sequence numbers may be out of sync, so start over with a new producer id.
    if (failure !== null) this.#origin = null;
    return { written, refused, unavailable, failure };
  }

  close(): void {
    this.#producer.close(true).catch(() => {
      // Errors during close do not matter.
    });
  }

  async #partitionsOf(records: readonly TopicRecord[], unavailable: Map<string, Error>): Promise<readonly Partition[]> {
    if (this.#origin === null) {
      this.#origin = await this.#producer.initIdempotentProducer({});
      this.#sequences.clear();
    }
    const topics = await this.#fetchTopics(records, unavailable);
    const partitions = new Map<string, Partition>();
    const capacity = new Map<Partition, number>();
    for (const record of records) {
      const { topic, key, group } = record;
      const partitionsCount = topics.get(topic)?.partitionsCount;
      if (partitionsCount === undefined) continue;
      // Java's producer clears the sign bit of the hash. The library caches the hashes of recent strings.
      const hash = this.#library.murmur2(key ?? group, true) & 0x7f_ff_ff_ff;
      const number = hash % Math.max(1, partitionsCount);
      const name = `${topic} ${number}`;
      let partition = partitions.get(name);
      if (partition === undefined) partitions.set(name, (partition = { topic, number, batches: [], failures: 0 }));
      const bytes = bytesOf(record);
      const left = (capacity.get(partition) ?? 0) - bytes;
      if (left >= 0) partition.batches.at(-1)?.push(record);
      else partition.batches.push([record]);
      capacity.set(partition, left >= 0 ? left : batchBytesMax - bytes);
    }
    return [...partitions.values()];
  }

  /**
   * Sends the first batch of each partition, and confirms batches as leaders respond. Returns the failed partitions.
   */
  async #sendFirst(
    partitions: readonly Partition[],
    written: Set<TopicRecord>,
    unavailable: Map<string, Error>,
  ): Promise<ReadonlyMap<Partition, unknown>> {
    const errors = new Map<Partition, unknown>();
    const attempt = async (some: readonly Partition[], work: () => Promise<void>): Promise<void> => {
      try {
        await work();
      } catch (error) {
        for (const partition of some) errors.set(partition, error);
      }
    };
    await attempt(partitions, async () => {
      const topics = await this.#fetchTopics(partitions, unavailable);
      const byLeader = Map.groupBy(partitions, ({ topic, number }) => topics.get(topic)?.partitions[number]?.leader);
      const sending = Array.from(byLeader, ([leader = -1, some]) =>
        attempt(some, async () => {
          const connection = (await this.#producer.connectToBrokers([leader])).get(leader);
          if (connection === undefined) throw withSummary(new Error("a partition has no reachable leader"));
          const batches = some.map((partition) => this.#encode(partition));
          const { responses } = await this.#sendBatches.async(connection, batches);
          for (const partition of some) {
            const error = this.#errorOf(partition, responses);
            if (error === null) this.#confirm(partition, written);
            else errors.set(partition, error);
          }
        }),
      );
      // Wait for all leaders, so that a retry cannot overlap with a request in flight.
      await Promise.all(sending);
    });
    return errors;
  }

  #errorOf({ topic, number }: Partition, responses: KafkaLibrary.produceV9.ProduceResponse["responses"]): Error | null {
    const results = responses.find(({ name }) => name === topic)?.partitionResponses;
    const result = results?.find(({ index }) => index === number);
    if (result === undefined) return new Error("Kafka's response is missing a partition");
    if (result.errorCode === 0) return null;
    const error = new this.#library.ProtocolError(result.errorCode, result.errorMessage);
    // An earlier attempt succeeded, but its response was lost.
    return apiOf(error) === "DUPLICATE_SEQUENCE_NUMBER" ? null : error;
  }

  #encode(partition: Partition): EncodedBatch {
    const writer = new RecordBatchWriter();
    for (const { key, value, headers, timestamp } of partition.batches[0] ?? []) {
      writer.add({ key: typeof key === "string" ? Buffer.from(key) : key, value, headers, timestamp });
    }
    const origin = this.#origin as KafkaLibrary.ProducerInfo;
    const sequence = this.#sequences.get(nameOf(partition)) ?? 0;
    return { partition, bytes: writer.finish({ ...origin, sequence }, this.#library.crc32c, this.#codec) };
  }

  #confirm(partition: Partition, written: Set<TopicRecord>): void {
    const batch = partition.batches.shift() ?? [];
    for (const record of batch) written.add(record);
    const name = nameOf(partition);
    // Sequence numbers wrap around to 0.
    this.#sequences.set(name, ((this.#sequences.get(name) ?? 0) + batch.length) % 2 ** 31);
    partition.failures = 0;
  }

  /** Returns the metadata of the available topics, and adds the others to `unavailable`. */
  async #fetchTopics(
    users: readonly { readonly topic: string }[],
    unavailable: Map<string, Error>,
  ): Promise<KafkaLibrary.ClusterMetadata["topics"]> {
    const fetched = await this.#topics.fetch(new Set(users.map(({ topic }) => topic)));
    for (const [topic, error] of fetched.unavailable) unavailable.set(topic, error);
    return fetched.topics;
  }
}

/**
 * Bisects a batch whose data Kafka rejected, to isolate the bad record. Kafka stored none of the batch, so the sequence
 * numbers stay valid. Returns false for other errors.
 */
function split({ batches }: Partition, error: unknown, refused: Map<TopicRecord, string>): boolean {
  if (!dataErrors.has(apiOf(error))) return false;
  const batch = batches.shift() ?? [];
  const [first] = batch;
  const half = batch.length >> 1;
  if (half > 0) batches.unshift(batch.slice(0, half), batch.slice(half));
  else if (first !== undefined) refused.set(first, problemOf(error).text);
  return true;
}

/** The library's name for a broker's error code. */
function apiOf(error: unknown): unknown {
  return error instanceof Error && "apiId" in error ? error.apiId : null;
}

function nameOf({ topic, number }: Partition): string {
  return `${topic} ${number}`;
}

function bytesOf({ key, value, headers }: TopicRecord): number {
  // A UTF-16 code unit takes up to three bytes in UTF-8.
  let bytes = recordBytesMax + (key?.length ?? 0) * 3 + value.length;
  for (const [, text] of headers) bytes += text.length;
  return bytes;
}

/**
 * Encodes a Produce request:
 *
 *     transactional id: null | acks: all | timeout |
 *     for each topic: name, and for each partition: index, length, records
 */
function requestOf(
  { Writer }: typeof KafkaLibrary,
  batches: readonly EncodedBatch[],
  isCompact: boolean,
): KafkaLibrary.Writer {
  const topics = [...Map.groupBy(batches, ({ partition }) => partition.topic)];
  const request = Writer.create()
    .appendString(null, isCompact)
    .appendInt16(-1)
    .appendInt32(replicasMilliseconds)
    .appendArray(
      topics,
      (writer, [topic, some]) => {
        const append = (inner: KafkaLibrary.Writer, { partition, bytes }: EncodedBatch): void => {
          inner.appendInt32(partition.number).appendBytes(bytes, isCompact);
        };
        writer.appendString(topic, isCompact).appendArray(some, append, isCompact, isCompact);
      },
      isCompact,
      isCompact,
    );
  return isCompact ? request.appendTaggedFields() : request;
}
