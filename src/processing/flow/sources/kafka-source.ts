import { isUtf8 } from "node:buffer";
import type { Consumer, Message } from "@platformatic/kafka";
import { type LogFields, pause, repeat, type Timer, unpredictableRandom } from "../../../foundation/base/mod.ts";
import { encodeForwardedProperties } from "../../../foundation/codec/mod.ts";
import { topicName } from "../../../foundation/protocol/mod.ts";
import { firstFlowNumber, Publication } from "../../../storage/store/mod.ts";
import { BatchWriter } from "../batch.ts";
import { wrap } from "../retry-envelope.ts";
import { KafkaGaps } from "./kafka-gaps.ts";
import { type Receiver, ReceivingLoop, type Source, type SourceOptions } from "./source.ts";
import {
  clientOptions,
  forceClose,
  kafkaLibrary,
  type KafkaSettings,
  setupErrorOr,
} from "../../../integrations/mod.ts";

/** Limits of a batch that is stored before its offsets are committed. */
const batchMessagesMax = 1000;
const batchBytesMax = 4_000_000;

/** Interval of the attempts while the queue is full or the store is failing. */
const retryMilliseconds = 200;

/** Kafka does not tell a consumer that a topic has more partitions. */
const partitionCheckMilliseconds = 10_000;

/**
 * Consumes Kafka topics at least once: offsets are committed after this broker has stored the records. A new flow
 * starts at the earliest offset.
 */
export function openKafkaSource(options: SourceOptions<KafkaSettings>): Source {
  return new ReceivingLoop(new KafkaReceiver(options), options);
}

class KafkaReceiver implements Receiver {
  readonly #options: SourceOptions<KafkaSettings>;
  readonly #incomplete: IncompleteRecords;
  readonly #batch = new BatchWriter();
  #lastId = firstFlowNumber(unpredictableRandom());
  /** Settles when the latest batch is stored and committed. */
  #committing: Promise<unknown> = Promise.resolve();
  #isFinishing = false;

  constructor(options: SourceOptions<KafkaSettings>) {
    this.#options = options;
    this.#incomplete = new IncompleteRecords(options);
  }

