// Joins the inputs of several messages for one call of a model, and divides the outputs among the messages.
import { GuestTrap } from "../wasm/guest.ts";
import { type Signature, sizeOf } from "./signature.ts";
import { type Element, type InputTensor, joined, type ModelInput, valueOf } from "./tensors.ts";

/** The values of a model's outputs for one message, in the order of the signature. */
export type ModelOutput = readonly unknown[];

/** An input or output of one call. */
export interface WholeTensor {
  readonly data: ArrayLike<Element>;
  readonly dims: readonly number[];
}

/** A model in this thread or in another thread. */
export interface CallableModel {
  readonly signature: Signature;
  /** Takes and returns tensors in the order of the signature. @throws GuestTrap if the model fails */
  infer(feeds: readonly WholeTensor[]): Promise<readonly WholeTensor[]>;
}

/** Runs the model once. Several inputs must be rows of the same dimensions. @throws GuestTrap if the model fails */
export async function callModel(model: CallableModel, inputs: readonly ModelInput[]): Promise<ModelOutput[]> {
  const feeds: WholeTensor[] = [];
  /** The declared first dimension of the inputs that are given as rows. */
  let batchSize: number | null | undefined;
  for (const [index, { type, shape }] of model.signature.inputs.entries()) {
    const tensors = inputs.map((input) => input[index] as InputTensor);
    const first = tensors[0] as InputTensor;
    if (first.isRow && (batchSize === undefined || batchSize === 1)) batchSize = shape[0];
    // A fixed batch is filled with copies, never with other messages.
    if (first.isRow) while (tensors.length < (shape[0] ?? 0)) tensors.push(first);
    feeds.push({ data: joined(tensors, type), dims: first.isRow ? [tensors.length, ...first.dims] : first.dims });
  }
  const results = await model.infer(feeds);
  const outputs = inputs.map((): unknown[] => []);
  for (const [index, { name, type, shape }] of model.signature.outputs.entries()) {
    const { data, dims } = results[index] as WholeTensor;
    const isBatch = (shape[0] ?? null) === batchSize && dims[0] === (batchSize ?? inputs.length);
    if (!isBatch && inputs.length > 1) throw new GuestTrap("input", `the output ${name} has no row per message`);
    const row = isBatch || (shape[0] === 1 && dims[0] === 1) ? dims.slice(1) : dims;
    const size = sizeOf(row);
    for (let at = 0; at < outputs.length; at++) outputs[at]?.push(valueOf(data, type, row, at * size));
  }
  return outputs;
}
