// The embedding API's iterators over streams and queues. They pull messages with operations, so they work the same
// whether the shards run in the application's thread or in other threads. Loaded on demand.
import { AkasaError, pause, randomToken, systemClock } from "../../../foundation/base/mod.ts";
import type { TenantChoice } from "../../../mqtt/hooks/mod.ts";
import type { CallOperation, OpenConsumerArgs, PulledMessage, StoredMessageReport } from "../../operations/mod.ts";
import type { Properties, Qos } from "../../../foundation/protocol/mod.ts";

/** Options of `readStream` and `consumeQueue`. */
export interface ConsumerOptions {
  /** A topic filter that narrows the messages. Default: all messages. */
  readonly filter?: string;
  /** The tenant that owns the stream or queue. Default: none. */
  readonly tenant?: TenantChoice;
  /** Ends the iteration, without an error. */
  readonly signal?: AbortSignal;
  /** The name in the lists of readers and workers. Default: `$application`. */
  readonly clientId?: string;
}

/** Options of `readStream`. */
export interface ReadStreamOptions extends ConsumerOptions {
  /**
   * An offset, or `earliest`, `latest`, `last-per-topic`, `offset:N`, `last:N`, `since:TIME` or `since:AGE`. It is
   * resolved when the iteration begins. Default: `latest`.
   */
  readonly from?: string | number;
}

/** Options of `consumeQueue`. */
export interface ConsumeQueueOptions extends ConsumerOptions {
  /** Maximum number of messages that are not acknowledged, rejected or timed out yet. Default: 1. */
  readonly inflightMax?: number;
}

/** A message of a stream. */
export interface StreamMessage {
  readonly offset: number;
  /** When the broker received the message, in milliseconds since 1970. */
  readonly time: number;
  readonly topic: string;
  /** Absent if the message has no tenant. */
  readonly tenant?: string;
  readonly payload: Buffer;
  readonly qos: Qos;
  readonly properties: Readonly<Properties>;
  /** Client identifier of the publisher; empty for the broker itself. */
  readonly publisherId: string;
}

/** A message of a queue. Only the first call of `ack` or `nack` has an effect. Neither method rejects. */
export interface QueueMessage extends StreamMessage {
  /** 1 for the first delivery. */
  readonly attempt: number;
  /** Deletes the message. Resolves with true when that is durable. After false, the message may be redelivered. */
  readonly ack: () => Promise<boolean>;
  /** Returns the message to the queue, or makes it a dead letter after its last attempt. */
  readonly nack: () => Promise<boolean>;
  /** Restarts the timeouts of all messages that the iterator holds. Resolves with false if it holds none. */
  readonly extend: () => Promise<boolean>;
}

/** What the iterators need from a broker. */
export interface IteratedBroker {
  readonly call: CallOperation;
  readonly state: string;
}

/** Delay between attempts to continue after a shard has crashed. */
const reopenMilliseconds = 250;

/** See `Broker.readStream`. */
export async function* readStream(
  broker: IteratedBroker,
  name: string,
  options: ReadStreamOptions,
): AsyncGenerator<StreamMessage, void, undefined> {
  const { from = "latest" } = options;
  const position = typeof from === "number" ? `offset:${from}` : from;
  const consumer = new Consumer(broker, { kind: "stream", name, from: position, inflightMax: 1 }, options);
  for await (const message of consumer.messages()) yield shown(message);
}

/** See `Broker.consumeQueue`. */
export async function* consumeQueue(
  broker: IteratedBroker,
  name: string,
  options: ConsumeQueueOptions,
): AsyncGenerator<QueueMessage, void, undefined> {
  const { inflightMax = 1 } = options;
  const consumer = new Consumer(broker, { kind: "queue", name, from: "latest", inflightMax }, options);
  for await (const message of consumer.messages()) {
    const settle = consumer.hold(message);
    yield {
      ...shown(message),
      attempt: message.attempt,
      ack: () => settle("ack"),
      nack: () => settle("nack"),
      extend: () => consumer.extend(),
    };
  }
}

