// Runs a rule's module or model in its own thread, so that only the publishers of its messages wait for it. One batch
// is in flight at a time. The next batch is whatever has arrived meanwhile, so no message waits for a batch to fill.
import { Worker, type WorkerOptions } from "node:worker_threads";

import {
  afterDeadline,
  AkasaError,
  assert,
  errorDetail,
  type Fault,
  FaultLogger,
  nextTurn,
  systemClock,
} from "../../../foundation/base/mod.ts";
import { PendingCalls } from "../../../foundation/async/mod.ts";
import { GuestTrap } from "../wasm/guest.ts";
import type { GuestServices } from "../wasm/live-guest.ts";
import {
  bodyBytes,
  type Outcome,
  packMessages,
  type ThreadEvent,
  type ThreadMessage,
  type ThreadRequest,
  type ThreadResponse,
  unpackOutcomes,
} from "./batch.ts";

/** Options of a {@link RuleThread}. */
export interface RuleThreadOptions {
  /** The entry point, which calls `serveBatches`. */
  readonly program: URL;
  /** The module or model, for error messages. */
  readonly file: string;
  /** The digests of the validated version, which apply until the thread reports its own. */
  readonly digest: string;
  readonly dataDigest: string;
  /** Called for each start of the thread. */
  readonly workerOptions: () => WorkerOptions;
  /** The thread is replaced if a batch takes longer. Default: no limit. */
  readonly timeoutMilliseconds?: number;
}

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

/** The thread of one rule on one shard. It starts with the first request, and again after it has crashed. */
export class RuleThread {
  readonly #options: RuleThreadOptions;
  readonly #calls = new PendingCalls<ThreadResponse | GuestTrap>();
  #digests: Pick<RuleThreadOptions, "digest" | "dataDigest">;
  #services: GuestServices | null = null;
  #worker: Worker | null = null;
  /** True once the worker has loaded its files. */
  #hasStarted = false;
  /** The latest task. Tasks run in order, so that a state is handed over between the right two messages. */
  #lastTask: Promise<unknown> = Promise.resolve();
  /** The messages of the latest task, while further messages can join them. */
  #waiting: WaitingMessage[] | null = null;
  /** Sums over the batches, in which each batch counts twice as much as the batch before. They begin with a guess. */
  readonly #recent = { milliseconds: 1, messages: 1 };
  #pendingCount = 0;
  #isClosed = false;

  constructor(options: RuleThreadOptions) {
    this.#options = options;
    this.#digests = options;
  }

  get digest(): string {
    return this.#digests.digest;
  }

  get dataDigest(): string {
    return this.#digests.dataDigest;
  }

  /** The recent CPU time per message. */
  get messageMilliseconds(): number {
    return this.#recent.milliseconds / this.#recent.messages;
  }

  /** Starts the thread, which watches the files. @throws AkasaError if the thread fails to start */
  async watch(services: GuestServices): Promise<void> {
    this.#services = services;
    const response = await this.#enqueue(() => this.#send({ kind: "flush" }));
    if (response instanceof GuestTrap) {
      throw new AkasaError("file_unreadable", `${this.#options.file}: ${response.message}`);
    }
  }

  /** Checks the files for changes immediately. The active version handles messages while the next version loads. */
  async reload(): Promise<void> {
    await this.#counted(this.#send({ kind: "reload" }));
  }

  /** Resolves when all earlier messages have their outcomes. */
  async ready(): Promise<void> {
    await this.#enqueue(() => this.#send({ kind: "flush" }));
  }

  /** Stops the thread after its waiting messages. */
  close(): void {
    this.#report([]);
    this.#isClosed = true;
    this.#releaseIfIdle();
  }

  /** Queues a message, whose bytes must stay unchanged. Outcomes arrive in order, and never during this call. */
  run(message: ThreadMessage, listener: OutcomeListener): void {
    if (this.#waiting === null) {
      const waiting: WaitingMessage[] = [];
      void this.#enqueue(() => this.#runAll(waiting));
      this.#waiting = waiting;
    }
    this.#waiting.push({ message, listener });
  }

