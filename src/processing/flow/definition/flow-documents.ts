// Lists the files of a flows directory for a cluster, which replicates and compares them.
import { isAbsolute, join, parse, relative, resolve } from "node:path";
import { AkasaError, decodeText, readTextFile } from "../../../foundation/base/mod.ts";
import { readYaml } from "../../../foundation/config/mod.ts";
import { isFlowName, pathOfFlow, yamlFiles } from "./flow-files.ts";

/** A file that belongs to the flows. */
export interface FlowDocument {
  readonly kind: "flow" | "connection" | "module" | "model";
  /** For a WebAssembly module or a model, the path relative to the flows directory. */
  readonly name: string;
  readonly path: string;
}

const bytesMax = 16 * 1024 * 1024;

/** The flows, connections, models and WebAssembly modules of a directory, without validating or compiling them. */
export function flowDocumentsIn(directory: string): readonly FlowDocument[] {
  const named = (kind: FlowDocument["kind"], folder: string): FlowDocument[] =>
    yamlFiles(folder).map((path) => ({ kind, name: parse(path).name, path }));
  const flows = named("flow", directory);
  const modules = flows.flatMap((flow) => {
    const { wasm, models } = modulesIn(textOf(flow.path));
    return [...wasm, ...models].map((file): FlowDocument => {
      const path = resolve(directory, file);
      return { kind: wasm.includes(file) ? "module" : "model", name: relative(directory, path), path };
    });
  });
  return [...flows, ...named("connection", join(directory, "connections")), ...modules];
}

/** The copy that a flow uses while its model and its definition are replaced. Its stem must be a valid flow name. */
export function stagedModelOf(flow: string, token: string): string {
  return `${flow.slice(0, 32)}.staged-${token}.model`;
}

/** True for a result of {@link stagedModelOf} with a random token. */
export function isStagedModel(flow: string, file: string): boolean {
  return file === stagedModelOf(flow, /-([\w-]{22})\.model$/.exec(file)?.[1] ?? "");
}

/** The path for a flow, whose file need not exist. Null if the name is invalid. */
export function flowPathFor(directory: string, name: string): string | null {
  return isFlowName(name) ? pathOfFlow(directory, name) : null;
}

/**
 * Returns why a flow from another node must not replace the local file, or null. Only a local file may add a JavaScript
 * module, which is not sandboxed, or a module or model outside the directory, which an upload could then overwrite.
 */
export function foreignFlowProblem(content: Uint8Array, current: Uint8Array | null): string | null {
  const [next, known] = [modulesIn(decodeText(content)), modulesIn(decodeText(current ?? new Uint8Array()))];
  const isInside = (file: string, extension: string): boolean =>
    !isAbsolute(file) && !file.includes("..") && file.endsWith(extension);
  const added =
    next.scripts.find((file) => !known.scripts.includes(file)) ??
    next.wasm.find((file) => !known.wasm.includes(file) && !isInside(file, ".wasm")) ??
    next.models.find(
      (file) =>
        !known.models.includes(file) && ![".onnx", ".model", ".shadow"].some((extension) => isInside(file, extension)),
    );
  if (added === undefined) return null;
  return `${added} is not a module that this flow already uses on this node; copy the flow and the module to this node`;
}

function textOf(path: string): string {
  try {
    return readTextFile(path, { bytesMax });
  } catch (error) {
    // The flow reports the unreadable file itself.
    if (error instanceof AkasaError) return "";
    throw error;
  }
}

function modulesIn(text: string): Readonly<Record<"wasm" | "models" | "scripts", readonly string[]>> {
  const { steps } = readYaml(text).values;
  const all = (Array.isArray(steps) ? steps : []) as readonly (Readonly<Record<string, unknown>> | null)[];
  const filesOf = (key: string): string[] =>
    all
      .flatMap((step) => (step?.[key] === undefined ? [] : [step[key], step["shadow"]]))
      .filter((file) => typeof file === "string");
  return { wasm: filesOf("wasm"), models: filesOf("model"), scripts: filesOf("module") };
}