function shown({
  offset,
  time,
  topic,
  tenant,
  payload,
  qos,
  properties,
  publisherId,
}: StoredMessageReport): StreamMessage {
  // A Buffer arrives from another thread as a plain Uint8Array.
  const bytes = payload === null ? Buffer.alloc(0) : Buffer.from(payload.buffer, payload.byteOffset, payload.length);
  const owner = tenant === undefined ? {} : { tenant };
  return { offset, time, topic, ...owner, payload: bytes, qos, properties, publisherId };
}

/** The application's end of a reader or worker that runs on a shard. */
class Consumer {
  readonly #broker: IteratedBroker;
  readonly #signal: AbortSignal | undefined;
  /** The claims of the messages that the application has got and not settled, by offset. */
  readonly #held = new Map<number, number>();
  #args: OpenConsumerArgs;
  #isOpen = false;
  #closed: Promise<unknown> = Promise.resolve();

  constructor(
    broker: IteratedBroker,
    target: Pick<OpenConsumerArgs, "kind" | "name" | "from" | "inflightMax">,
    { filter, tenant, signal, clientId = "$application" }: ConsumerOptions,
  ) {
    this.#broker = broker;
    this.#signal = signal;
    this.#args = { ...target, tenant, clientId, filter: filter ?? null, consumer: randomToken(), id: null };
  }

  async *messages(): AsyncGenerator<PulledMessage, void, undefined> {
    let isWaiting = false;
    // A message that is being processed stays with the application until it is settled or the loop ends.
    const onAbort = (): void => (isWaiting || this.#held.size === 0 ? this.#close() : undefined);
    this.#signal?.addEventListener("abort", onAbort, { once: true });
    try {
      while (await this.#open()) {
        while (!this.#hasEnded()) {
          isWaiting = true;
          const batch = await this.#broker.call("pullConsumer", { consumer: this.#args.consumer });
          isWaiting = false;
          if (batch === null) break;
          for (const message of batch) {
            if (this.#hasEnded()) return;
            yield message;
          }
          this.#args = { ...this.#args, from: `offset:${(batch.at(-1)?.offset ?? 0) + 1}` };
        }
        this.#close();
      }
    } finally {
      this.#signal?.removeEventListener("abort", onAbort);
      this.#close();
      await this.#closed;
    }
  }

  /** Returns the function that acknowledges or rejects a message. */
  hold({ offset, claim }: PulledMessage): (outcome: "ack" | "nack") => Promise<boolean> {
    const { consumer, id } = this.#args;
    let settled: Promise<boolean> | null = null;
    this.#held.set(offset, claim);
    return (outcome) => {
      if (settled !== null) return settled;
      if (this.#held.get(offset) === claim) this.#held.delete(offset);
      settled = this.#broker.call("settleDelivery", {
        consumer,
        id: id ?? 0,
        offset,
        claim,
        isDone: outcome === "ack",
      });
      if (this.#held.size === 0 && this.#hasEnded()) this.#close();
      return settled;
    };
  }

  extend(): Promise<boolean> {
    return this.#broker.call("extendDeliveries", { consumer: this.#args.consumer });
  }

  #hasEnded(): boolean {
    return this.#broker.state !== "running" || this.#signal?.aborted === true;
  }

  /** Returns false if the iteration has ended. Only the first attempt fails because the store is unavailable. */
  async #open(): Promise<boolean> {
    while (!this.#hasEnded()) {
      this.#args = { ...this.#args, consumer: randomToken() };
      const result = await this.#broker.call("openConsumer", this.#args);
      if (result.ok) {
        this.#isOpen = true;
        this.#args = { ...this.#args, id: result.id, from: `offset:${result.offset}` };
        return true;
      }
      if (this.#hasEnded()) break;
      const isFirst = this.#args.id === null;
      if (result.cause === "not_found") throw new AkasaError("usage", result.error);
      if (isFirst && result.cause === "invalid") throw new TypeError(result.error);
      if (isFirst) throw new AkasaError("broker_unreachable", result.error);
      await pause(systemClock, reopenMilliseconds);
    }
    return false;
  }

  #close(): void {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    const abandoned = [...this.#held.keys()];
    this.#held.clear();
    this.#closed = this.#broker.call("closeConsumer", { consumer: this.#args.consumer, abandoned });
  }
}
