import { assert, errorDetail } from "../../../foundation/base/mod.ts";
import type { Outcome } from "../../../foundation/async/mod.ts";
import { LiveModel } from "../../rules/mod.ts";
import type { FlowDefinition } from "../definition/flow-definition.ts";
import { expressionsOf } from "../sinks/mod.ts";
import { FlowSteps } from "./flow-steps.ts";

/** A file that is to become the model of a step, or its shadow. */
export interface ModelCandidate {
  readonly definition: FlowDefinition;
  readonly directory: string;
  readonly step: number;
  readonly key: "model" | "shadow";
  readonly path: string;
}

/** Runs {@link checkModel}, preferably in the flow thread, which then has the model loaded when the flow needs it. */
export type ModelChecker = (candidate: ModelCandidate) => Promise<Outcome>;

/** Loads a candidate into the runtime of the calling thread, and compares it with the steps and the active model. */
export async function checkModel({ definition, directory, step, key, path }: ModelCandidate): Promise<Outcome> {
  const { steps, connection, target } = definition;
  const model = new FlowSteps(steps, expressionsOf(connection.system, target)).modelAt(step);
  assert(model !== null, "a candidate belongs to a model step");
  try {
    await LiveModel.checkUpdate(model.optionsOf(key, directory), model.expressions, path);
    return { ok: true };
  } catch (error) {
    return { ok: false, error: errorDetail(error) };
  }
}
