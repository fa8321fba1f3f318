// The messages of a rule that wait for a thread. One batch is in flight at a time. The next batch is whatever has
// arrived meanwhile, so no message waits for a batch to fill.
import { nextTurn } from "../../../foundation/base/mod.ts";
import { GuestTrap } from "../wasm/guest.ts";
import {
  type BatchResponse,
  bodyBytes,
  type Outcome,
  type Packed,
  packMessages,
  type ThreadMessage,
  unpackOutcomes,
} from "./batch.ts";

/** Receives the outcome of one message. Neither function may throw. */
export interface OutcomeListener {
  /** Called before the message is sent. A trap becomes its outcome instead. */
  readonly check?: () => GuestTrap | null;
  readonly onOutcome: (outcome: Outcome) => void;
}

interface WaitingMessage {
  readonly message: ThreadMessage;
  readonly listener: OutcomeListener;
}

/** A batch ends with the message that reaches one of these limits. */
const batchMax = { messages: 256, bytes: 1024 * 1024 } as const;

/** Resolves with a trap if the thread has crashed or timed out during the batch. */
type SendBatch = (batch: Packed) => Promise<BatchResponse | GuestTrap>;

/** Runs batches of messages, and the tasks between them, in order. */
export class BatchQueue {
  readonly #send: SendBatch;
  readonly #onIdle: () => void;
  /** The latest task. Tasks run in order, so that a state is handed over between the right two messages. */
  #lastTask: Promise<unknown> = Promise.resolve();
  /** The messages of the latest task, while further messages can join them. */
  #waiting: WaitingMessage[] | null = null;
  /** Sums over the batches, in which each batch counts twice as much as the batch before. They begin with a guess. */
  readonly #recent = { milliseconds: 1, messages: 1 };
  #pendingCount = 0;

  constructor(send: SendBatch, onIdle: () => void = () => {}) {
    this.#send = send;
    this.#onIdle = onIdle;
  }

  get isIdle(): boolean {
    return this.#pendingCount === 0;
  }

  /** The recent CPU time per message. */
  get messageMilliseconds(): number {
    return this.#recent.milliseconds / this.#recent.messages;
  }

  /** Queues a message, whose bytes must stay unchanged. Outcomes arrive in order, and never during this call. */
  run(message: ThreadMessage, listener: OutcomeListener): void {
    if (this.#waiting === null) {
      const waiting: WaitingMessage[] = [];
      void this.enqueue(() => this.#runAll(waiting));
      this.#waiting = waiting;
    }
    this.#waiting.push({ message, listener });
  }

  /** Runs a task, which must not reject, after all earlier messages and tasks. */
  enqueue<Result>(task: () => Promise<Result>): Promise<Result> {
    const result = this.counted(this.#lastTask.then(task));
    this.#lastTask = result;
    this.#waiting = null;
    return result;
  }

  /** The queue is not idle until the task has ended. */
  async counted<Result>(task: Promise<Result>): Promise<Result> {
    this.#pendingCount++;
    const result = await task;
    if (--this.#pendingCount === 0) this.#onIdle();
    return result;
  }

  async #runAll(waiting: WaitingMessage[]): Promise<void> {
    // The other messages of this turn join the first batch.
    await nextTurn();
    // The messages of a batch that has ended the thread are retried one by one, so that only the cause fails.
    let suspects = 0;
    while (waiting.length > 0) {
      const trap = waiting[0]?.listener.check?.() ?? null;
      const batch = trap === null ? nextBatch(waiting, suspects > 0 ? 1 : batchMax.messages) : [];
      const result = trap ?? (await this.#runBatch(batch));
      if (result instanceof GuestTrap && batch.length > 1) {
        suspects = batch.length;
        continue;
      }
      const outcomes = result instanceof GuestTrap ? [result] : result;
      suspects = Math.max(0, suspects - outcomes.length);
      const done = waiting.splice(0, outcomes.length);
      for (const [index, { listener }] of done.entries()) listener.onOutcome(outcomes[index] as Outcome);
    }
    if (this.#waiting === waiting) this.#waiting = null;
  }

  async #runBatch(messages: readonly ThreadMessage[]): Promise<readonly Outcome[] | GuestTrap> {
    const response = await this.#send(packMessages(messages));
    if (response instanceof GuestTrap) return response;
    const outcomes = unpackOutcomes(response.batch);
    this.#recent.milliseconds = this.#recent.milliseconds / 2 + response.cpuMilliseconds;
    this.#recent.messages = this.#recent.messages / 2 + outcomes.length;
    return outcomes;
  }
}

/** Returns the first messages, up to the limits of a batch or to a message that must not be sent. */
function nextBatch(waiting: readonly WaitingMessage[], messagesMax: number): ThreadMessage[] {
  const batch: ThreadMessage[] = [];
  let bytes = 0;
  for (const { message, listener } of waiting) {
    if (batch.length === messagesMax || bytes >= batchMax.bytes || listener.check?.() instanceof GuestTrap) break;
    batch.push(message);
    bytes += bodyBytes(message);
  }
  return batch;
}
