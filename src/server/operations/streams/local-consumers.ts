// The stream readers and queue workers of the embedding application, which may run in another thread and pulls their
// messages with operations.
import { qualified, type TopicFilter, topicMatches } from "../../../foundation/protocol/mod.ts";
import type { QueueDelivery, QueueWorker, ReaderOptions, StreamReader } from "../../../mqtt/streams/mod.ts";
import { checkedTenant } from "../tenants.ts";
import {
  checkedFilter,
  type DestinationLookup,
  type Found,
  invalid,
  notFound,
  OperationFailure,
} from "./destination-lookup.ts";
import { type DestinationMessages, isExpired, sizeOf, storedReport } from "./destination-messages.ts";
import type { CloseConsumerArgs, ConsumerArgs, OpenConsumerArgs, PulledMessage, SettleArgs } from "./stream-reports.ts";

/** Limits of the messages that a reader keeps for the next pull. */
const bufferedMessagesMax = 500;
const bufferedBytesMax = 1024 * 1024;

const inflightLimit = 65_535;

abstract class LocalConsumer {
  readonly found: Found;
  #isClosed = false;
  #notify: (() => void) | null = null;

  constructor(found: Found) {
    this.found = found;
  }

  /** Waits for messages. Returns null once the consumer is closed. */
  async pull(): Promise<readonly PulledMessage[] | null> {
    while (!this.#isClosed) {
      const messages = this.take();
      if (messages.length > 0) return messages;
      await new Promise<void>((resolve) => void (this.#notify = resolve));
    }
    return null;
  }

  close(abandoned: readonly number[]): void {
    this.#isClosed = true;
    this.leave(abandoned);
    this.notify();
  }

  protected notify(): void {
    this.#notify?.();
    this.#notify = null;
  }

  protected abstract take(): readonly PulledMessage[];
  protected abstract leave(abandoned: readonly number[]): void;
}

class LocalReader extends LocalConsumer {
  readonly #reader: StreamReader;
  #buffered: PulledMessage[] = [];
  #bufferedBytes = 0;
  /** The messages of the last pull, which the next pull acknowledges. */
  #pulled: readonly PulledMessage[] = [];

  constructor(
    found: Found,
    args: OpenConsumerArgs,
    filter: TopicFilter | null,
    start: Pick<ReaderOptions, "from" | "latestBefore">,
  ) {
    super(found);
    const { access, readers } = found.streams;
    this.#reader = readers.open({
      stream: found.known,
      clientId: qualified(checkedTenant(args.tenant), args.clientId),
      filter,
      subscription: `$stream/${args.name}${args.filter === null ? "" : `/${args.filter}`}`,
      session: () => null,
      ...start,
      output: {
        isReady: () => this.#buffered.length < bufferedMessagesMax && this.#bufferedBytes < bufferedBytesMax,
        offer: (message) => {
          if (isExpired(access, message.publication)) return "skipped";
          const report = storedReport(access, message);
          this.#buffered.push({ ...report, time: message.timestamp, attempt: 0, claim: 0 });
          this.#bufferedBytes += sizeOf(message.publication, report);
          this.notify();
          return "sent";
        },
      },
    });
  }

  protected take(): readonly PulledMessage[] {
    for (const { offset } of this.#pulled) this.#reader.acknowledge(offset);
    this.#pulled = this.#buffered;
    this.#buffered = [];
    this.#bufferedBytes = 0;
    this.#reader.wake();
    return this.#pulled;
  }

  protected leave(): void {
    this.#reader.close();
  }
}

class LocalWorker extends LocalConsumer {
  readonly worker: QueueWorker;
  /** By offset, so that a redelivery replaces a delivery that timed out before it was pulled. */
  readonly #buffered = new Map<number, QueueDelivery>();
  /** Messages are claimed only while the application waits. Otherwise they would use up their attempts unseen. */
  #isAwaited = false;

  constructor(found: Found, args: OpenConsumerArgs, filter: TopicFilter | null) {
    super(found);
    this.worker = found.streams.pumpOf(found.known).open(qualified(checkedTenant(args.tenant), args.clientId), {
      filter,
      room: () => (this.#isAwaited ? Math.max(0, args.inflightMax - this.worker.held.size) : 0),
      admits: ({ topic }) => filter === null || topicMatches(filter, topic.name),
      send: (delivery) => {
        this.#buffered.set(delivery.offset, delivery);
        this.notify();
        return "sent";
      },
    });
  }

  /** Takes one message at a time, so that the application never starts on a message that has timed out. */
  protected take(): readonly PulledMessage[] {
    for (const [offset, delivery] of this.#buffered) {
      const { attempt, claim } = delivery;
      this.#buffered.delete(offset);
      if (this.worker.held.get(offset)?.claim !== claim) continue;
      this.#isAwaited = false;
      return [{ ...storedReport(this.found.streams.access, delivery), attempt, claim }];
    }
    this.#isAwaited = true;
    this.worker.wake();
    return [];
  }

  protected leave(abandoned: readonly number[]): void {
    for (const offset of abandoned) {
      const held = this.worker.held.get(offset);
      if (held !== undefined) this.worker.settle({ offset, claim: held.claim }, "disconnected");
    }
    this.worker.close(null);
  }
}

/** The readers and workers of the embedding application on this shard. */
export class LocalConsumers {
  readonly #lookup: DestinationLookup;
  readonly #messages: DestinationMessages;
  readonly #all = new Map<string, LocalConsumer>();
  #observesDeletions = false;
  #isStopped = false;

