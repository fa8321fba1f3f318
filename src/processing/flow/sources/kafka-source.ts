import { isUtf8 } from "node:buffer";
import type { Message } from "@platformatic/kafka";
import type { LogFields, Timer } from "../../../foundation/base/mod.ts";
import { encodeForwardedProperties } from "../../../foundation/codec/mod.ts";
import { topicName } from "../../../foundation/protocol/mod.ts";
import { Publication } from "../../../storage/store/mod.ts";
import { IncomingBatch, ReceivingLoop, type Source, type SourceOptions } from "./source.ts";
import {
  clientOptions,
  forceClose,
  kafkaLibrary,
  type KafkaSettings,
  setupErrorOr,
} from "../../../integrations/mod.ts";

/** Limits of a batch that is published before its offsets are committed. */
const batchMessagesMax = 1000;
const batchBytesMax = 4_000_000;

/**
 * Consumes Kafka topics at least once: offsets are committed after this broker has stored the records. A new flow
 * starts at the earliest offset.
 */
export function openKafkaSource(options: SourceOptions<KafkaSettings>): Source {
  const batch = new IncomingBatch();
  const incomplete = new IncompleteRecords(options);
  return new ReceivingLoop(
    (signal, onConnected) => receive(options, { batch, incomplete }, { signal, onConnected }),
    options,
  );
}

async function receive(
  { flow, settings, topics, clock, take, onRejected }: SourceOptions<KafkaSettings>,
  { batch, incomplete }: { readonly batch: IncomingBatch; readonly incomplete: IncompleteRecords },
  { signal, onConnected }: { readonly signal: AbortSignal; readonly onConnected: () => void },
): Promise<never> {
  const { Consumer } = await kafkaLibrary();
  signal.throwIfAborted();
  const given = settings();
  const name = `${given.client_id}-${flow}`;
  const consumer = new Consumer({ ...(await clientOptions(given, name, signal)), groupId: name, autocommit: false });
  const stop = (): void => forceClose(consumer);
  signal.addEventListener("abort", stop);
  // The consumer emits an error if it cannot rejoin its group. Without a listener, that would end the flow thread.
  let failure: unknown = null;
  consumer.on("error", (error) => {
    failure = error;
    stop();
  });
  try {
    const stream = await consumer.consume({ topics: [...topics], mode: "committed", fallbackMode: "earliest" });
    onConnected();
    /** The last record of each partition. */
    const last = new Map<string, Message>();
    for await (const message of stream) {
      const record = convertRecord(message);
      if (record.ok) {
        batch.add(record.publication, record.time ?? clock.wallTime());
        if (record.omitted.length > 0) incomplete.add(message, record.omitted);
      } else {
        onRejected?.(`${record.error} (${positionOf(message)})`);
      }
      last.set(`${message.topic} ${message.partition}`, message);
      const isFull = batch.messages >= batchMessagesMax || batch.bytes >= batchBytesMax;
      if (stream.readableLength > 0 && !isFull) continue;
      if (batch.messages > 0) await take(batch.take());
      for (const one of last.values()) await one.commit();
      last.clear();
    }
    throw new Error("the connection to Kafka is lost");
  } catch (error) {
    // Discard the partial batch. Kafka redelivers it.
    batch.take();
    throw setupErrorOr(failure ?? error);
  } finally {
    signal.removeEventListener("abort", stop);
    incomplete.flush();
    stop();
  }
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
