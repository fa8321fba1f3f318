import { existsSync, readFileSync } from "node:fs";
import { basename, resolve } from "node:path";
import {
  type CheckedFile,
  checkOnly,
  type FileWriter,
  replaceChecked,
  AkasaError,
} from "../../../foundation/base/mod.ts";
import { changeVersion, LiveGuest, type ReplaceableFile, type VersionedFiles } from "../../rules/mod.ts";
import { renamedFlowOf } from "../definition/held-file.ts";
import type { FlowDefinition } from "../definition/flow-definition.ts";
import { isStagedModel } from "../definition/flow-documents.ts";
import { isFlowName, pathOfFlow, readFlowFile } from "../definition/flow-files.ts";
import { checkModules } from "../editing/remote-policy.ts";
import { guestOptions } from "../steps/wasm-step.ts";
import type { ModelChecker } from "../steps/check-model.ts";

/** An update to a flow's files. */
export type FlowChange = {
  /** Zero-based index of the `wasm` or `model` step whose file changes. Null: the flow file, or its only model. */
  readonly step: number | null;
  /** A validated definition, whose modules a new flow file may name. Absent: the current definition. */
  readonly draft?: FlowDefinition;
} & (
  | { readonly action: "replace"; readonly content: Uint8Array }
  /** A new version of the step's shadow module. */
  | { readonly action: "shadow"; readonly content: Uint8Array }
  /** Makes the shadow module the active module. */
  | { readonly action: "promote" }
  /** Rolls back to the previous version. */
  | { readonly action: "back" }
);

/** The flow to update. */
export interface ChangedFlow {
  readonly directory: string;
  readonly name: string;
  /** Null if the flow file is currently invalid. */
  readonly definition: FlowDefinition | null;
  readonly checkModel: ModelChecker;
}

/**
 * Replaces a flow file, or the module of one of its steps.
 * @throws AkasaError if that fails, in which case nothing has changed
 */
export async function changeFlow(
  flow: ChangedFlow,
  change: FlowChange,
  write: FileWriter = replaceChecked,
): Promise<CheckedFile> {
  const { directory, name, definition, checkModel } = flow;
  if (change.step !== null) return changeVersion(filesOfStep(flow, change.step), change, write);
  const check = async (candidate: string): Promise<void> => {
    if (change.action === "back" && renamedFlowOf(readFileSync(candidate, "utf8")) !== null)
      throw new AkasaError("usage", `the flow ${name} has no previous version since it was renamed`);
    const draft = { ...readFlowFile(candidate, directory), name };
    checkModules(draft, change.draft ?? definition, directory);
    await checkModels(draft, directory, checkModel);
  };
  const file = { path: pathOfFlow(directory, name), check };
  const [only, second] = definition?.steps.flatMap(({ model }, index) => (model === undefined ? [] : [index])) ?? [];
  const model = only === undefined || second !== undefined ? null : filesOfStep(flow, only);
  if (model === null && (change.action === "shadow" || change.action === "promote")) {
    throw new AkasaError("usage", `specify a step of ${name}: only modules have shadow versions`);
  }
  // Without a step, a rollback leaves a model alone that an operator has put into the flow.
  const isExcluded = change.action === "back" && basename(model?.module?.path ?? "") !== `${name}.model`;
  return changeVersion({ ...(!isExcluded && model), owner: `the flow ${name}`, definition: file }, change, write);
}

/** Loads the models of a draft. @throws AkasaError `config_invalid` if a model does not fit the steps */
export async function checkModels(draft: FlowDefinition, directory: string, checkModel: ModelChecker): Promise<void> {
  for (const [index, { model }] of draft.steps.entries()) {
    if (model === undefined) continue;
    if (isStagedModel(draft.name, model) && !existsSync(resolve(directory, model))) {
      const remedy = "to undo `akasa flows update --model`, run it with the old files";
      throw new AkasaError("config_invalid", `steps.${index}.model: ${model} no longer exists; ${remedy}`);
    }
    const { module, shadow } = filesOfStep({ directory, name: draft.name, definition: draft, checkModel }, index);
    for (const file of [module, shadow]) {
      // An operator may supply a local file later, while the flow queues its messages.
      if (!file || !(existsSync(file.path) || basename(file.path) === `${draft.name}.model`)) continue;
      await file.check(file.path).catch((error: unknown) => {
        if (!(error instanceof AkasaError)) throw error;
        const problem = error.message.replaceAll(file.path, () => basename(file.path));
        throw new AkasaError("config_invalid", `steps.${index}.model: ${problem}`, { cause: error });
      });
    }
  }
}

/**
 * Validates a change against the files in the directory, whether or not the flow runs here, and writes nothing. Returns
 * null if the flow has no file. The promise rejects with an AkasaError if the change is invalid.
 */
export function checkFlowChange(
  directory: string,
  name: string,
  change: FlowChange,
  checkModel: ModelChecker,
): Promise<CheckedFile> | null {
  if (!isFlowName(name) || !existsSync(pathOfFlow(directory, name))) return null;
  let definition: FlowDefinition | null = null;
  try {
    definition = readFlowFile(pathOfFlow(directory, name), directory);
  } catch (error) {
    // An upload can replace an invalid file.
    if (!(error instanceof AkasaError)) throw error;
  }
  return changeFlow({ directory, name, definition, checkModel }, change, checkOnly);
}

/** @throws AkasaError if the step is neither a WebAssembly module nor a model */
function filesOfStep({ directory, name, definition, checkModel }: ChangedFlow, index: number): VersionedFiles {
  const owner = `steps.${index} of ${name}`;
  const { wasm, model, shadow, fuel, memory_mb } = definition?.steps[index] ?? {};
  if (wasm !== undefined) {
    const moduleOf = (path: string): ReplaceableFile => {
      const options = guestOptions({ wasm: path, fuel, memory_mb }, directory);
      return { path: options.file, check: (file) => LiveGuest.open({ ...options, file }) };
    };
    return { owner, module: moduleOf(wasm), shadow: shadow === undefined ? null : moduleOf(shadow) };
  }
  if (definition === null || model === undefined) {
    throw new AkasaError("usage", `${owner} is not a WebAssembly module or a model`);
  }
  const modelOf = (key: "model" | "shadow", file: string): ReplaceableFile => ({
    path: resolve(directory, file),
    async check(path) {
      const outcome = await checkModel({ definition, directory, step: index, key, path });
      if (!outcome.ok) throw new AkasaError("file_malformed", outcome.error);
    },
  });
  return { owner, module: modelOf("model", model), shadow: shadow === undefined ? null : modelOf("shadow", shadow) };
}
