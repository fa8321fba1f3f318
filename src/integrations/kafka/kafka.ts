import type * as KafkaLibrary from "@platformatic/kafka";
import {
  AmbiguousRejection,
  type Clock,
  expressionKey,
  type ExpressionText,
  type FlowRow,
  optionalLibrary,
  PartlyWritten,
  payloadOf,
  plainValue,
  problemOf,
  readTls,
  SetupError,
  type SinkDriver,
  type SinkOf,
  type SinkRefusal,
  systemClock,
  tlsKey,
  type TlsSettings,
  withSummary,
} from "../../sink.ts";
import { oauthKeys, oauthOptions, oauthProblem, type OauthSettings, tokenSourceOf } from "./kafka-oauth.ts";
import { RecordSender, type TopicRecord } from "./kafka-sender.ts";
import { rememberedTopicsMax } from "./kafka-topics.ts";

/** The `kafka` section of a connection. */
export interface KafkaSettings extends OauthSettings {
  readonly brokers: readonly string[];
  readonly user: string | null;
  readonly password: string;
  readonly mechanism: "PLAIN" | "SCRAM-SHA-256" | "SCRAM-SHA-512" | "OAUTHBEARER";
  readonly compression: "none" | "gzip" | "snappy" | "lz4" | "zstd";
  readonly client_id: string;
  readonly tls: TlsSettings | null;
}

interface KafkaTarget {
  readonly topic: ExpressionText;
  readonly key: string;
  readonly value: string | null;
}

/** The sink for Apache Kafka 3.5 and newer, and for compatible servers. */
export const kafka: SinkOf<KafkaSettings, KafkaTarget> = {
  connectionKeys: {
    brokers: {
      type: "array",
      items: { type: "string", description: "host:port" },
      expects: "a list of host:port",
      description: "Bootstrap brokers.",
    },
    user: { type: ["string", "null"], default: null, description: "User, for SASL." },
    password: { type: "string", default: "", secret: true, description: "Password, for SASL." },
    mechanism: {
      enum: ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER"],
      default: "SCRAM-SHA-256",
      description: "SASL mechanism.",
    },
    ...oauthKeys,
    compression: {
      enum: ["none", "gzip", "snappy", "lz4", "zstd"],
      default: "none",
      description: "Compression of written records. A source reads all formats.",
    },
    client_id: {
      type: "string",
      default: "akasa",
      description: "Prefix of client ids and consumer groups. Must be unique for each Akasa broker that consumes.",
    },
    tls: tlsKey,
  },
  connectionProblem: oauthProblem,
  targetKeys: {
    topic: { ...expressionKey, description: "Kafka topic; quote a literal name: '\"readings\"'." },
    key: { ...expressionKey, default: "clientId", description: "Record key; selects the partition." },
    value: {
      type: ["string", "number", "boolean", "null"],
      expects: "an expression, or null",
      default: null,
      description: "Value. null: the output of the last step.",
    },
  },
  expressions: ({ topic, key, value }) => (value === null ? { topic, key } : { topic, key, value }),
  async open({ flow, connection, target, signal }) {
    const library = await kafkaLibrary();
    const producer = new library.Producer(await clientOptions(connection, `${connection.client_id}-${flow}`, signal));
    await connect(producer, signal);
    const codec = connection.compression === "none" ? null : library.compressionsAlgorithms[connection.compression];
    return new KafkaDriver(await RecordSender.open(producer, library, codec), target, systemClock);
  },
  async test({ connection, signal }) {
    const { Producer: KafkaProducer } = await kafkaLibrary();
    const producer = new KafkaProducer(await clientOptions(connection, `${connection.client_id}-test`, signal));
    await connect(producer, signal);
    forceClose(producer);
  },
};

/**
 * Fetches cluster metadata to verify the connection. If the first write did this, the library would retry forever
 * without reporting the cause.
 */
async function connect(producer: KafkaLibrary.Producer, signal: AbortSignal): Promise<void> {
  signal.addEventListener("abort", () => forceClose(producer), { once: true });
  try {
    await producer.metadata({ topics: [], retries: 0 });
  } catch (error) {
    forceClose(producer);
    throw setupErrorOr(error);
  }
}

/** Closes a client's connections and aborts its pending requests. */
export function forceClose(client: { close(force: boolean): Promise<void> }): void {
  client.close(true).catch(() => {
    // Errors during close do not matter.
  });
}

/** Loads the library. @throws SetupError with installation instructions if it is missing */
export function kafkaLibrary(): Promise<typeof KafkaLibrary> {
  return optionalLibrary("@platformatic/kafka", () => import("@platformatic/kafka"));
}