  /** Takes the module's state after its waiting messages. Resolves with null if there is none. */
  async handOver(): Promise<Uint8Array | null> {
    const response = await this.#enqueue(() => this.#send({ kind: "handOver" }));
    return "state" in response ? response.state : null;
  }

  takeOver(state: Uint8Array | null | Promise<Uint8Array | null>): void {
    void this.#enqueue(async () => this.#send({ kind: "takeOver", state: await state }));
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

  /** Returns a single trap if the thread has crashed or timed out during the batch. */
  async #runBatch(messages: readonly ThreadMessage[]): Promise<readonly Outcome[] | GuestTrap> {
    // The time limit does not include the start.
    const started = this.#hasStarted ? null : await this.#send({ kind: "flush" });
    if (started instanceof GuestTrap) return messages.map(() => started);
    const { timeoutMilliseconds: limit } = this.#options;
    const onTimeout = (): void => this.#end(new GuestTrap("time", `the rule exceeded its time limit of ${limit} ms`));
    const deadline = limit === undefined ? null : afterDeadline(systemClock, limit, onTimeout);
    const response = await this.#send({ kind: "run", batch: packMessages(messages) });
    deadline?.cancel();
    if (response instanceof GuestTrap) return response;
    assert(response.kind === "outcomes", "a batch has outcomes");
    const outcomes = unpackOutcomes(response.batch);
    this.#recent.milliseconds = this.#recent.milliseconds / 2 + response.cpuMilliseconds;
    this.#recent.messages = this.#recent.messages / 2 + outcomes.length;
    return outcomes;
  }

  #enqueue<Result>(task: () => Promise<Result>): Promise<Result> {
    const result = this.#counted(this.#lastTask.then(task));
    this.#lastTask = result;
    this.#waiting = null;
    return result;
  }

  /** Keeps the thread and the process alive during a task. */
  async #counted<Result>(task: Promise<Result>): Promise<Result> {
    if (this.#pendingCount++ === 0) this.#worker?.ref();
    const result = await task;
    this.#pendingCount--;
    this.#releaseIfIdle();
    return result;
  }

  /** Resolves with a trap if the thread ends before it responds. */
  #send(request: ThreadRequest): Promise<ThreadResponse | GuestTrap> {
    return this.#calls.call((id) => (this.#worker ??= this.#start()).postMessage([id, request])).catch(crashOf);
  }

  #report(faults: readonly Fault[]): void {
    if (this.#services !== null && !this.#isClosed) FaultLogger.report(this.#services.logger, this, faults);
  }

  #releaseIfIdle(): void {
    if (this.#pendingCount > 0) return;
    this.#worker?.unref();
    if (this.#isClosed) this.#end(crashOf("closed"));
  }

  #end(cause: GuestTrap): void {
    void this.#worker?.terminate();
    this.#worker = null;
    this.#hasStarted = false;
    this.#calls.resolveAll(cause);
  }

  #start(): Worker {
    const worker = new Worker(this.#options.program, { execArgv: [], env: {}, ...this.#options.workerOptions() });
    const fail = (error: unknown): void => {
      if (this.#worker === worker) this.#end(crashOf(error));
    };
    worker.on("message", (event: ThreadEvent) => {
      if (this.#worker !== worker) return;
      if (event.kind === "response") this.#calls.resolve(event.id, event.response);
      else if (event.kind === "version") {
        this.#digests = event;
        this.#hasStarted = true;
      } else {
        this.#services?.logger[event.level](event.text, { ...this.#services.logFields, ...event.fields });
        this.#report(event.faults);
      }
    });
    return worker.on("error", fail).on("exit", (code) => fail(`exit code ${code}`));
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

function crashOf(error: unknown): GuestTrap {
  const summary = "the module's thread has crashed";
  return new GuestTrap("trap", `${summary}: ${errorDetail(error)}`, summary);
}
