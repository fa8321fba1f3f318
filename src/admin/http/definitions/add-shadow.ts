// The first upload of a shadow also adds the option `shadow` to the definition of its rule or flow.
import { basename } from "node:path";
import { AkasaError } from "../../../foundation/base/mod.ts";
import { moduleFileProblem, modulePathOf, patchYaml, readYaml } from "../../../foundation/config/mod.ts";
import type { Broker } from "../../../server/broker/mod.ts";
import { Problem } from "../problem.ts";
import { swapFile, swapModuleFile } from "./definition-file.ts";
import type { ModuleOwnerKind } from "./definition-kinds.ts";

/** An upload with `shadow=true`. */
export interface ShadowUpload {
  readonly name: string;
  /** The step of a flow, if the request names one. */
  readonly step?: number | null;
  readonly content: Uint8Array;
}

/**
 * Returns the nodes that have not applied the change, or null if the definition has a shadow or cannot get one.
 * @throws Problem if the shadow is invalid, in which case nothing has changed
 */
export async function addShadow(
  broker: Broker,
  kind: ModuleOwnerKind,
  upload: ShadowUpload,
): Promise<readonly string[] | null> {
  const { name, step = null, content } = upload;
  const file = await kind.fileOf(name).catch((error: unknown) => {
    // The ordinary upload handles a definition that the API cannot edit.
    if (error instanceof Problem) return null;
    throw error;
  });
  if (file === null) return null;
  const path = modulePathOf(file.path, "shadow");
  const values = kind.withShadow(readYaml(file.text).values, basename(path), step);
  if (values === null || !kind.ownsFiles(file) || (await kind.isInUse(file, "shadow"))) return null;
  const rejected = (detail: string): Problem => new Problem(`${kind.noun}-unchanged`, detail);
  if (moduleFileProblem("shadow", content) !== null)
    throw rejected("the file is neither a WebAssembly module nor an ONNX model");
  await swapModuleFile(broker, { noun: kind.noun, path }, content);
  try {
    const unapplied = await swapFile(broker, file, await kind.plan(name, patchYaml(file.text, values), file));
    if (unapplied === null) throw new Problem("changed", `${name} has changed during the upload`);
    return unapplied;
  } catch (error) {
    if (!(await kind.isInUse(file, "shadow"))) await swapModuleFile(broker, { noun: kind.noun, path }, null);
    throw error instanceof AkasaError ? rejected(error.message) : error;
  }
}
