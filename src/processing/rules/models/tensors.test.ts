import assert from "node:assert/strict";
import { it } from "node:test";

import { parseJson } from "../../../foundation/base/mod.ts";
import type { Shape } from "./signature.ts";
import { type InputTensor, inputTensorOf } from "./tensors.ts";

function convert(value: string | Buffer, shape: Shape, type = "float32"): InputTensor {
  const spec = { name: "x", type, shape };
  const signature = { inputs: [spec], outputs: [spec], unreadable: [] };
  return inputTensorOf(typeof value === "string" ? parseJson(value) : value, spec, signature);
}

it("a row may be flat or nested, and may omit dimensions of size 1", () => {
  for (const json of ["[1,2,3,4]", "[[1,2],[3,4]]", "[[[1],[2]],[[3],[4]]]", "[[[[1],[2]],[[3],[4]]]]"]) {
    assert.deepEqual(convert(json, [null, 2, 2, 1]), { values: [1, 2, 3, 4], dims: [2, 2, 1], isRow: true });
  }
  assert.deepEqual(convert("[1,2,3,4,5,6]", [null, null, 3]).dims, [2, 3]);
  assert.deepEqual(convert("7", [null, 1]).dims, [1]);
});

it("a message gives several rows only as a sequence, whose rows interact", () => {
  assert.throws(() => convert("[[1],[2]]", [null, 1]), /got the shape \[2, 1\]/);
  const spec = { name: "x", type: "float32", shape: [null, 1] };
  const signature = { inputs: [spec], outputs: [spec], unreadable: [], rowsInteract: true };
  assert.deepEqual(inputTensorOf([[1], [2]], spec, signature), { values: [1, 2], dims: [2, 1], isRow: false });
  assert.equal(convert("[1]", [null]).isRow, false);
});

it("an input is never padded, transposed or coerced", () => {
  for (const [json, problem] of [
    ["[1,2,3,4,5]", /expects x float32\[\?, 2, 3\], got the shape \[5\]/],
    ["[1,2,3,4,5,6,1,2,3,4,5,6]", /shape \[12\]/],
    ["[[1,2],[3,4],[5,6]]", /shape \[3, 2\]/],
    ["[[1,2,3],[4,5]]", /different lengths/],
    ["[]", /shape \[0\]/],
    ['[1,2,"3",4,5,6]', /a string at index 2/],
    ["[1,2,3,null,5,6]", /null at index 3/],
    ["[1e39,2,3,4,5,6]", /not a valid float32/],
  ] as const) {
    assert.throws(() => convert(json, [null, 2, 3]), problem);
  }
});

it("an integer input is exact or rejected", () => {
  assert.deepEqual(convert("9007199254740993", [null], "int64").values, [9_007_199_254_740_993n]);
  for (const json of ["256", "-1", "1.5"]) assert.throws(() => convert(json, [null], "uint8"), /not a valid uint8/);
});

it("bytes are little-endian values of the input's type, at any offset", () => {
  assert.deepEqual(convert(Buffer.from([9, 1, 0, 255, 255]).subarray(1), [null, 2], "int16").values, [1, -1]);
  assert.throws(() => convert(Buffer.alloc(3), [null, 2], "int16"), /got 3 bytes/);
});

it("a missing value is NaN for a model with an imputer", () => {
  const spec = { name: "x", type: "float32", shape: [null, 1], handlesMissing: [true] };
  for (const value of [[null], Buffer.from(Float32Array.of(Number.NaN).buffer)]) {
    assert.deepEqual(inputTensorOf(value, spec, { inputs: [spec], outputs: [spec], unreadable: [] }).values, [
      Number.NaN,
    ]);
  }
});
