// Runs a rule's module in its own thread, so that only the publishers of its messages wait for it.
import { Worker, type WorkerOptions } from "node:worker_threads";

import { AkasaError, assert, errorDetail, type Fault, FaultLogger } from "../../../foundation/base/mod.ts";
import { minimalEnv, PendingCalls } from "../../../foundation/async/mod.ts";
import { GuestTrap } from "../wasm/guest.ts";
import type { GuestServices } from "../wasm/live-guest.ts";
import type { BatchResponse, Packed, ThreadEvent, ThreadMessage, ThreadRequest, ThreadResponse } from "./batch.ts";
import { BatchQueue, type OutcomeListener } from "./batch-queue.ts";
import { respondToBatch } from "./serve-batches.ts";

/** Options of a {@link RuleThread}. */
export interface RuleThreadOptions {
  /** The entry point, which calls `serveBatches`. */
  readonly program: URL;
  /** The module, for error messages. */
  readonly file: string;
  /** The digests of the validated version, which apply until the thread reports its own. */
  readonly digest: string;
  readonly dataDigest: string;
  /** Called for each start of the thread. */
  readonly workerOptions: () => WorkerOptions;
}

/** The thread of one rule on one shard. It starts with the first request, and again after it has crashed. */
export class RuleThread {
  readonly #options: RuleThreadOptions;
  readonly #calls = new PendingCalls<ThreadResponse | GuestTrap>();
  #digests: Pick<RuleThreadOptions, "digest" | "dataDigest">;
  #services: GuestServices | null = null;
  #worker: Worker | null = null;
  /** True once the worker has loaded its files. */
  #hasStarted = false;
  readonly #queue = new BatchQueue(
    (batch) => this.#runBatch(batch),
    () => this.#releaseIfIdle(),
  );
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
    return this.#queue.messageMilliseconds;
  }

  /** Starts the thread, which watches the files. @throws AkasaError if the thread fails to start */
  async watch(services: GuestServices): Promise<void> {
    this.#services = services;
    const response = await this.#queue.enqueue(() => this.#send({ kind: "flush" }));
    if (response instanceof GuestTrap) {
      throw new AkasaError("file_unreadable", `${this.#options.file}: ${response.message}`);
    }
  }

  /** Checks the files for changes immediately. The active version handles messages while the next version loads. */
  async reload(): Promise<void> {
    await this.#queue.counted(this.#send({ kind: "reload" }));
  }

  /** Resolves when all earlier messages have their outcomes. */
  async ready(): Promise<void> {
    await this.#queue.enqueue(() => this.#send({ kind: "flush" }));
  }

  /** Stops the thread after its waiting messages. */
  close(): void {
    this.#report([]);
    this.#isClosed = true;
    this.#releaseIfIdle();
  }

  /** Queues a message, whose bytes must stay unchanged. Outcomes arrive in order, and never during this call. */
  run(message: ThreadMessage, listener: OutcomeListener): void {
    this.#queue.run(message, listener);
  }

  /** Takes the module's state after its waiting messages. Resolves with null if there is none. */
  async handOver(): Promise<Uint8Array | null> {
    const response = await this.#queue.enqueue(() => this.#send({ kind: "handOver" }));
    return "state" in response ? response.state : null;
  }

  takeOver(state: Uint8Array | null | Promise<Uint8Array | null>): void {
    void this.#queue.enqueue(async () => this.#send({ kind: "takeOver", state: await state }));
  }

  async #runBatch(batch: Packed): Promise<BatchResponse | GuestTrap> {
    // No message is to blame for a failed start, so they are not retried one by one.
    const started = this.#hasStarted ? null : await this.#send({ kind: "flush" });
    if (started instanceof GuestTrap) return respondToBatch(batch, (messages) => messages.map(() => started));
    const response = await this.#send({ kind: "run", batch });
    if (response instanceof GuestTrap) return response;
    assert(response.kind === "outcomes", "a batch has outcomes");
    return response;
  }

  /** Resolves with a trap if the thread ends before it responds. */
  #send(request: ThreadRequest): Promise<ThreadResponse | GuestTrap> {
    this.#worker?.ref();
    return this.#calls.call((id) => (this.#worker ??= this.#start()).postMessage([id, request])).catch(crashOf);
  }

  #report(faults: readonly Fault[]): void {
    if (this.#services !== null && !this.#isClosed) FaultLogger.report(this.#services.logger, this, faults);
  }

  #releaseIfIdle(): void {
    if (!this.#queue.isIdle) return;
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
    const worker = new Worker(this.#options.program, {
      execArgv: [],
      env: minimalEnv(),
      ...this.#options.workerOptions(),
    });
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

function crashOf(error: unknown): GuestTrap {
  const summary = "the module's thread has crashed";
  return new GuestTrap("trap", `${summary}: ${errorDetail(error)}`, summary);
}
