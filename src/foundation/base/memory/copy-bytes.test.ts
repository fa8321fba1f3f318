import assert from "node:assert/strict";
import { test } from "node:test";
import { copyBytes, writeShortText } from "./copy-bytes.ts";

test("bytes and strings of any length are written completely, with nothing after them", () => {
  const source = Buffer.from(Array.from({ length: 200 }, (_, index) => index));
  for (const length of [0, 1, 47, 48, 49, 150]) {
    const target = Buffer.alloc(200);
    assert.equal(copyBytes(target, 3, source, 5, 5 + length), 3 + length);
    assert.deepEqual(
      target,
      Buffer.concat([Buffer.alloc(3), source.subarray(5, 5 + length), Buffer.alloc(197 - length)]),
    );
  }
  for (const text of ["", "ann", "änn", "ann€", "😀", "x".repeat(60), `${"x".repeat(47)}ü`]) {
    const target = Buffer.alloc(200);
    const end = writeShortText(target, 2, text);
    assert.equal(target.toString("utf8", 2, end), text);
    assert.ok(target.subarray(end).every((byte) => byte === 0));
  }
});
