import { basename } from "node:path";

import { AkasaError } from "../../../foundation/base/mod.ts";
import { checkModules } from "../editing/remote-policy.ts";
import type { ChangedFlow } from "./change-flow.ts";
import type { ConnectionDefinition, FlowDefinition } from "../definition/flow-definition.ts";
import { pathOfFlow, readFlowFile } from "../definition/flow-files.ts";

/**
 * Validates a draft of a flow file in memory, because a container's file system may be read-only.
 * @throws AkasaError with the file name and line if the draft is invalid
 */
export function readDraft(
  { directory, name, definition }: Omit<ChangedFlow, "checkModel">,
  text: string,
  assumed?: ConnectionDefinition,
): FlowDefinition {
  const path = pathOfFlow(directory, name);
  try {
    const draft = readFlowFile({ path, text }, directory, assumed);
    checkModules(draft, definition, directory);
    return draft;
  } catch (error) {
    if (!(error instanceof AkasaError)) throw error;
    const message = error.message.replaceAll(path, () => basename(path));
    throw new AkasaError(error.code, message, { cause: error });
  }
}
