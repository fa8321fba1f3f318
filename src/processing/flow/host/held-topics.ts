// The shard side of holding back a topic whose oldest message keeps failing. The messages stay unacknowledged in the
// flow's queue, so a restart or a failover delivers them again, in order and with their ids. See held-rows.ts.
import { assert, type Clock, type Timer } from "../../../foundation/base/mod.ts";
import type { TopicName } from "../../../foundation/protocol/mod.ts";
import { backoffMilliseconds } from "../../../foundation/async/mod.ts";
import type { Publication } from "../../../storage/store/mod.ts";
import type { HeldFailure, HeldMessage, HeldRequest, HeldResult } from "../worker/held-rows.ts";

/** Held messages are in memory, and each needs a packet identifier. At a limit, the whole flow waits. */
const limits = { topics: 1000, messages: 50_000, bytes: 64_000_000 } as const;

const retryMilliseconds = [1000, 30_000] as const;

/** The pause after each failure, so that many failing topics do not flood the sink. */
const gapMilliseconds = 100;

/** A message in the flow's queue. */
export interface QueuedMessage {
  readonly number: number;
  readonly publication: Publication;
}

/** A message that a flow is retrying. */
export interface FlowFailure {
  readonly topic: TopicName;
  /** Null if the attempts are not counted. */
  readonly attempts: number | null;
  /** It may quote payloads. */
  readonly reason: string;
  /** The messages that wait for this message. */
  readonly heldBack: number;
}

interface HeldTopic {
  readonly name: TopicName;
  /** Oldest first; never empty. */
  readonly messages: (QueuedMessage & { readonly bytes: number })[];
  /** Of the oldest message, since it was held. Null while the topic catches up. */
  failure: (HeldFailure & { readonly attempts: number }) | null;
  /** Monotonic milliseconds. */
  dueAt: number;
  /** Doubles with each success. */
  messagesPerWrite: number;
}

type State =
  | { readonly kind: "idle" | "closed" }
  | { readonly kind: "waiting"; readonly timer: Timer }
  | { readonly kind: "writing"; readonly topic: HeldTopic; readonly count: number };

/** Settings and dependencies of {@link HeldTopics}. */
export interface HeldTopicsOptions {
  readonly batch: { readonly messages: number; readonly bytes: number };
  readonly send: (request: HeldRequest) => void;
  /** Must acknowledge the messages. */
  readonly onFinished: (messages: readonly QueuedMessage[], result: Pick<HeldResult, "expired" | "dead">) => void;
  readonly isPaused: () => boolean;
  readonly clock: Clock;
}

/** Retries the held topics of one flow with backoff, one write at a time. */
export class HeldTopics {
  /** The held messages, their size in the queue, and their memory in the flow thread. */
  readonly total = { messages: 0, queuedBytes: 0, bytes: 0 };
  readonly #options: HeldTopicsOptions;
  readonly #topics = new Map<TopicName, HeldTopic>();
  #state: State = { kind: "idle" };
  #failedAt = -Infinity;

  constructor(options: HeldTopicsOptions) {
    this.#options = options;
  }

  get isFull(): boolean {
    const { messages, bytes } = this.total;
    return this.#topics.size >= limits.topics || messages >= limits.messages || bytes >= limits.bytes;
  }

  /** The oldest message of each topic, if it has failed. */
  get failing(): FlowFailure[] {
    return [...this.#topics.values()].flatMap(({ name, failure, messages }) =>
      failure === null
        ? []
        : [{ topic: name, attempts: failure.attempts, reason: failure.reason, heldBack: messages.length - 1 }],
    );
  }

