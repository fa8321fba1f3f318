// Decides how many messages a module gets per call.
//
// When a call with several messages throws, the results for the good messages are lost, but the module's state already
// includes them. Running them again gives wrong results, and arbitrary state cannot be rolled back. So the default is
// one message per call, which also matches `akasa flows test`.
import type { Logger } from "../../../foundation/base/mod.ts";
import type { StepDefinition } from "../definition/flow-definition.ts";

/** A call that takes this long has a fixed cost, such as a request or a model, that batching would amortize. */
const slowCallMilliseconds = 0.5;

/** A module switches to batches when one batch has this many slow calls, and they take this long in total. */
const slowBatch = { calls: 20, milliseconds: 1000 } as const;

type Mode =
  /** One message per call. */
  | "single"
  /** One message per call, until the module proves too slow for that. */
  | "timed"
  /** Batches, until the first failure. */
  | "promoted"
  /** One message per call, because the module has failed. If it is too slow for that, the log says so once. */
  | "failed"
  /** Batches, as configured. */
  | "batched";

/** The number of messages for the next call of one module. */
export class CallSize {
  readonly #logger: Logger;
  readonly #module: string;
  #mode: Mode;
  /** In `batched` mode: reduced after a failure to find the message that caused it. */
  #batchedMax = Infinity;
  #slowCalls = 0;
  #slowMilliseconds = 0;

  constructor({ batched, module, wasm }: StepDefinition, logger: Logger) {
    this.#logger = logger;
    this.#module = module ?? wasm ?? "";
    if (batched === undefined) this.#mode = module === undefined ? "single" : "timed";
    else this.#mode = batched ? "batched" : "single";
  }

  get messages(): number {
    return this.#mode === "batched" || this.#mode === "promoted" ? this.#batchedMax : 1;
  }

  beginBatch(): void {
    this.#slowCalls = 0;
    this.#slowMilliseconds = 0;
  }

  succeeded(messages: number, milliseconds: number): void {
    this.#batchedMax = Math.max(this.#batchedMax, messages * 2);
    if (milliseconds < slowCallMilliseconds || (this.#mode !== "timed" && this.#mode !== "failed")) return;
    this.#slowCalls++;
    this.#slowMilliseconds += milliseconds;
    if (this.#slowCalls < slowBatch.calls || this.#slowMilliseconds < slowBatch.milliseconds) return;
    this.#mode = this.#mode === "timed" ? "promoted" : "single";
    const message =
      this.#mode === "promoted"
        ? "flow module is slow with one message per call; switching to batches"
        : "flow module is slow with one message per call; not switching to batches because it has failed";
    this.#logger.warn(message, { module: this.#module, hint: "set batched to true or false in the step" });
  }

  /** @param triesEach true: continue with single messages; false: with half as many */
  failed(messages: number, { triesEach }: { readonly triesEach: boolean }): void {
    if (this.#mode === "batched") this.#batchedMax = triesEach ? 1 : Math.max(1, messages >> 1);
    else if (this.#mode !== "single") this.#mode = "failed";
  }
}
