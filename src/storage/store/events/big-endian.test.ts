import assert from "node:assert/strict";
import { test } from "node:test";
import { numberAt, setUint16, setUint32 } from "./big-endian.ts";

test("numbers around every power of two are written and read as Buffer does", () => {
  const [written, expected] = [Buffer.alloc(8), Buffer.alloc(8)];
  for (let bits = 0; bits < 48; bits++) {
    for (const value of [2 ** bits - 1, 2 ** bits, 2 ** (bits + 1) - 1]) {
      expected.writeUIntBE(value, 1, 6);
      setUint16(written, 1, value / 2 ** 32);
      setUint32(written, 3, value);
      assert.deepEqual([written, numberAt(expected, 1)], [expected, value]);
    }
  }
});

test("a truncated number is an error", () => {
  assert.throws(() => numberAt(Buffer.alloc(6), 1), RangeError);
});
