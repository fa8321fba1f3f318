import { existsSync } from "node:fs";
import { resolve } from "node:path";
import {
  type CheckedFile,
  checkOnly,
  contentBefore,
  contentOf,
  type FileWriter,
  replaceChecked,
  AkasaError,
} from "../../../foundation/base/mod.ts";
import { LiveGuest, type LiveGuestOptions } from "../../rules/mod.ts";
import type { FlowDefinition, StepDefinition } from "../definition/flow-definition.ts";
import { isFlowName, pathOfFlow, readFlowFile } from "../definition/flow-files.ts";
import { checkModules } from "../editing/remote-policy.ts";
import { expressionsOf } from "../sinks/mod.ts";
import { FlowSteps } from "../steps/flow-steps.ts";
import { guestOptions } from "../steps/wasm-step.ts";

/** An update to a flow's files. */
export type FlowChange = {
  /** Zero-based index of the `wasm` or `model` step whose file changes. Null for the flow file itself. */
  readonly step: number | null;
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
}

/**
 * Replaces a flow file, or the module of one of its steps.
 * @throws AkasaError if that fails, in which case nothing has changed
 */
export async function changeFlow(
  { directory, name, definition }: ChangedFlow,
  change: FlowChange,
  write: FileWriter = replaceChecked,
): Promise<CheckedFile> {
  const { step } = change;
  if (step !== null && definition?.steps[step]?.model !== undefined) {
    if (change.action === "shadow" || change.action === "promote") {
      throw new AkasaError("usage", `steps.${step} of ${name} has no \`shadow\` module`);
    }
    const { steps, connection, target } = definition;
    const file = resolve(directory, definition.steps[step].model);
    const model = new FlowSteps(steps, expressionsOf(connection.system, target)).modelAt(step);
    const content = change.action === "replace" ? change.content : await contentBefore(file);
    return write(file, content, async (candidate) => model?.check(candidate));
  }
  if (step !== null)
    return changeModule(definition?.steps[step], `steps.${step} of ${name}`, { directory, write }, change);
  if (change.action === "shadow" || change.action === "promote") {
    throw new AkasaError("usage", `specify a step of ${name}: only modules have shadow versions`);
  }
  const path = pathOfFlow(directory, name);
  const content = change.action === "replace" ? change.content : await contentBefore(path);
  return write(path, content, async (candidate) =>
    checkModules(readFlowFile(candidate, directory), definition, directory),
  );
}

/**
 * Validates a change against the files in the directory, whether or not the flow runs here, and writes nothing. Returns
 * null if the flow has no file. The promise rejects with an AkasaError if the change is invalid.
 */
export function checkFlowChange(directory: string, name: string, change: FlowChange): Promise<CheckedFile> | null {
  if (!isFlowName(name) || !existsSync(pathOfFlow(directory, name))) return null;
  let definition: FlowDefinition | null = null;
  try {
    definition = readFlowFile(pathOfFlow(directory, name), directory);
  } catch (error) {
    // An upload can replace an invalid file.
    if (!(error instanceof AkasaError)) throw error;
  }
  return changeFlow({ directory, name, definition }, change, checkOnly);
}

/** Replaces a file of a `wasm` step. `name` identifies the step in error messages. */
async function changeModule(
  step: StepDefinition | undefined,
  name: string,
  { directory, write }: { readonly directory: string; readonly write: FileWriter },
  change: FlowChange,
): Promise<CheckedFile> {
  const { wasm, shadow, fuel, memory_mb } = step ?? {};
  if (wasm === undefined) throw new AkasaError("usage", `${name} is not a WebAssembly module`);
  const live = guestOptions({ wasm, fuel, memory_mb }, directory);
  const shadowOptions = shadow === undefined ? null : guestOptions({ wasm: shadow, fuel, memory_mb }, directory);
  const replace = (options: LiveGuestOptions, content: Uint8Array): Promise<CheckedFile> =>
    write(options.file, content, (candidate) => LiveGuest.open({ ...options, file: candidate }));
  if (change.action === "replace") return replace(live, change.content);
  if (change.action === "back") return replace(live, await contentBefore(live.file));
  if (shadowOptions === null) throw new AkasaError("usage", `${name} has no \`shadow\` module`);
  return change.action === "shadow"
    ? replace(shadowOptions, change.content)
    : replace(live, await contentOf(shadowOptions.file));
}
