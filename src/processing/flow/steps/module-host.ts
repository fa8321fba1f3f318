import { assert, errorDetail, silentLogger } from "../../../foundation/base/mod.ts";
import type { StepDefinition } from "../definition/flow-definition.ts";
import { WasmStep } from "./wasm-step.ts";
import { ModuleStep } from "./module-step.ts";
import { CallSize } from "./module-call-size.ts";
import { type PastResult, ModuleHistory, type ModuleRun } from "./module-history.ts";
import { addResults, partOf, problemsOf, type ModuleOutput } from "./module-results.ts";
import { type ModuleCallResult, type StepModule, type ModuleDependencies, TimeSlice } from "./step-module.ts";
import { ShadowModule } from "./shadow-module.ts";
import type { StepMessage } from "./step-message.ts";

/** The state that a module passes to its successor when the flow restarts within the process. */
export interface ModuleHandOver {
  /** The path or package of the module. */
  readonly module: string;
  readonly state: unknown;
  /** The messages that `state` includes and that may be delivered again. */
  readonly history: ReadonlyMap<string, PastResult>;
}

/** The outcome of one call. `abandoned`: an operator has resumed the flow while the call was pending. */
type Call =
  | { readonly kind: "returned"; readonly result: ModuleCallResult }
  | { readonly kind: "threw"; readonly error: unknown }
  | { readonly kind: "abandoned" };

/** A module step of a flow. The module is loaded with the first batch, so its file may be missing until then. */
export class ModuleHost {
  /** The module kind and its ordinal among steps of that kind. */
  readonly name: string;
  readonly #definition: StepDefinition;
  readonly #dependencies: ModuleDependencies | null;
  /** The module's initial state. It is handed on unchanged if the module is never loaded. */
  #state: unknown;
  #opening: Promise<StepModule> | null = null;
  #module: StepModule | null = null;
  readonly #shadow: ShadowModule | null;
  #closed = false;
  readonly #size: CallSize;
  readonly #history: ModuleHistory;
  #completedCalls = 0;
  #endPendingCall: ((call: Call) => void) | null = null;

  constructor(
    name: string,
    definition: StepDefinition,
    dependencies: ModuleDependencies | null,
    before: ModuleHandOver | undefined,
  ) {
    this.name = name;
    this.#definition = definition;
    this.#dependencies = dependencies;
    this.#state = before?.state;
    this.#shadow = shadowFor(definition, dependencies);
    this.#size = new CallSize(definition, dependencies?.logger ?? silentLogger);
    this.#history = new ModuleHistory(before?.module === this.#path ? before.history : undefined);
  }

  get completedCalls(): number {
    return this.#completedCalls;
  }