/** Connection options for producers and consumers. @param signal aborts requests for OAuth tokens */
export async function clientOptions(
  settings: KafkaSettings,
  clientId: string,
  signal: AbortSignal,
): Promise<KafkaLibrary.BaseOptions> {
  const { brokers, user, password, mechanism, tls, oauth_extensions: extensions } = settings;
  const login = user === null ? null : { mechanism, username: user, password };
  const sasl =
    mechanism === "OAUTHBEARER"
      ? await oauthOptions(await kafkaLibrary(), tokenSourceOf(settings, systemClock), { extensions, signal })
      : login;
  signal.throwIfAborted();
  return {
    clientId,
    bootstrapBrokers: [...brokers],
    // The caller retries and reports errors. By default, the library would retry silently for 30 seconds.
    retries: 1,
    retryDelay: 100,
    ...(tls === null ? {} : { tls: readTls(tls) }),
    ...(sasl === null ? {} : { sasl }),
  };
}

const [idHeader, topicHeader] = [Buffer.from("akasa-id"), Buffer.from("mqtt-topic")] as const;
const tenantHeader = Buffer.from("akasa-tenant");

/** How long a topic may be unavailable before it is reported. Kafka may still be creating the topic or its ACLs. */
const topicGraceMilliseconds = 5000;
const topicPollMilliseconds = 100;

/** Writes rows as records. Rows for an unavailable topic wait for a grace period, once per topic. */
export class KafkaDriver implements SinkDriver {
  readonly #sender: Pick<RecordSender, "send" | "close">;
  readonly #target: KafkaTarget;
  readonly #clock: Clock;
  /** If the topic does not depend on the message, its absence is a configuration error. */
  readonly #isTopicConstant: boolean;
  /** When each unavailable topic first failed. */
  readonly #unavailableSince = new Map<string, number>();

  constructor(sender: Pick<RecordSender, "send" | "close">, target: KafkaTarget, clock: Clock) {
    this.#sender = sender;
    this.#target = target;
    this.#clock = clock;
    this.#isTopicConstant = isConstant(target.topic);
  }

