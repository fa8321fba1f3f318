// A model in ONNX Runtime. Only threads that run nothing else load this file, so that a model can be stopped.
import type * as Onnx from "onnxruntime-web";
import type { InferenceSession, Tensor } from "onnxruntime-web";

import { assert, errorDetail } from "../../../foundation/base/mod.ts";
import { optionalLibrary } from "../../../foundation/outbound/mod.ts";
import { GuestTrap } from "../wasm/guest.ts";
import { type MemoryLimit, limitMemory } from "./memory-limit.ts";
import { type CallableModel, callModel, type ModelOutput, type WholeTensor } from "./model-call.ts";
import { type GraphFacts, graphFactsOf } from "./model-graph.ts";
import { type Signature, sizeOf, specText, type TensorSpec } from "./signature.ts";
import { elementTypes, type ModelInput } from "./tensors.ts";

/** Outputs become lists on the JavaScript heap, which the memory limit does not cover. */
const outputValuesMax = 4_000_000;

/** Errors are returned, so the runtime need not print them too. */
const quiet = { logSeverityLevel: 4 } as const;

/** The ONNX Runtime of this thread. */
export interface Runtime {
  readonly library: typeof Onnx;
  readonly memory: MemoryLimit;
}

/** Call this once per thread. */
export async function startRuntime(memoryMegabytes: number): Promise<Runtime> {
  const memory = limitMemory(memoryMegabytes);
  const library = await optionalLibrary("onnxruntime-web", () => import("onnxruntime-web"));
  library.env.wasm.numThreads = 1;
  library.env.logLevel = "fatal";
  await library.InferenceSession.create(new Uint8Array(1), quiet).catch(() => {
    // The library starts with its first session. That time must not count against the first model.
  });
  return { library, memory };
}

/** A loaded model. After an error other than a GuestTrap, its runtime is unusable. */
export class ModelSession implements CallableModel {
  readonly signature: Signature;
  readonly graph: GraphFacts;
  readonly #session: InferenceSession;
  readonly #runtime: Runtime;
  readonly #outputNames: readonly string[];

  private constructor(session: InferenceSession, runtime: Runtime, bytes: Uint8Array) {
    this.graph = graphFactsOf(bytes);
    this.signature = signatureOf(session, this.graph);
    this.#session = session;
    this.#runtime = runtime;
    this.#outputNames = this.signature.outputs.map(({ name }) => name);
  }

  /** The runtime gets only the bytes, and has no file system. @throws GuestTrap with the cause and its remedy */
  static async load(bytes: Uint8Array, runtime: Runtime): Promise<ModelSession> {
    const { library, memory } = runtime;
    const { refusals, megabytes } = memory;
    const session = await library.InferenceSession.create(bytes, quiet).catch((error: unknown) => {
      if (memory.refusals > refusals)
        throw new GuestTrap("memory", `out of memory; raise \`memory_mb\` (now ${megabytes})`);
      throw isReported(error) ? new GuestTrap("trap", loadProblemOf(error)) : error;
    });
    assert(memory.isApplied, "this version of onnxruntime-web must accept the memory limit");
    try {
      return new ModelSession(session, runtime, bytes);
    } catch (error) {
      await session.release();
      throw error;
    }
  }

  /** See {@link callModel}. */
  run(inputs: readonly ModelInput[]): Promise<ModelOutput[]> {
    return callModel(this, inputs);
  }

  async infer(feeds: readonly WholeTensor[]): Promise<readonly WholeTensor[]> {
    const { library, memory } = this.#runtime;
    const { refusals } = memory;
    const named = this.signature.inputs.map(({ name, type }, index) => {
      const { data, dims } = feeds[index] as WholeTensor;
      return [name, new library.Tensor(type as Tensor.Type, data as Tensor.DataType, dims)] as const;
    });
    const results = await this.#session
      .run(Object.fromEntries(named), this.#outputNames, quiet)
      .catch((error: unknown) => {
        if (!isReported(error)) throw error;
        if (memory.refusals > refusals) throw new GuestTrap("memory", "the model is out of memory");
        throw new GuestTrap("input", `the model rejects the input: ${causeOf(error)}`, "the model rejects the input");
      });
    return this.#outputNames.map((name) => {
      const { data, dims } = results[name] as Tensor;
      if (sizeOf(dims.filter((size) => size > 0)) <= outputValuesMax) return { data, dims };
      throw new GuestTrap("input", `the output ${name} has more than ${outputValuesMax} values`);
    });
  }

  release(): Promise<void> {
    return this.#session.release();
  }
}

/** Only an error that the runtime has reported itself leaves its memory consistent. */
function isReported(error: unknown): boolean {
  return errorDetail(error).includes("ERROR_CODE");
}

/** @throws GuestTrap if expressions cannot give an input, or cannot read any output */
function signatureOf({ inputMetadata, outputMetadata }: InferenceSession, graph: GraphFacts): Signature {
  const isSupported = ({ type }: TensorSpec): boolean => elementTypes.includes(type);
  const [declared, all] = [inputMetadata.map(specOf), outputMetadata.map(specOf)];
  const { shapelessInputs, handlesMissing } = graph;
  const inputs = declared.map((spec) => ({
    ...spec,
    hasAnyRank: shapelessInputs.includes(spec.name),
    handlesMissing: handlesMissing.get(spec.name) ?? [],
  }));
  const outputs = all.filter(isSupported);
  const unsupported = outputs.length === 0 ? all[0] : inputs.find((input) => !isSupported(input));
  if (unsupported !== undefined) {
    throw new GuestTrap("trap", `${specText(unsupported)} is not a tensor of ${elementTypes.join(", ")}`);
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
  const [, given, supported] = /IR version: (\d+), max supported IR version: (\d+)/.exec(cause) ?? [];
  if (supported !== undefined) {
    const script = `import onnx; m = onnx.load('model.onnx'); m.ir_version = ${supported}; onnx.save(m, 'model.onnx')`;
    return `its IR version ${given} is too new for onnxruntime-web. Lower it with: python -c "${script}"`;
  }
  const [, domain, opset] = /support for domain (\S+) is till opset (\d+)/.exec(cause) ?? [];
  if (opset !== undefined)
    return `its opset is too new for onnxruntime-web. Export it with opset ${opset} of ${domain}, or lower`;
  const isOperator = /not a registered function|No Op registered|find an implementation/.test(cause);
  return isOperator ? `it uses an operator that onnxruntime-web lacks: ${cause}` : cause;
}

/** The runtime's error text, without the location in its C++ source. */
function causeOf(error: unknown): string {
  const text = errorDetail(error).replace(/^.*?ERROR_MESSAGE: /s, "");
  return text.replaceAll(/\/\S+\.(?:cc|h):\d+ [^(]*\([^)]*\)/g, "").trim();
}
