import { resolve } from "node:path";

import { assert } from "../../../foundation/base/mod.ts";
import {
  type Expression,
  infer,
  type InputExpressions,
  LiveModel,
  modelDefaults,
  UnreadablePayload,
} from "../../rules/mod.ts";
import type { StepDefinition } from "../definition/flow-definition.ts";
import type { StepFailure } from "./module-results.ts";
import type { StepMessage } from "./step-message.ts";
import type { ModuleDependencies } from "./step-module.ts";
import { isMissingKey, problemIn } from "./unparsable.ts";

/** A flow step that runs an ONNX model. Unlike a module, it has no state, and it only adds variables to a message. */
export class ModelStep {
  /** The later expressions of the flow that can read the outputs, with their places. */
  readonly readers: [place: string, Expression][] = [];
  readonly #definition: StepDefinition;
  readonly #input: InputExpressions;
  readonly #dependencies: ModuleDependencies | null;
  #opening: Promise<LiveModel> | null = null;
  #model: LiveModel | null = null;
  #isClosed = false;
  #completedCalls = 0;

  constructor(definition: StepDefinition, input: InputExpressions, dependencies: ModuleDependencies | null) {
    this.#definition = definition;
    this.#input = input;
    this.#dependencies = dependencies;
  }

  get completedCalls(): number {
    return this.#completedCalls;
  }

  /** Validates a model file for this step, without starting it. @throws AkasaError */
  check(file: string): Promise<LiveModel> {
    const {
      memory_mb: memoryMegabytes = modelDefaults.memoryMegabytes,
      timeout_milliseconds: timeoutMilliseconds = modelDefaults.timeoutMilliseconds,
      batched: mayBatch = true,
    } = this.#definition;
    const options = { file, memoryMegabytes, timeoutMilliseconds, mayBatch, rule: null };
    return LiveModel.open(options, { input: this.#input, readers: this.readers });
  }

  /** Loads the model if necessary. Concurrent callers share one load. @throws AkasaError */
  async open(): Promise<void> {
    this.#model ??= await (this.#opening ??= this.#start().finally(() => (this.#opening = null)));
    if (this.#isClosed) this.#model.close();
  }

  async #start(): Promise<LiveModel> {
    const dependencies = this.#dependencies;
    assert(dependencies !== null, "steps compiled for validation cannot run");
    const model = await this.check(resolve(dependencies.directory, this.#definition.model ?? ""));
    await model.watch(dependencies).catch((error: unknown) => {
      model.close();
      throw error;
    });
    return model;
  }

  /** Returns the messages with the outputs of the model, in order. */
  async run(messages: Iterable<StepMessage>, fail: (failure: StepFailure) => void): Promise<StepMessage[]> {
    const model = this.#model;
    assert(model !== null, "the model must be opened before it runs");
    const runOne = async (message: StepMessage): Promise<StepMessage | StepFailure> => {
      try {
        return message.withVariables(await infer(model, this.#input, message.names));
      } catch (error) {
        const lacksField = isMissingKey(error) || error instanceof UnreadablePayload;
        return { message, reason: `model: ${problemIn(error)}`, lacksField };
      } finally {
        this.#completedCalls++;
      }
    };
    const passed: StepMessage[] = [];
    for (const result of await Promise.all(Array.from(messages, runOne))) {
      if ("reason" in result) fail(result);
      else passed.push(result);
    }
    return passed;
  }

  /** Checks the file for changes immediately. Returns why the step keeps its previous model, or null. */
  async reload(): Promise<string | null> {
    await this.#model?.reload();
    return this.#model?.problem ?? null;
  }

  close(): void {
    this.#isClosed = true;
    this.#model?.close();
  }
}
