// A model in ONNX Runtime. Only threads that run nothing else load this file, so that a model can be stopped.
import type { InferenceSession, Tensor } from "onnxruntime-web";

import { assert, errorDetail } from "../../../foundation/base/mod.ts";
import { optionalLibrary } from "../../../foundation/outbound/mod.ts";
import { GuestTrap } from "../wasm/guest.ts";
import { type MemoryLimit, limitMemory } from "./memory-limit.ts";
import { type Signature, sizeOf, specText, type TensorSpec } from "./signature.ts";
import { elementTypes, type InputTensor, joined, type ModelInput, valueOf } from "./tensors.ts";

/** The values of a model's outputs for one message, in the order of the signature. */
export type ModelOutput = readonly unknown[];

/** Outputs become lists on the JavaScript heap, which the memory limit does not cover. */
const outputValuesMax = 4_000_000;

/** Errors are returned, so the runtime need not print them too. */
const quiet = { logSeverityLevel: 4 } as const;

/** A loaded model. A thread has only one. */
export class ModelSession {
  readonly signature: Signature;
  readonly #session: InferenceSession;
  readonly #tensor: typeof Tensor;
  readonly #memory: MemoryLimit;
  readonly #outputNames: readonly string[];

  private constructor(session: InferenceSession, tensor: typeof Tensor, memory: MemoryLimit) {
    this.signature = signatureOf(session);
    this.#session = session;
    this.#tensor = tensor;
    this.#memory = memory;
    this.#outputNames = this.signature.outputs.map(({ name }) => name);
  }

  /** The runtime gets only the bytes, and has no file system. @throws Error with the cause and its remedy */
  static async load(bytes: Uint8Array, memoryMegabytes: number): Promise<ModelSession> {
    const memory = limitMemory(memoryMegabytes);
    const runtime = await optionalLibrary("onnxruntime-web", () => import("onnxruntime-web"));
    runtime.env.wasm.numThreads = 1;
    runtime.env.logLevel = "fatal";
    const session = await runtime.InferenceSession.create(bytes, quiet).catch((error: unknown) => {
      const problem = memory.isExceeded ? `out of memory; raise \`memory_mb\` (now ${memoryMegabytes})` : null;
      throw new Error(problem ?? loadProblemOf(error), { cause: error });
    });
    assert(memory.isApplied, "this version of onnxruntime-web must accept the memory limit");
    return new ModelSession(session, runtime.Tensor, memory);
  }

  /**
   * Runs the model once. Several inputs must be rows of the same dimensions.
   * @throws GuestTrap if the model fails. After any other error, the runtime is unusable
   */
  async run(inputs: readonly ModelInput[]): Promise<ModelOutput[]> {
    const feeds: [string, Tensor][] = [];
    /** The declared first dimension of the inputs that are given as rows. */
    let batchSize: number | null | undefined;
    for (const [index, { name, type, shape }] of this.signature.inputs.entries()) {
      const tensors = inputs.map((input) => input[index] as InputTensor);
      const first = tensors[0] as InputTensor;
      if (first.isRow && (batchSize === undefined || batchSize === 1)) batchSize = shape[0];
      // A fixed batch is filled with copies, never with other messages.
      if (first.isRow) while (tensors.length < (shape[0] ?? 0)) tensors.push(first);
      const dims = first.isRow ? [tensors.length, ...first.dims] : first.dims;
      feeds.push([name, new this.#tensor(type as Tensor.Type, joined(tensors, type) as Tensor.DataType, dims)]);
    }
    const results = await this.#infer(Object.fromEntries(feeds));
    const outputs = inputs.map((): unknown[] => []);
    for (const { name, type, shape } of this.signature.outputs) {
      const { data, dims } = results[name] as Tensor;
      if (sizeOf(dims.filter((size) => size > 0)) > outputValuesMax) {
        throw new GuestTrap("input", `the output ${name} has more than ${outputValuesMax} values`);
      }
      const isBatch = (shape[0] ?? null) === batchSize && dims[0] === (batchSize ?? inputs.length);
      if (!isBatch && inputs.length > 1) throw new GuestTrap("input", `the output ${name} has no row per message`);
      const row = isBatch || (shape[0] === 1 && dims[0] === 1) ? dims.slice(1) : dims;
      for (const [index, output] of outputs.entries()) {
        output.push(valueOf(data, type, row, index * sizeOf(row)));
      }
    }
    return outputs;
  }

  async #infer(feeds: InferenceSession.FeedsType): Promise<InferenceSession.ReturnType> {
    try {
      return await this.#session.run(feeds, this.#outputNames, quiet);
    } catch (error) {
      // Only an error that the runtime has reported itself leaves its memory consistent.
      if (!errorDetail(error).includes("ERROR_CODE")) throw error;
      if (this.#memory.isExceeded) throw new GuestTrap("memory", "the model is out of memory");
      throw new GuestTrap("input", `the model rejects the input: ${causeOf(error)}`, "the model rejects the input");
    } finally {
      this.#memory.isExceeded = false;
    }
  }
}

/** @throws TypeError if expressions cannot give an input, or cannot read any output */
function signatureOf({ inputMetadata, outputMetadata }: InferenceSession): Signature {
  const isSupported = ({ type }: TensorSpec): boolean => elementTypes.includes(type);
  const [inputs, all] = [inputMetadata.map(specOf), outputMetadata.map(specOf)];
  const outputs = all.filter(isSupported);
  const unsupported = outputs.length === 0 ? all[0] : inputs.find((input) => !isSupported(input));
  if (unsupported !== undefined) {
    throw new TypeError(`${specText(unsupported)} is not a tensor of ${elementTypes.join(", ")}`);
  }
  return { inputs, outputs, unreadable: all.filter((output) => !isSupported(output)).map(({ name }) => name) };
}

function specOf(value: InferenceSession.ValueMetadata): TensorSpec {
  if (!value.isTensor) return { name: value.name, type: "map or sequence", shape: [] };
  // A dynamic dimension has a name, or is -1 as an unsigned integer.
  const shape = value.shape.map((size) => (typeof size === "number" && size > 0 && size < 2 ** 31 ? size : null));
  return { name: value.name, type: value.type, shape };
}

function loadProblemOf(error: unknown): string {
  const cause = causeOf(error);
  if (/external data/i.test(cause)) {
    const command = `python -c "import onnx; onnx.save(onnx.load('model.onnx'), 'whole.onnx')"`;
    return `its weights are in another file, and a model cannot read files. Merge the files with: ${command}`;
  }
  const isOperator = /not a registered function|No Op registered|find an implementation/.test(cause);
  return isOperator ? `it uses an operator that onnxruntime-web lacks: ${cause}` : cause;
}

/** The runtime's error text, without the location in its C++ source. */
function causeOf(error: unknown): string {
  const text = errorDetail(error).replace(/^.*?ERROR_MESSAGE: /s, "");
  return text.replaceAll(/\/\S+\.(?:cc|h):\d+ [^(]*\([^)]*\)/g, "").trim();
}