  async receive(signal: AbortSignal, onConnected: () => void): Promise<void> {
    const { flow, settings, clock } = this.#options;
    const { Consumer } = await kafkaLibrary();
    signal.throwIfAborted();
    const [given, topics] = [settings(), [...this.#options.topics]];
    const name = `${given.client_id}-${flow}`;
    const consumer = new Consumer({ ...(await clientOptions(given, name, signal)), groupId: name, autocommit: false });
    const stop = (): void => forceClose(consumer);
    signal.addEventListener("abort", stop);
    const state: { failure: unknown; hasGrown: boolean; timer?: Timer } = { failure: null, hasGrown: false };
    // The consumer emits an error if it cannot rejoin its group. Without a listener, that would end the flow thread.
    consumer.on("error", (error) => {
      state.failure = error;
      stop();
    });
    try {
      signal.throwIfAborted();
      const partitions = await partitionsOf(consumer, topics);
      const gaps = await KafkaGaps.open(consumer, partitions);
      const stream = await consumer.consume({ topics, mode: "committed", fallbackMode: "earliest" });
      // A failure of the stream during the commit is reported when the stream is read.
      stream.on("error", () => {});
      this.#countDeleted(await gaps.commitStarts());
      const check = async (): Promise<void> => {
        // The stream reports a lost connection.
        const latest = await partitionsOf(consumer, topics).catch(() => partitions);
        if (state.hasGrown || JSON.stringify(latest) === JSON.stringify(partitions)) return;
        state.hasGrown = true;
        await this.#committing;
        stream.destroy();
      };
      state.timer = repeat(
        clock,
        () => partitionCheckMilliseconds,
        () => void check(),
      );
      onConnected();
      await this.#consume(stream, gaps, () => state.hasGrown);
      throw new Error("the connection to Kafka is lost");
    } catch (error) {
      if (!state.hasGrown) throw setupErrorOr(state.failure ?? error);
      // The next consumer would otherwise wait until this member has timed out.
      await consumer.close(true);
    } finally {
      state.timer?.cancel();
      signal.removeEventListener("abort", stop);
      this.#incomplete.flush();
      stop();
    }
  }

  async finish(): Promise<void> {
    this.#isFinishing = true;
    await this.#committing;
  }

  /** Kafka redelivers a batch that is not complete when the stream ends. */
  async #consume(
    stream: AsyncIterable<Message> & { readonly readableLength: number },
    gaps: KafkaGaps,
    isEnding: () => boolean,
  ): Promise<void> {
    /** The last record of each partition. */
    let last = new Map<string, Message>();
    let [messages, bytes]: [Publication[], number] = [[], 0];
    for await (const message of stream) {
      if (this.#isFinishing || isEnding()) return;
      gaps.note(message);
      const publication = this.#publicationOf(message);
      if (publication !== null) messages.push(publication);
      bytes += publication?.keptBytes ?? 0;
      last.set(`${message.topic} ${message.partition}`, message);
      if (stream.readableLength > 0 && messages.length < batchMessagesMax && bytes < batchBytesMax) continue;
      const committing = this.#commit(messages, last.values(), gaps);
      this.#committing = Promise.allSettled([committing]);
      await committing;
      [messages, bytes, last] = [[], 0, new Map<string, Message>()];
    }
  }

  #publicationOf(message: Message): Publication | null {
    const record = convertRecord(message);
    if (!record.ok) {
      this.#options.onLost?.(1, `${record.error} (${positionOf(message)})`);
      return null;
    }
    if (record.omitted.length > 0) this.#incomplete.add(message, record.omitted);
    if (record.time === null) return record.publication;
    // The queue records the arrival, so the record's time travels in an envelope.
    const time = new Date(record.time).toISOString();
    return wrap(record.publication, { id: ++this.#lastId, modules: 0, time, isFirstAttempt: true });
  }

  async #commit(messages: readonly Publication[], last: Iterable<Message>, gaps: KafkaGaps): Promise<void> {
    const { clock, store } = this.#options;
    for (let left = messages; left.length > 0;) {
      for (const message of left) this.#batch.add(message, 0, clock.wallTime());
      left = left.slice(await store(this.#batch.take()));
      if (left.length > 0 && this.#isFinishing) return;
      if (left.length > 0) await pause(clock, retryMilliseconds);
    }
    for (const one of last) await one.commit();
    this.#countDeleted(await gaps.takeDeleted());
  }

  #countDeleted(records: number): void {
    if (records > 0) this.#options.onLost?.(records, "Kafka's retention deleted records before the flow read them");
  }
}

async function partitionsOf(consumer: Consumer, topics: string[]): Promise<{ topic: string; partitions: number[] }[]> {
  const metadata = await consumer.metadata({ topics, forceUpdate: true });
  return topics.map((topic) => ({ topic, partitions: [...(metadata.topics.get(topic)?.partitions.keys() ?? [])] }));
}

function positionOf({ topic, partition, offset }: Message): string {
  return `topic ${topic}, partition ${partition}, offset ${offset}`;
}

const logIntervalMilliseconds = 60_000;

/** Counts the records that are published without one of their parts. Logs the first, and then the total each minute. */
class IncompleteRecords {
  readonly #options: Pick<SourceOptions<unknown>, "clock" | "logger">;
  #total = 0;
  /** The fields of the latest record that has not been logged. */
  #unlogged: LogFields | null = null;
  #timer: Timer | null = null;

  constructor(options: Pick<SourceOptions<unknown>, "clock" | "logger">) {
    this.#options = options;
  }

  add(message: Message, omitted: readonly string[]): void {
    this.#unlogged = { omitted: omitted.join(", "), record: positionOf(message), total: ++this.#total };
    if (this.#timer === null) this.#log();
  }

  /** Logs the total now if it has changed, and stops the timer. */
  flush(): void {
    this.#log();
    this.#timer?.cancel();
    this.#timer = null;
  }

  #log(): void {
    this.#timer?.cancel();
    this.#timer = null;
    if (this.#unlogged === null) return;
    const { clock, logger } = this.#options;
    logger?.warn("flow source omitted parts of Kafka records that MQTT cannot carry", this.#unlogged);
    this.#unlogged = null;
    this.#timer = clock.after(logIntervalMilliseconds, () => this.#log());
  }
}

type Bytes = Buffer | null | undefined;

/** A consumed record. The library's types omit that the key, the value and header values may be absent. */
export interface ConsumedRecord {
  readonly topic: string;
  readonly key: Bytes;
  readonly value: Bytes;
  readonly headers: Iterable<readonly [name: Bytes, value: Bytes]>;
  readonly timestamp: bigint;
}

/** A record as an MQTT message, or why MQTT cannot carry it. */
export type ConvertedRecord =
  | {
      readonly ok: true;
      readonly publication: Publication;
      /** Milliseconds since 1970; null if the record has no usable timestamp. */
      readonly time: number | null;
      /** The kinds of parts that the message lacks. They do not quote the record. */
      readonly omitted: readonly string[];
    }
  | { readonly ok: false; readonly error: string };

/** The largest Remaining Length of a packet, less room for the longest topic and for properties that Akasa adds. */
const contentBytesMax = 268_435_455 - 2 * 65_536;

/** The end of the year 9999, the last time that expressions can represent. */
const timestampMax = 253_402_300_799_999n;

/** Headers and the key become User Properties if they are valid MQTT strings. */
export function convertRecord({ topic, key, value, headers, timestamp }: ConsumedRecord): ConvertedRecord {
  const userProperties: (readonly [string, string])[] = [];
  const omitted: string[] = [];
  const omit = (part: string): void => void (omitted.includes(part) || omitted.push(part));
  for (const [name, text] of headers) {
    if (name && text && isMqttText(name) && isMqttText(text)) userProperties.push([name.toString(), text.toString()]);
    else omit(text ? "header that is not an MQTT string" : "header with a null value");
  }
  if (key && isMqttText(key)) userProperties.push(["kafka-key", key.toString()]);
  else if (key) omit("key that is not an MQTT string");
  if (!value) userProperties.push(["kafka-tombstone", "true"]);
  if (timestamp > timestampMax) omit("timestamp after the year 9999");
  const payload = value ?? Buffer.alloc(0);
  const properties = encodeForwardedProperties({ userProperties });
  if (payload.length + properties.length > contentBytesMax) {
    return { ok: false, error: "the Kafka record is too large for an MQTT packet" };
  }
  const publication = new Publication({
    topic: { name: topicName(topic), bytes: Buffer.from(topic) },
    payload,
    properties,
    qos: 1,
    retain: false,
    messageExpiryInterval: -1,
    receivedAt: 0,
    publisherId: "",
  });
  // A record without a timestamp has -1.
  return {
    ok: true,
    publication,
    time: timestamp > 0n && timestamp <= timestampMax ? Number(timestamp) : null,
    omitted,
  };
}

/** [MQTT-1.5.4-1] [MQTT-1.5.4-2] */
function isMqttText(bytes: Buffer): boolean {
  return bytes.length <= 0xffff && isUtf8(bytes) && !bytes.includes(0);
}
