// Runs CPU-bound or blocking tasks in worker threads, so that clients on the event loop do not wait for them.

import { getPriority, setPriority } from "node:os";
import { Worker } from "node:worker_threads";
import type { Clock, Timer } from "../base/mod.ts";

/**
 * Locates the entry file of a thread beside the calling module, in the sources or in a build. The name must be a
 * literal, because scripts/bundle.ts finds the entry files by these calls.
 */
export function threadProgram(name: `${string}-thread`, callerUrl: string): URL {
  return new URL(`./${name}.${callerUrl.endsWith(".ts") ? "ts" : "js"}`, callerUrl);
}

/** How a worker thread is started. */
export interface WorkerSpec {
  /** See {@link threadProgram}. */
  readonly program: URL;
  /** Names the thread in errors, such as "backup". */
  readonly name: string;
  readonly workerData?: unknown;
  /** Default: the thread sees only {@link minimalEnv}, because environment variables can contain secrets. */
  readonly inheritsEnv?: boolean;
}

/** The environment of a thread that must not see secrets. It names the compile cache, which shortens the startup. */
export function minimalEnv(): NodeJS.ProcessEnv {
  const cache = process.env["NODE_COMPILE_CACHE"];
  return cache === undefined ? {} : { NODE_COMPILE_CACHE: cache };
}

/** A worker thread that replies to each task with one message. It runs one task at a time. */
export class TaskWorker<Task, Result> {
  readonly #worker: Worker;
  readonly #name: string;
  #pending: PromiseWithResolvers<Result> | null = null;
  /** Why the thread no longer runs; null while it does. */
  #failure: { readonly error: unknown } | null = null;

  constructor({ program, name, workerData, inheritsEnv = false }: WorkerSpec) {
    this.#name = name;
    this.#worker = new Worker(program, { workerData, execArgv: [], ...(inheritsEnv ? {} : { env: minimalEnv() }) });
    this.#worker.on("message", (result: Result) => {
      if (this.#failure !== null) return;
      // An idle thread must not keep the process alive.
      this.#worker.unref();
      this.#pending?.resolve(result);
      this.#pending = null;
    });
    this.#worker.on("error", (error) => this.#fail(error));
    this.#worker.on("exit", () => this.#fail(new Error(`the ${name} thread has exited`)));
  }

  get isRunning(): boolean {
    return this.#failure === null;
  }

  /** Sends a task and returns its result. Rejects if the thread throws, exits or is terminated. */
  async run(task: Task): Promise<Result> {
    this.#worker.postMessage(task);
    return this.nextResult();
  }

  /** Returns the next message of the thread. Rejects like {@link run}. */
  async nextResult(): Promise<Result> {
    if (this.#failure !== null) throw this.#failure.error;
    this.#worker.ref();
    this.#pending = Promise.withResolvers();
    return this.#pending.promise;
  }

  /** Rejects the current task immediately, and resolves when the thread has exited. */
  async terminate(): Promise<void> {
    this.#fail(new Error(`the ${this.#name} thread was stopped`));
    await this.#worker.terminate();
  }

  #fail(error: unknown): void {
    this.#failure ??= { error };
    this.#pending?.reject(error);
    this.#pending = null;
  }
}

/** Runs a thread that takes its task from `workerData`, posts one result and exits. */
export async function runInWorker<Result>(spec: WorkerSpec): Promise<Result> {
  return new TaskWorker<never, Result>(spec).nextResult();
}

/** Reuses threads between tasks. It starts one thread per concurrent task, so the caller must limit concurrency. */
export class WorkerPool<Task, Result> {
  readonly #spec: WorkerSpec;
  readonly #clock: Clock;
  readonly #idleMilliseconds: number;
  /** Each thread with its idle timer; null while it runs a task. */
  readonly #workers = new Map<TaskWorker<Task, Result>, Timer | null>();

  /** @param idleMilliseconds a thread exits and frees its memory after this time without a task */
  constructor(spec: WorkerSpec, clock: Clock, idleMilliseconds: number) {
    this.#spec = spec;
    this.#clock = clock;
    this.#idleMilliseconds = idleMilliseconds;
  }

  /** Rejects if the thread cannot start, throws or exits. Later tasks get a new thread. */
  async run(task: Task): Promise<Result> {
    // Always the first idle thread, so that the others time out when the load drops.
    const idle = [...this.#workers].find(([worker, timer]) => timer !== null && worker.isRunning);
    const [worker, timer] = idle ?? [new TaskWorker<Task, Result>(this.#spec), null];
    timer?.cancel();
    this.#workers.set(worker, null);
    try {
      return await worker.run(task);
    } finally {
      const stop = (): void => void this.#stop(worker);
      if (worker.isRunning) this.#workers.set(worker, this.#clock.after(this.#idleMilliseconds, stop));
      else stop();
    }
  }

  /** Rejects all tasks immediately, and resolves when their threads have exited. A later task starts a new thread. */
  async stopAll(): Promise<void> {
    await Promise.all(Array.from(this.#workers.keys(), (worker) => this.#stop(worker)));
  }

  #stop(worker: TaskWorker<Task, Result>): Promise<void> {
    this.#workers.get(worker)?.cancel();
    this.#workers.delete(worker);
    return worker.terminate();
  }
}

/**
 * Raises the niceness of the calling thread. On a contended core, each other thread then gets 1.25 times as much per
 * step: about ten times as much by default. Linux only: other systems would apply it to the whole process.
 */
export function lowerThreadPriority(steps = 10): void {
  if (process.platform === "linux") setPriority(Math.min(getPriority() + steps, 19));
}