  /** Call {@link schedule} after the last message of a batch. */
  add(message: QueuedMessage, { bytes, failure }: HeldMessage): void {
    const { name } = message.publication.topic;
    const topic = this.#topics.get(name) ?? {
      name,
      messages: [],
      failure: null,
      dueAt: 0,
      messagesPerWrite: this.#options.batch.messages,
    };
    if (topic.messages.length === 0 && failure !== null) this.#fail(topic, failure);
    this.#topics.set(name, topic);
    topic.messages.push({ ...message, bytes });
    this.#count({ ...message, bytes }, 1);
  }

  /** Ends all backoffs. */
  retryNow(): void {
    for (const topic of this.#topics.values()) topic.dueAt = 0;
    this.schedule();
  }

  /** Makes a dead letter of the first failing message, unless that message is being written. */
  skip(): "skipped" | "writing" | "none" {
    const topic = [...this.#topics.values()].find(({ failure }) => failure !== null);
    if (topic === undefined || topic.failure === null || this.#state.kind === "closed") return "none";
    if (this.#state.kind === "writing" && this.#state.topic === topic) return "writing";
    this.#options.send({ action: "forget", numbers: topic.messages.slice(0, 1).map(({ number }) => number) });
    this.#finish(topic, 1, { expired: [], dead: [topic.failure.ifSkipped] });
    this.schedule();
    return "skipped";
  }

  /** Handles the result of the running write. */
  done(result: HeldResult): void {
    if (this.#state.kind === "closed") return;
    assert(this.#state.kind === "writing", "each result belongs to a write");
    const { topic, count } = this.#state;
    this.#state = { kind: "idle" };
    if (result.finished > 0) this.#finish(topic, result.finished, result);
    if (result.failure === null)
      topic.messagesPerWrite = Math.min(2 * topic.messagesPerWrite, this.#options.batch.messages);
    else if (count > 1) topic.messagesPerWrite = 1;
    else this.#fail(topic, result.failure);
    this.schedule();
  }

  /** Writes the topic that is due first, now or later. */
  schedule(): void {
    const { clock, isPaused, batch, send } = this.#options;
    if (this.#state.kind === "writing" || this.#state.kind === "closed") return;
    this.#stop("idle");
    if (this.#topics.size === 0 || isPaused()) return;
    const topic = [...this.#topics.values()].reduce((first, other) => (other.dueAt < first.dueAt ? other : first));
    const wait = Math.max(topic.dueAt, this.#failedAt + gapMilliseconds) - clock.now();
    if (wait > 0) return void (this.#state = { kind: "waiting", timer: clock.after(wait, () => this.schedule()) });
    const numbers: number[] = [];
    let bytes = 0;
    for (const { number, publication } of topic.messages) {
      bytes += publication.keptBytes;
      if (numbers.push(number) === topic.messagesPerWrite || bytes >= batch.bytes) break;
    }
    this.#state = { kind: "writing", topic, count: numbers.length };
    send({ action: "write", numbers });
  }

  close(): void {
    this.#stop("closed");
  }

  #stop(kind: "idle" | "closed"): void {
    if (this.#state.kind === "waiting") this.#state.timer.cancel();
    this.#state = { kind };
  }

  #fail(topic: HeldTopic, failure: HeldFailure): void {
    const attempts = topic.failure?.attempts ?? 0;
    this.#failedAt = this.#options.clock.now();
    topic.failure = { ...failure, attempts: attempts + 1 };
    topic.dueAt = this.#failedAt + backoffMilliseconds(attempts, retryMilliseconds);
    topic.messagesPerWrite = 1;
  }

  #finish(topic: HeldTopic, count: number, result: Pick<HeldResult, "expired" | "dead">): void {
    const messages = topic.messages.splice(0, count);
    for (const message of messages) this.#count(message, -1);
    topic.failure = null;
    topic.dueAt = this.#options.clock.now();
    if (topic.messages.length === 0) this.#topics.delete(topic.name);
    this.#options.onFinished(messages, result);
  }

  #count({ publication, bytes }: HeldTopic["messages"][number], sign: 1 | -1): void {
    this.total.messages += sign;
    this.total.queuedBytes += sign * publication.keptBytes;
    this.total.bytes += sign * bytes;
  }
}
