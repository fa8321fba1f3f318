// Converts the values of expressions to tensors, and tensors to values. No value is truncated, padded or transposed.
import { withSummary } from "../../../foundation/base/mod.ts";
import { doubleOf, integerOf, isNumeric } from "../expressions/numbers.ts";
import { presentValue } from "../expressions/plain-value.ts";
import { hasRows, needsOneRow, type Shape, type Signature, sizeOf, specText, type TensorSpec } from "./signature.ts";

/** One value of a tensor. */
export type Element = number | bigint | string;

/** One input of a model, for one message. */
export interface InputTensor {
  readonly values: ArrayLike<Element>;
  readonly dims: readonly number[];
  /** True if the tensor lacks the first dimension of the input, so that it is one row of a batch. */
  readonly isRow: boolean;
}

/** All inputs for one message, in the order of the signature. */
export type ModelInput = readonly InputTensor[];

interface NumberArray extends ArrayLike<number | bigint> {
  set(values: ArrayLike<Element>, offset: number): void;
}

interface NumberType {
  readonly array: { new (source: never): unknown; readonly BYTES_PER_ELEMENT: number };
  readonly min: number | bigint;
  readonly max: number | bigint;
}

const numberTypes: Readonly<Record<string, NumberType>> = {
  float16: { array: Float16Array, min: -65_504, max: 65_504 },
  float32: { array: Float32Array, min: -3.4028235e38, max: 3.4028235e38 },
  float64: { array: Float64Array, min: -Number.MAX_VALUE, max: Number.MAX_VALUE },
  bool: { array: Uint8Array, min: 0, max: 1 },
  int8: { array: Int8Array, min: -128, max: 127 },
  uint8: { array: Uint8Array, min: 0, max: 255 },
  int16: { array: Int16Array, min: -32_768, max: 32_767 },
  uint16: { array: Uint16Array, min: 0, max: 65_535 },
  int32: { array: Int32Array, min: -(2 ** 31), max: 2 ** 31 - 1 },
  uint32: { array: Uint32Array, min: 0, max: 2 ** 32 - 1 },
  int64: { array: BigInt64Array, min: -(2n ** 63n), max: 2n ** 63n - 1n },
  uint64: { array: BigUint64Array, min: 0n, max: 2n ** 64n - 1n },
};

/** The element types that expressions can give and read. */
export const elementTypes: readonly string[] = [...Object.keys(numberTypes), "string"];

/**
 * Converts a value, a flat or nested list, or little-endian bytes.
 * @throws TypeError if the value does not fit the input. The text does not quote the value
 */
export function inputTensorOf(value: unknown, spec: TensorSpec, signature: Signature): InputTensor {
  const list = value instanceof Uint8Array ? numbersIn(value, spec) : value;
  const given: number[] = [];
  const rankMax = spec.hasAnyRank === true ? Infinity : spec.shape.length;
  for (let inner = list; Array.isArray(inner) && given.length <= rankMax; inner = inner[0]) {
    given.push(inner.length);
  }
  if (spec.hasAnyRank === true)
    return { values: elementsOf(flattened(list, given, spec), spec), dims: given, isRow: false };
  const isVector = spec.shape.length === 1 && spec.shape[0] === null && given.length > 0;
  const row = hasRows(spec, signature) && !isVector ? fitted(given, spec.shape.slice(1)) : null;
  // A flat list that is too long must not become several rows.
  const mayBeWhole = spec.shape[0] !== null || given.length === spec.shape.length;
  const dims = row ?? (mayBeWhole && !needsOneRow(spec, signature) ? fitted(given, spec.shape) : null);
  if (dims === null) throw mismatch(spec, given.length === 0 ? kindOf(list) : `the shape [${given.join(", ")}]`);
  const flat = given.length === 1 ? (list as unknown[]) : flattened(list, given, spec);
  return { values: elementsOf(flat, spec), dims, isRow: row !== null };
}

/** The dimensions of `shape` for a nested list of the size `given`; null if the list does not fit. */
function fitted(given: readonly number[], shape: Shape): readonly number[] | null {
  if (given.includes(0)) return null;
  if (given.length === shape.length && shape.every((size, at) => size === null || size === given[at])) return given;
  if (given.length > shape.length && given[0] === 1) return fitted(given.slice(1), shape);
  // Dimensions of size 1 may be omitted.
  const needed = shape.filter((size) => size !== 1);
  if (given.length === needed.length && needed.every((size, at) => size === null || size === given[at])) {
    let next = 0;
    return shape.map((size) => (size === 1 ? 1 : (given[next++] as number)));
  }
  if (given.length !== 1) return null;
  const [free, rest] = [shape.filter((size) => size === null).length, sizeOf(given) / sizeOf(shape)];
  const fits = free === 0 ? rest === 1 : free === 1 && Number.isInteger(rest);
  return fits ? shape.map((size) => size ?? rest) : null;
}

