// A thread with ONNX Runtime. Small models share a thread, because a runtime takes about 100 MB. A model that is slow,
// crashes or exhausts the memory keeps the thread for itself, and its neighbors move on with their waiting requests.
import { afterDeadline, errorDetail, systemClock } from "../../../foundation/base/mod.ts";
import { TaskWorker, threadProgram } from "../../../foundation/async/mod.ts";
import { GuestTrap } from "../wasm/guest.ts";
import type { ModelRequest, ModelResponse, ModelResults } from "./model-requests.ts";

/** A model, as its runtime sees it. */
export interface Resident {
  /** Unique within the calling thread. */
  readonly id: number;
  /** A new thread loads these bytes, whatever the file contains by then. */
  readonly bytes: Uint8Array;
  readonly memoryMegabytes: number;
  /** Null until the first request, and after the model has left. */
  runtime: ModelRuntime | null;
}

interface Call {
  readonly model: Resident;
  readonly request: ModelRequest;
  readonly limitMilliseconds: number;
  readonly resolve: (result: unknown) => void;
}

/** A larger file gets a runtime of its own, so that replacing the model frees its memory. */
const sharedBytesMax = 4 * 1024 * 1024;

/** How long a model may delay its neighbors. The first calls of an operator also compile it. */
const delayMillisecondsMax = { messages: 1000, other: 3000 } as const;

const loadMilliseconds = 600_000;

const program = threadProgram("model-thread", import.meta.url);

/** The runtimes of this thread that accept further models, by memory limit. */
const shared = new Map<number, ModelRuntime>();

/** Runs the requests of its models one at a time. The thread starts, and loads each model, on demand. */
export class ModelRuntime {
  readonly #residents = new Set<Resident>();
  /** The models in the thread, with their compiled rules. */
  readonly #loaded = new Map<Resident, Set<string>>();
  /** The first call is in flight. */
  #calls: Call[] = [];
  #worker: TaskWorker<[model: number, ModelRequest], ModelResponse> | null = null;

  /** Resolves with a trap if the request fails. The time limit includes neither the wait nor a load. */
  static call<Request extends ModelRequest>(
    model: Resident,
    request: Request,
    limitMilliseconds: number = loadMilliseconds,
  ): Promise<ModelResults[Request["kind"]] | GuestTrap> {
    return new Promise((resolve) => {
      ModelRuntime.#of(model).#add({ model, request, limitMilliseconds, resolve: resolve as Call["resolve"] });
    });
  }

  static #of(model: Resident): ModelRuntime {
    if (model.runtime !== null) return model.runtime;
    const isSmall = model.bytes.length <= sharedBytesMax;
    const runtime = (isSmall ? shared.get(model.memoryMegabytes) : null) ?? new ModelRuntime();
    if (isSmall) shared.set(model.memoryMegabytes, runtime);
    runtime.#residents.add(model);
    model.runtime = runtime;
    return runtime;
  }

  /** Frees a model after the call in flight. Its later calls go to another runtime, or load it again. */
  remove(model: Resident): void {
    model.runtime = null;
    this.#residents.delete(model);
    const waiting = this.#calls.slice(1).filter((call) => call.model === model);
    this.#calls = this.#calls.filter((call) => !waiting.includes(call));
    this.#add({ model, request: { kind: "unload" }, limitMilliseconds: loadMilliseconds, resolve: () => {} });
    for (const call of waiting) ModelRuntime.#of(model).#add(call);
  }

  #add(call: Call): void {
    if (this.#calls.push(call) === 1) void this.#runAll();
  }

  async #runAll(): Promise<void> {
    for (let call = this.#calls[0]; call !== undefined; call = this.#calls[0]) {
      call.resolve(await this.#run(call));
      this.#calls.shift();
    }
    if (this.#residents.size === 0) this.#stop();
  }

  async #run(call: Call): Promise<unknown> {
    const { model, request } = call;
    if (!this.#loaded.has(model) && (request.kind === "unload" || request.kind === "forgetRule")) return null;
    try {
      const response = await this.#loadAndSend(call);
      if (!response.isOutOfMemory || this.#residents.size <= 1) {
        return response.ok ? response.result : new GuestTrap(...response.trap);
      }
    } catch (error) {
      this.#reserveFor(model);
      this.#stop();
      const summary = "the model's thread has crashed";
      return error instanceof GuestTrap ? error : new GuestTrap("trap", `${summary}: ${errorDetail(error)}`, summary);
    }
    // The neighbors may have taken the memory.
    this.#reserveFor(model);
    this.#stop();
    return this.#run(call);
  }

  async #loadAndSend({ model, request, limitMilliseconds }: Call): Promise<ModelResponse> {
    if (!this.#loaded.has(model)) {
      const response = await this.#send(model, { kind: "load", bytes: model.bytes }, loadMilliseconds);
      if (!response.ok) return response;
      this.#loaded.set(model, new Set());
    }
    const rules = this.#loaded.get(model);
    if (request.kind === "rule" && rules?.has(request.rule) === false) {
      await this.#send(model, { kind: "compileRule", rule: request.rule, rows: request.rows }, loadMilliseconds);
      rules.add(request.rule);
    }
    if (request.kind === "forgetRule") rules?.delete(request.rule);
    if (request.kind === "unload") this.#loaded.delete(model);
    return this.#send(model, request, limitMilliseconds);
  }

  /** Rejects if the thread crashes or exceeds the limit. */
  async #send(model: Resident, request: ModelRequest, limit: number): Promise<ModelResponse> {
    if (this.#worker === null) {
      this.#worker = new TaskWorker({ program, name: "model", workerData: model.memoryMegabytes });
      await this.#worker.nextResult();
    }
    const { promise, resolve, reject } = Promise.withResolvers<ModelResponse>();
    const hasMessages = request.kind === "rule" || request.kind === "infer";
    const delay = Math.min(limit, delayMillisecondsMax[hasMessages ? "messages" : "other"]);
    let deadline = afterDeadline(systemClock, delay, () => {
      this.#reserveFor(model);
      deadline = afterDeadline(systemClock, limit - delay, () => {
        reject(new GuestTrap("time", `the model exceeded its time limit of ${limit} ms`));
      });
    });
    this.#worker.run([model.id, request]).then(resolve, reject);
    try {
      return await promise;
    } finally {
      deadline.cancel();
    }
  }

  #reserveFor(model: Resident): void {
    if (shared.get(model.memoryMegabytes) === this) shared.delete(model.memoryMegabytes);
    for (const neighbor of this.#residents) if (neighbor !== model) this.remove(neighbor);
  }

  #stop(): void {
    void this.#worker?.terminate();
    this.#worker = null;
    this.#loaded.clear();
  }
}
