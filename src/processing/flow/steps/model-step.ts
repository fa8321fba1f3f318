import { resolve } from "node:path";

import { assert } from "../../../foundation/base/mod.ts";
import {
  type Expression,
  LiveModel,
  modelDefaults,
  type ModelExpressions,
  type ModelOptions,
  inputErrorOf,
  type MessageNames,
  StepScorer,
} from "../../rules/mod.ts";
import type { StepDefinition } from "../definition/flow-definition.ts";
import type { StepFailure } from "./module-results.ts";
import { ShadowModel } from "./shadow-model.ts";
import type { StepMessage } from "./step-message.ts";
import type { ModuleDependencies } from "./step-module.ts";
import { problemIn } from "./unparsable.ts";

/** A flow step that runs an ONNX model. Unlike a module, it has no state, and it only adds variables to a message. */
export class ModelStep {
  /** The later expressions of the flow that can read the outputs, with their places. */
  readonly readers: [place: string, Expression][] = [];
  readonly expressions: ModelExpressions;
  readonly #definition: StepDefinition;
  readonly #dependencies: ModuleDependencies | null;
  readonly #shadow: ShadowModel | null = null;
  #opening: Promise<StepScorer> | null = null;
  #scorer: StepScorer | null = null;
  #isClosed = false;
  #completedCalls = 0;

  constructor(
    definition: StepDefinition,
    { input, earlier }: { readonly input: ModelExpressions["input"]; readonly earlier: readonly StepDefinition[] },
    dependencies: ModuleDependencies | null,
  ) {
    const windowLength = earlier.findLast(({ where }) => where === undefined)?.window?.length;
    this.expressions = { input, windowLength, origin: earlier.flatMap(formOf), readers: this.readers };
    this.#definition = definition;
    this.#dependencies = dependencies;
    if (definition.shadow === undefined || dependencies?.onShadow === undefined) return;
    this.#shadow = new ShadowModel({
      open: () => this.#start("shadow"),
      clock: dependencies.clock,
      onStats: dependencies.onShadow,
    });
  }

  get completedCalls(): number {
    return this.#completedCalls;
  }

  /** SHA-256 of the active version; empty before the step is opened. */
  get digest(): string {
    return this.#scorer?.model.digest ?? "";
  }

  /** Returns why the types or the shape of this window do not fit the model, or null. */
  errorForWindow(names: MessageNames): Error | null {
    return this.#scorer && inputErrorOf(this.expressions, names, this.#scorer.model.signature);
  }

  /** The options of the active model or of its shadow. */
  optionsOf(key: "model" | "shadow", directory: string): ModelOptions {
    const {
      memory_mb: memoryMegabytes = modelDefaults.memoryMegabytes,
      timeout_milliseconds: timeoutMilliseconds = modelDefaults.timeoutMilliseconds,
      batched: mayBatch = true,
    } = this.#definition;
    const file = resolve(directory, this.#definition[key] ?? "");
    return { file, memoryMegabytes, timeoutMilliseconds, mayBatch, rule: null, isShadow: key === "shadow" };
  }

  /** Loads the model if necessary. Concurrent callers share one load. @throws AkasaError */
  async open(): Promise<void> {
    this.#scorer ??= await (this.#opening ??= this.#start("model").finally(() => (this.#opening = null)));
  }

  async #start(key: "model" | "shadow"): Promise<StepScorer> {
    const dependencies = this.#dependencies;
    assert(dependencies !== null, "steps compiled for validation cannot run");
    const model = await LiveModel.open(this.optionsOf(key, dependencies.directory), this.expressions);
    await model.watch(dependencies).catch((error: unknown) => {
      model.close();
      throw error;
    });
    if (this.#isClosed) model.close();
    return new StepScorer(model);
  }

  /** Returns the messages with the outputs of the model, in order. */
  async run(slice: Iterable<StepMessage>, fail: (failure: StepFailure) => void): Promise<StepMessage[]> {
    assert(this.#scorer !== null, "the model must be opened before it runs");
    const scored = await this.#scorer.run(slice, () => this.#completedCalls++);
    this.#shadow?.offer(scored);
    const passed: StepMessage[] = [];
    for (const { message, score } of scored) {
      if (score instanceof Error) fail({ message, reason: `model: ${problemIn(score)}` });
      else passed.push(message.withVariables(score));
    }
    return passed;
  }

  /** Checks the files for changes immediately. Returns why the step keeps its previous model, or null. */
  async reload(): Promise<string | null> {
    this.#shadow?.reload();
    await this.#scorer?.model.reload();
    return this.#scorer?.model.problem ?? null;
  }

  close(): void {
    this.#isClosed = true;
    this.#scorer?.model.close();
    this.#shadow?.close();
  }
}

/** The options of a step that can change the form of a later model's input. */
function formOf({ window, select, for_each, decode, model, module, wasm }: StepDefinition): unknown[] {
  const options = [window?.length, window?.value, select, for_each, decode, model, module, wasm];
  return options.filter((option) => option !== undefined);
}
