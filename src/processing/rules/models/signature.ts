// The inputs and outputs that a model declares.

/** `independent`: no test row's result depends on its neighbors, its position or the batch size. */
export type RowRelation = "independent" | "interacting" | "unknown";

/** The size of each dimension. Null: any size. */
export type Shape = readonly (number | null)[];

/** One input or output. */
export interface TensorSpec {
  readonly name: string;
  /** The element type, such as `float32`. */
  readonly type: string;
  readonly shape: Shape;
  /** True for an input that declares no shape. `shape` is then empty, as for a scalar. */
  readonly hasAnyRank?: boolean;
  /** For each index of the last dimension, whether the model handles NaN there. A single entry applies to all. */
  readonly handlesMissing?: readonly boolean[];
}

/** What a model takes and returns. */
export interface Signature {
  readonly inputs: readonly TensorSpec[];
  readonly outputs: readonly TensorSpec[];
  /** The outputs that are maps or sequences, which the runtime cannot return. */
  readonly unreadable: readonly string[];
  /** True if a test has shown that rows interact. The first dimension may then be a sequence within one message. */
  readonly rowsInteract?: boolean;
}

/** The number of values in a tensor, counting only dimensions of a fixed size. */
export function sizeOf(shape: Shape): number {
  let count = 1;
  for (const size of shape) count *= size ?? 1;
  return count;
}

/** True if the first dimension of this input may count messages. A message then gives the other dimensions. */
export function hasRows({ shape }: TensorSpec, { outputs }: Signature): boolean {
  const [first] = shape;
  return first === null || first === 1 || (shape.length > 1 && outputs.every((output) => output.shape[0] === first));
}

/** True if a message must give exactly one row. Several rows would turn a label into a list, and so mislead a guard. */
export function needsOneRow({ shape }: TensorSpec, { outputs, rowsInteract = false }: Signature): boolean {
  return shape[0] === null && shape.length > 1 && !rowsInteract && outputs.some((output) => output.shape[0] === null);
}

/** Such as `samples float32[?, 128]`. */
export function specText({ name, type, shape, hasAnyRank = false }: TensorSpec): string {
  if (hasAnyRank) return `${name} ${type}[...]`;
  return `${name} ${type}[${shape.map((size) => size ?? "?").join(", ")}]`;
}

/** Such as `samples float32[?, 128] -> score float32[?, 1]`. */
export function signatureText({ inputs, outputs }: Signature): string {
  return `${inputs.map(specText).join(", ")} -> ${outputs.map(specText).join(", ")}`;
}