  constructor(lookup: DestinationLookup, messages: DestinationMessages) {
    this.#lookup = lookup;
    this.#messages = messages;
  }

  /** Returns the identifier of the stream or queue, and a reader's first offset. */
  async open(args: OpenConsumerArgs): Promise<{ readonly id: number; readonly offset: number }> {
    const { kind, inflightMax } = args;
    const filter = checkedFilter(args, args.filter);
    if (!Number.isInteger(inflightMax) || inflightMax < 1 || inflightMax > inflightLimit) {
      throw invalid("inflightMax", `an integer from 1 to ${inflightLimit}`);
    }
    const found = await this.#lookup.find(kind, args);
    const { streams, id } = found;
    if (id !== (args.id ?? id)) throw notFound(kind, args.name);
    const range = kind === "stream" ? await this.#messages.seek(found, args.from, filter) : null;
    const offset = range?.from ?? 0;
    const start = { from: offset, latestBefore: range?.isLastPerTopic === true ? range.end : undefined };
    if (this.#isStopped || streams.access.isStopped)
      throw new OperationFailure("unavailable", "the broker is stopping");
    if (!streams.destinations.all.has(id)) throw notFound(kind, args.name);
    if (!this.#observesDeletions) streams.observe(() => this.#closeAll((each) => !streams.destinations.all.has(each)));
    this.#observesDeletions = true;
    const consumer =
      kind === "stream" ? new LocalReader(found, args, filter, start) : new LocalWorker(found, args, filter);
    this.#all.set(args.consumer, consumer);
    return { id, offset };
  }

  /** Waits for messages. Returns null if the consumer is closed. */
  async pull({ consumer }: ConsumerArgs): Promise<readonly PulledMessage[] | null> {
    return (await this.#all.get(consumer)?.pull()) ?? null;
  }

  /** Returns true when the outcome is durable. */
  async settle(args: SettleArgs): Promise<boolean> {
    const consumer = this.#all.get(args.consumer);
    if (consumer instanceof LocalWorker) {
      consumer.worker.settle(args, args.isDone ? null : "rejected");
      consumer.worker.wake();
    } else if (args.isDone) {
      // The message was returned when its worker left, but the work is done.
      const streams = await this.#lookup.loaded().catch(() => null);
      const known = streams?.destinations.all.get(args.id);
      if (streams === null || known === undefined || this.#isStopped) return false;
      streams.pumpOf(known).claims.acknowledgeLate(args.offset);
    }
    return this.#committed();
  }

  /** Returns false if the worker holds no message. */
  extend(args: ConsumerArgs): boolean {
    const consumer = this.#all.get(args.consumer);
    if (!(consumer instanceof LocalWorker)) return false;
    consumer.found.streams.access.loop.wake();
    consumer.worker.extend();
    return consumer.worker.held.size > 0;
  }

  /** Returns true when the returned messages are durable. */
  async close({ consumer: key, abandoned }: CloseConsumerArgs): Promise<boolean> {
    const consumer = this.#all.get(key);
    this.#all.delete(key);
    consumer?.close(abandoned);
    return consumer instanceof LocalWorker ? this.#committed() : true;
  }

  /** Call before the journal closes, so that the messages in flight are returned. */
  stop(): void {
    this.#isStopped = true;
    this.#closeAll(() => true);
  }

  #closeAll(isAffected: (id: number) => boolean): void {
    for (const [key, consumer] of this.#all) {
      if (!isAffected(consumer.found.id)) continue;
      this.#all.delete(key);
      consumer.close([]);
    }
  }

  async #committed(): Promise<boolean> {
    const { journal } = this.#lookup.context.dependencies;
    // A queue records its acknowledgements at the end of the turn.
    const { promise: recorded, resolve } = Promise.withResolvers<void>();
    this.#lookup.atTurnEnd(() => {
      resolve();
      return true;
    });
    return this.#lookup.within(recorded.then(() => journal.attempted())).catch(() => false);
  }
}
