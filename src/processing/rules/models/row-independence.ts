// Tests whether a model may run several messages in one call. A dynamic first dimension does not show that: it may be
// the time axis, and dynamic quantization scales each row by the range of the whole batch.
import { isDeepStrictEqual } from "node:util";

import { SeededRandom } from "../../../foundation/base/mod.ts";
import type { ModelOutput } from "./model-call.ts";
import type { ModelSession } from "./model-session.ts";
import { type RowRelation, sizeOf, type TensorSpec } from "./signature.ts";
import { type Element, elementOf, type ModelInput } from "./tensors.ts";

/** The size of the largest test batch. */
const rowsMax = 64;

/** A larger row, such as a photo, costs far more than the call. */
const rowValuesMax = 16_384;

/** The size of the other dynamic dimensions in the test. */
const freeSize = 32;

/** The value ranges of the rows whose results are compared. */
const ranges = [
  [-1, 1],
  [0, 1],
  [0, 10],
  [-10, 10],
  [0, 100],
  [-0.1, 0.1],
  [0, 1000],
  [0, 3],
] as const;

/** The values of neighbors. Extremes cross any threshold, and NaN spreads through any sum. */
const extremes = [0, 1, -1, 1e4, -1e4, 1e30, -1e30, Number.NaN];

/** The runtime adds in another order for a single row. */
const tolerance = 1e-4;

/** Runs test rows alone and in batches. Rejects if the model fails on them. */
export async function testRows(session: ModelSession): Promise<RowRelation> {
  const { inputs } = session.signature;
  const isTestable = (spec: TensorSpec): boolean =>
    spec.shape[0] === null && spec.type !== "string" && sizeOf(dimsOf(spec)) <= rowValuesMax;
  if (!inputs.every(isTestable)) return "unknown";
  const random = new SeededRandom(1);
  const rowOf = async (next: () => number): Promise<readonly [ModelInput, ModelOutput | undefined]> => {
    const run = async (integerMax: number): ReturnType<typeof rowOf> => {
      const row = inputs.map((spec) => {
        const dims = dimsOf(spec);
        const values = Array.from({ length: sizeOf(dims) }, () => testElement(next(), spec.type, integerMax));
        return { values, dims, isRow: true };
      });
      return [row, (await session.run([row]))[0]];
    };
    // An integer is often an index into a small table.
    return run(Infinity).catch(() => run(1));
  };
  const rows: ModelInput[] = [];
  const alone: unknown[] = [];
  const addRow = async (next: () => number): Promise<void> => {
    const [row, output] = await rowOf(next);
    rows.push(row);
    alone.push(output);
  };
  for (const [min, max] of [...ranges, ...ranges]) await addRow(() => min + ((max - min) * random.below(1000)) / 1000);
  // Equal results would hide an interaction. They are common if the model expects values such as a pressure in pascals.
  const isConstant = (): boolean => alone.every((output) => isDeepStrictEqual(output, alone[0]));
  while (isConstant() && rows.length < rowsMax)
    await addRow(() => (random.below(2001) - 1000) * 10 ** (random.below(12) - 4));
  // A kernel, as in a support vector machine, responds only near its training data.
  if (isConstant() && !session.graph.hasOnlyRowOperators) return "unknown";
  const full = await session.run(Array.from({ length: rowsMax }, (_, at) => rows[at % rows.length] as ModelInput));
  if (!full.every((output, at) => isClose(output, alone[at % rows.length]))) return "interacting";
  let expected: readonly ModelOutput[] | undefined;
  for (const value of extremes) {
    const [neighbor] = await rowOf(() => value);
    const results = (await session.run([neighbor, ...rows, neighbor])).slice(1, -1);
    // At the same position in a batch of the same size, not even the rounding may differ.
    if (!isDeepStrictEqual(results, (expected ??= results))) return "interacting";
  }
  return "independent";
}

function dimsOf({ shape }: TensorSpec): readonly number[] {
  return shape.slice(1).map((size) => size ?? freeSize);
}

function testElement(value: number, type: string, integerMax: number): Element {
  if (type.startsWith("float")) return value;
  return elementOf(Math.min(Math.round(Math.abs(value)), integerMax), type) ?? (elementOf(1, type) as Element);
}

function isClose(one: unknown, other: unknown, scale = 0): boolean {
  if (Array.isArray(one) && Array.isArray(other)) {
    let largest = 0;
    for (const value of one) if (Number.isFinite(value)) largest = Math.max(largest, Math.abs(value as number));
    return one.length === other.length && one.every((value, at) => isClose(value, other[at], largest));
  }
  if (Object.is(one, other)) return true;
  return typeof one === "number" && typeof other === "number" && Math.abs(one - other) <= tolerance * scale + 1e-7;
}