  get #path(): string {
    return this.#definition.module ?? this.#definition.wasm ?? "";
  }

  /** Loads the module if necessary. @throws AkasaError if it cannot be opened */
  async open(): Promise<void> {
    if (this.#module !== null) return;
    const dependencies = this.#dependencies;
    assert(dependencies !== null, "steps compiled for validation cannot run");
    dependencies.onRun?.(true);
    try {
      await this.#open(dependencies);
    } finally {
      dependencies.onRun?.(false);
    }
  }

  /**
   * Runs messages through the loaded module. A message that makes it throw is a failure. The module gets each message
   * once; every exception to that is logged.
   */
  async run(inputs: readonly StepMessage[], batch: Pick<ModuleOutput, "position" | "made">): Promise<ModuleOutput> {
    const output: ModuleOutput = { ...batch, results: [], failures: [] };
    if (inputs.length === 0) return output;
    const [module, dependencies] = [this.#module, this.#dependencies];
    assert(module !== null && dependencies !== null, "the module must be opened before it runs");
    const { clock, logger, onRun = () => {} } = dependencies;
    const run: ModuleRun = { inputs, output, started: 0, completed: 0 };
    const repeats = new Set<string>();
    const repeat = (cause: string, messages: number): void => {
      if (repeats.has(cause)) return;
      repeats.add(cause);
      const fields = { module: this.#path, cause, messages };
      logger.warn("flow module receives messages a second time; its state may count them twice", fields);
    };
    this.#history.begin(run);
    this.#size.beginBatch();
    onRun(true);
    try {
      const turn = new TimeSlice(clock, onRun);
      // Stop early if the flow has been closed.
      while (run.completed < inputs.length && !this.#closed) {
        const part = partOf(
          inputs,
          run.completed,
          this.#history.hasInherited ? 1 : this.#size.messages,
          module.together,
        );
        run.started = Math.max(run.started, run.completed + part.length);
        const past = this.#history.take(part[0] as StepMessage);
        if (past?.kind === "unknown") repeat("the flow was reloaded", 1);
        const begin = clock.now();
        const pending = past === null || past.kind === "unknown" ? this.#call(module, part) : replayed(past);
        const call = pending instanceof Promise ? await pending : pending;
        const end = clock.now();
        if (call.kind !== "abandoned") this.#completedCalls++;
        if (call.kind === "returned") {
          this.#size.succeeded(part.length, end - begin);
          addResults(call.result, part, output);
          run.completed += part.length;
        } else if (call.kind === "abandoned") {
          repeat("the flow was resumed during a call", part.length);
        } else {
          this.#size.failed(part.length, module.together);
          if (part.length > 1) repeat("a call with several messages failed", part.length);
          else
            output.failures.push({ message: inputs[run.completed++] as StepMessage, reason: errorDetail(call.error) });
        }
        if (turn.isOver(end)) await turn.end();
      }
      const { results, failures } = output;
      const callSize = this.#size.messages;
      if (!this.#closed) this.#shadow?.offer({ messages: inputs, results, problems: problemsOf(failures), callSize });
      return output;
    } finally {
      onRun(false);
    }
  }

  /** Stops waiting for the pending call, if there is one, and repeats it. */
  repeatPendingCall(): void {
    this.#endPendingCall?.({ kind: "abandoned" });
  }

  #call(module: StepModule, messages: readonly StepMessage[]): Call | Promise<Call> {
    try {
      const result = module.run(messages);
      if (!(result instanceof Promise)) return { kind: "returned", result };
      return new Promise((resolve) => {
        this.#endPendingCall = resolve;
        result.then(
          (late) => resolve({ kind: "returned", result: late }),
          (error: unknown) => resolve({ kind: "threw", error }),
        );
      });
    } catch (error) {
      return { kind: "threw", error };
    }
  }

  /** Checks the module files for changes immediately. Returns why the module keeps its previous version, or null. */
  async reload(): Promise<string | null> {
    this.#shadow?.reload();
    await this.#module?.reload();
    return this.#module?.problem ?? null;
  }

  handOver(): ModuleHandOver {
    const state = this.#module === null ? this.#state : this.#module.handOver();
    // A successor without state has not seen any message.
    const history = state === undefined || state === null ? new Map() : this.#history.handOver();
    return { module: this.#path, state, history };
  }

  close(): void {
    this.#closed = true;
    this.#module?.close();
    this.#shadow?.close();
  }

  /** Concurrent callers share one load, because loading a model may take longer than a batch. */
  #open(dependencies: ModuleDependencies): Promise<StepModule> {
    this.#opening ??= this.#begin(dependencies).finally(() => {
      this.#opening = null;
    });
    return this.#opening;
  }

  async #begin(dependencies: ModuleDependencies): Promise<StepModule> {
    const module = await openStepModule(this.#definition, dependencies, this.#state);
    this.#state = null;
    if (this.#closed) module.close();
    this.#module = module;
    return module;
  }
}

function replayed(past: Exclude<PastResult["outcome"], { kind: "unknown" }>): Call {
  return past.kind === "results" ? { kind: "returned", result: past.results } : { kind: "threw", error: past.reason };
}

function openStepModule(
  { wasm, module, fuel, memory_mb, options }: StepDefinition,
  dependencies: ModuleDependencies,
  state: unknown,
): Promise<StepModule> {
  return wasm === undefined
    ? ModuleStep.open({ module: module ?? "", options }, dependencies, state)
    : WasmStep.open({ wasm, fuel, memory_mb }, dependencies, state);
}

function shadowFor(definition: StepDefinition, dependencies: ModuleDependencies | null): ShadowModule | null {
  const { shadow, wasm } = definition;
  const onStats = dependencies?.onShadow;
  if (shadow === undefined || dependencies === null || onStats === undefined) return null;
  const other = { ...definition, ...(wasm === undefined ? { module: shadow } : { wasm: shadow }) };
  const { clock, onRun = () => {} } = dependencies;
  return new ShadowModule({ open: () => openStepModule(other, dependencies, null), clock, onStats, onRun });
}