  async write(rows: readonly FlowRow[], signal: AbortSignal): Promise<readonly SinkRefusal[]> {
    const refusals: SinkRefusal[] = [];
    const left = new Map<TopicRecord, FlowRow>();
    for (const row of rows) {
      const record = this.#recordOf(row);
      if ("reason" in record) refusals.push({ row, ...record });
      else left.set(record, row);
    }
    if (this.#unavailableSince.size > rememberedTopicsMax) this.#unavailableSince.clear();
    const done = (): Set<FlowRow> => {
      const finished = new Set(rows);
      for (const row of left.values()) finished.delete(row);
      return finished;
    };
    let waiting: readonly SinkRefusal[] = [];
    while (left.size > 0) {
      const { written, refused, unavailable, failure } = await this.#sender.send([...left.keys()], signal);
      for (const [record, reason] of refused) {
        const summary = "Kafka rejected the record as too large or invalid";
        refusals.push({ row: left.get(record) as FlowRow, reason, summary });
        left.delete(record);
      }
      if (this.#unavailableSince.size > 0) for (const { topic } of written) this.#unavailableSince.delete(topic);
      if (failure === null && written.size === left.size) break;
      for (const record of written) left.delete(record);
      if (failure !== null) {
        // The write timed out during the grace period, so the writer has to count the rest of the period.
        const isWaiting = signal.aborted && waiting.length === left.size && waiting.length > 0;
        if (isWaiting) throw new PartlyWritten(this.#stillWaiting(waiting), done(), refusals);
        const error = setupErrorOr(failure);
        throw error instanceof Error && left.size < rows.length ? new PartlyWritten(error, done(), refusals) : error;
      }
      waiting = this.#refuseOverdue(left, unavailable, refusals);
      if (left.size > 0) await this.#pause(signal);
    }
    return refusals;
  }

  /**
   * Moves the rows whose topic has been unavailable for the grace period from `left` to `refusals`. Returns the others.
   * @throws SetupError instead, if the topic is constant
   */
  #refuseOverdue(
    left: Map<TopicRecord, FlowRow>,
    unavailable: ReadonlyMap<string, Error>,
    refusals: SinkRefusal[],
  ): SinkRefusal[] {
    const now = this.#clock.now();
    const waiting: SinkRefusal[] = [];
    for (const [record, row] of left) {
      const error = unavailable.get(record.topic) as Error;
      const refusal = { row, reason: error.message, summary: problemOf(error).summary };
      const since = this.#unavailableSince.get(record.topic) ?? now;
      this.#unavailableSince.set(record.topic, since);
      if (now - since < topicGraceMilliseconds) {
        waiting.push(refusal);
        continue;
      }
      if (this.#isTopicConstant) throw withSummary(new SetupError(error.message));
      refusals.push(refusal);
      left.delete(record);
    }
    return waiting;
  }

  #stillWaiting(waiting: readonly SinkRefusal[]): Error {
    const { reason = "", summary } = waiting[0] ?? {};
    if (this.#isTopicConstant) return withSummary(new Error(reason));
    return withSummary(new AmbiguousRejection(waiting, topicGraceMilliseconds), summary);
  }

  /** Ends early if `signal` aborts. */
  async #pause(signal: AbortSignal): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const wake = (): void => resolve();
    const timer = this.#clock.after(topicPollMilliseconds, wake);
    signal.addEventListener("abort", wake);
    await promise;
    timer.cancel();
    signal.removeEventListener("abort", wake);
  }

  close(): void {
    this.#sender.close();
  }

  /** Returns the record, or why the row cannot be written. */
  #recordOf(row: FlowRow): TopicRecord | Omit<SinkRefusal, "row"> {
    const { id, values } = row;
    const topic = textOf(values["topic"]);
    if (topic === null || !topicPattern.test(topic)) {
      return { reason: `not a Kafka topic: ${String(topic).slice(0, 200)}`, summary: "not a Kafka topic" };
    }
    const key = values["key"] instanceof Uint8Array ? Buffer.from(values["key"]) : textOf(values["key"]);
    const value = this.#target.value === null ? row.payload : payloadOf(values["value"]);
    if (isMalformed(key) || isMalformed(value)) {
      const reason = "a string contains an unpaired surrogate, which UTF-8 cannot encode";
      return { reason, summary: reason };
    }
    const { topic: mqttTopic, tenant } = row;
    return {
      topic,
      key,
      group: groupOf(mqttTopic, tenant),
      value: typeof value === "string" ? Buffer.from(value) : value,
      headers: [
        [idHeader, Buffer.from(String(id))],
        [topicHeader, Buffer.from(mqttTopic)],
        ...(tenant === null ? [] : [[tenantHeader, Buffer.from(tenant)] as const]),
      ],
      timestamp: Math.floor(row.receivedAt),
    };
  }
}

/** The text is hashed to select a partition, so another spelling would reorder records during an upgrade. */
function groupOf(topic: string, tenant: string | null): string {
  return tenant === null ? topic : `$akasa-${topic.startsWith("$") ? "dollar" : "tenant"}/${tenant}/${topic}`;
}

/** True if an expression has no names outside of its string literals, other than the names of functions. */
function isConstant(expression: ExpressionText): boolean {
  const code = String(expression).replaceAll(/"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'/gs, "");
  return !/\b[A-Za-z_]\w*\b(?!\s*\()/.test(code);
}

/** Returns a string as it is, a time in RFC 3339 form, null for null, and JSON for other values. */
function textOf(value: unknown): string | null {
  const plain = plainValue(value) ?? null;
  return plain === null || typeof plain === "string" ? plain : String(payloadOf(value));
}

function isMalformed(value: unknown): boolean {
  return typeof value === "string" && !value.isWellFormed();
}

/** Kafka's rule for names of topics; it also refuses . and .. */
const topicPattern = /^(?!\.{1,2}$)[\w.-]{1,249}$/;

/** Authentication, authorization and topic errors that an operator must fix. */
const setupErrors: ReadonlySet<unknown> = new Set([
  "PLT_KFK_AUTHENTICATION",
  "SASL_AUTHENTICATION_FAILED",
  "UNSUPPORTED_SASL_MECHANISM",
  "ILLEGAL_SASL_STATE",
  "TOPIC_AUTHORIZATION_FAILED",
  "CLUSTER_AUTHORIZATION_FAILED",
  "INVALID_TOPIC_EXCEPTION",
  "UNSUPPORTED_COMPRESSION_TYPE",
]);

/** Wraps the error in a SetupError if an operator must fix it. */
export function setupErrorOr(error: unknown): unknown {
  const message = messageIn(error, setupErrors);
  if (message !== null) return new SetupError(message, { cause: error });
  const reason = lastReason(error);
  return reason === error ? error : new Error(reason.message, { cause: error });
}

/** Unwraps the library's retry errors to the cause of the last attempt. */
function lastReason(error: unknown): Error {
  if (error instanceof AggregateError && error.errors.length > 0) return lastReason(error.errors.at(-1));
  return error instanceof Error ? error : new Error(String(error));
}

/** The message of the first nested error with one of these codes. The library nests one error per broker. */
function messageIn(error: unknown, names: ReadonlySet<unknown>): string | null {
  if (!(error instanceof Error)) return null;
  const { apiId, code } = error as { apiId?: unknown; code?: unknown };
  // The library reports a connection that is lost during the SASL handshake as an authentication error.
  if ((error.cause as { code?: unknown } | undefined)?.code === "PLT_KFK_NETWORK") return messageIn(error.cause, names);
  if (names.has(apiId) || names.has(code)) return error.message;
  const inner: readonly unknown[] = error instanceof AggregateError ? error.errors : [];
  for (const one of [...inner, error.cause]) {
    const found = messageIn(one, names);
    if (found !== null) return found;
  }
  return null;
}