function flattened(value: unknown, dims: readonly number[], spec: TensorSpec): readonly unknown[] {
  let level = [value];
  for (const size of dims) {
    const next: unknown[] = [];
    for (const list of level) {
      if (!Array.isArray(list) || list.length !== size) throw mismatch(spec, "lists of different lengths");
      for (let at = 0; at < size; at++) next.push(list[at]);
    }
    level = next;
  }
  return level;
}

function numbersIn(bytes: Uint8Array, spec: TensorSpec): readonly unknown[] {
  const array = numberTypes[spec.type]?.array;
  if (array === undefined || bytes.length % array.BYTES_PER_ELEMENT !== 0)
    throw mismatch(spec, `${bytes.length} bytes`);
  // The copy is aligned.
  return Array.from(new array(new Uint8Array(bytes).buffer as never) as NumberArray);
}

/** @throws TypeError if the input cannot take one of the values */
export function elementsOf(values: readonly unknown[], spec: TensorSpec): readonly Element[] {
  if (spec.type === "float32" && areFloats(values)) return values;
  return values.map((given, index) => {
    const value = presentValue(given);
    const element = elementOf(value, spec.type);
    if (element !== null) return element;
    const isMissing = (value === null || Number.isNaN(value)) && spec.type.startsWith("float");
    const { handlesMissing: columns = [] } = spec;
    if (isMissing && columns[index % columns.length] === true) return Number.NaN;
    const kind = isNumeric(value) ? `a number that is not a valid ${spec.type}` : kindOf(value);
    throw mismatch(
      spec,
      `${kind} at index ${index}${isMissing ? "; a missing value needs a model with an imputer for its column" : ""}`,
    );
  });
}

/** True for the usual input, which needs no conversion. */
function areFloats(values: readonly unknown[]): values is readonly number[] {
  for (let at = 0; at < values.length; at++) {
    const value = values[at];
    if (typeof value !== "number" || !Number.isFinite(Math.fround(value))) return false;
  }
  return true;
}

/** Returns null if the element type cannot represent the value. */
export function elementOf(value: unknown, type: string): Element | null {
  const range = numberTypes[type];
  if (range === undefined) return typeof value === "string" ? value : null;
  const given = typeof value === "boolean" ? Number(value) : value;
  if (!isNumeric(given)) return null;
  let number: number | bigint | null = doubleOf(given);
  if (!type.startsWith("float") && !Number.isInteger(number)) return null;
  if (typeof range.max === "bigint") number = integerOf(given);
  return number !== null && number >= range.min && number <= range.max ? number : null;
}

function kindOf(value: unknown): string {
  if (value === null) return "null";
  if (isNumeric(value)) return "one number";
  if (Array.isArray(value)) return "a list";
  return typeof value === "object" ? "an object" : `a ${typeof value}`;
}

function mismatch(spec: TensorSpec, given: string): TypeError {
  return withSummary(new TypeError(`input: the model expects ${specText(spec)}, got ${given}`));
}

/** Concatenates tensors of one size. */
export function joined(tensors: readonly InputTensor[], type: string): ArrayLike<Element> {
  const array = numberTypes[type]?.array;
  if (array === undefined) return tensors.flatMap(({ values }) => Array.from(values));
  const size = tensors[0]?.values.length ?? 0;
  const data = new array((size * tensors.length) as never) as NumberArray;
  for (const [index, { values }] of tensors.entries()) data.set(values, index * size);
  return data;
}

/** The nested lists of the tensor that begins at `start`. Without dimensions, it is one value. */
export function valueOf(data: ArrayLike<Element>, type: string, dims: readonly number[], start = 0): unknown {
  const isInteger = type.includes("int");
  let at = start;
  const read = (depth: number): unknown => {
    const size = dims[depth];
    if (size === undefined) {
      const element = data[at++] as Element;
      if (type === "bool") return element !== 0;
      return isInteger ? BigInt(element) : element;
    }
    const list: unknown[] = [];
    while (list.length < size) list.push(read(depth + 1));
    return list;
  };
  return read(0);
}
