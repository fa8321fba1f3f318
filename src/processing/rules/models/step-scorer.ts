// Runs a model for a flow step. It forms the same batches as a rule, but does so in the flow thread, because the
// expressions read the variables of earlier steps. Only the joined tensors of each call travel.
import { errorDetail } from "../../../foundation/base/mod.ts";
import type { MessageNames } from "../expressions/message-names.ts";
import { GuestTrap } from "../wasm/guest.ts";
import type { LiveModel } from "./live-model.ts";
import { ModelBatches, type PrepareJob } from "./model-batches.ts";
import { callModel, type ModelOutput, type WholeTensor } from "./model-call.ts";
import { isResultNaN, modelInputOf, NaNResult, outputsByName, readsAllOutputs } from "./model-expressions.ts";
import { ModelRuntime } from "./model-runtime.ts";
import type { ModelVersion } from "./model-version.ts";
import type { ModelInput } from "./tensors.ts";

/** The variables that a model defines for one message, or why the message has failed. */
export type Score = Readonly<Record<string, unknown>> | Error;

/** A message with its score. */
export interface Scored<Message> {
  readonly message: Message;
  readonly score: Score;
}

type Batches = ModelBatches<ModelInput | Error, Score>;

/** Scores the messages of a flow step. */
export class StepScorer {
  readonly model: LiveModel;
  #current: { readonly version: ModelVersion; readonly batches: Batches } | null = null;
  /** The time in the model. The wait for its thread must not shrink the batches. */
  #milliseconds = 0;

  constructor(model: LiveModel) {
    this.model = model;
  }

  /** Evaluates each input before it takes the next message, so that the iterator can limit the decoded values. */
  async run<Message extends { readonly names: MessageNames }>(
    slice: Iterable<Message>,
    onProgress?: () => void,
  ): Promise<Scored<Message>[]> {
    const { version, expressions } = this.model;
    using _ = version.hold();
    if (this.#current?.version !== version) this.#current = { version, batches: this.#batchesOf(version) };
    const { batches } = this.#current;
    const messages: Message[] = [];
    const inputs = Array.from(slice, (message) => {
      messages.push(message);
      try {
        return modelInputOf(expressions.input, message.names, version.signature);
      } catch (error) {
        return error instanceof Error ? error : new Error(errorDetail(error));
      }
    });
    const scored: Scored<Message>[] = [];
    while (scored.length < inputs.length) {
      const scores = await batches.run(inputs.slice(scored.length), { now: () => this.#milliseconds });
      for (const score of scores) scored.push({ message: messages[scored.length] as Message, score });
      onProgress?.();
    }
    return scored;
  }

  #batchesOf({ signature, resident }: ModelVersion): Batches {
    const { expressions, options } = this.model;
    const infer = async (feeds: readonly WholeTensor[]): Promise<readonly WholeTensor[]> => {
      // A closed flow ignores its results, and must not keep a slow model busy.
      if (this.model.isClosed) throw new GuestTrap("disabled", "the flow is closed");
      const result = await ModelRuntime.call(resident, { kind: "infer", feeds }, options.timeoutMilliseconds);
      if (result instanceof GuestTrap) {
        if (result.reason === "time") this.#milliseconds += options.timeoutMilliseconds;
        throw result;
      }
      this.#milliseconds += result.milliseconds;
      return result.outputs;
    };
    const readsAll = readsAllOutputs(expressions);
    const scoreOf = (input: ModelInput, values: ModelOutput): Score => {
      if (isResultNaN(input, values, expressions)) return new NaNResult();
      return readsAll ? { output: values[0], outputs: outputsByName(values, signature) } : { output: values[0] };
    };
    const prepare: PrepareJob<ModelInput | Error, Score> = (input) =>
      input instanceof Error ? { outcome: input } : { input, finish: (values) => scoreOf(input, values) };
    return new ModelBatches({ run: (inputs) => callModel({ signature, infer }, inputs) }, prepare, this.model);
  }
}
