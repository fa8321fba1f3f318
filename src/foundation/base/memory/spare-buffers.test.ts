import assert from "node:assert/strict";
import { test } from "node:test";
import { SpareBuffers } from "./spare-buffers.ts";

test("memory that was given back is used again for another size that fits", () => {
  const spare = new SpareBuffers();
  const first = spare.make(100_000);
  spare.give(first);
  assert.equal(spare.make(110_000), first);
  assert.notEqual(spare.make(110_000), first);
});

test("a buffer has at most a quarter more than was asked for", () => {
  const spare = new SpareBuffers();
  for (let size = 5000; size <= 1 << 24; size = Math.ceil(size * 1.07)) {
    const { length } = spare.make(size);
    assert.ok(length >= size && length <= size * 1.25, `${length} bytes for ${size}`);
  }
});

test("a buffer that was given away is not reused, even while it is still being sent", () => {
  const spare = new SpareBuffers();
  const [first, second] = [spare.make(100_000), spare.make(100_000)];
  spare.lend(second);
  for (const buffer of [first, second]) {
    assert.equal(spare.transfer(buffer), true);
    spare.takeBack(buffer);
    spare.give(buffer);
    assert.equal(spare.transfer(buffer), false);
  }
  assert.equal(spare.bytes, 0);
});

test("a buffer that is still being read is not reused", () => {
  const spare = new SpareBuffers();
  const first = spare.make(100_000);
  spare.part(first);
  spare.give(first);
  assert.equal(spare.bytes, 0);
});

test("memory that was lent is used again when it has come back", () => {
  const spare = new SpareBuffers();
  const first = spare.make(100_000);
  assert.equal(spare.lend(first), true);
  assert.equal(spare.lend(first), true);
  spare.give(first);
  assert.equal(spare.bytes, 0);
  spare.takeBack(first);
  assert.equal(spare.make(100_000), first);
  assert.equal(spare.lend(Buffer.alloc(1 << 17)), false);
});

test("memory from elsewhere is left alone", () => {
  const spare = new SpareBuffers();
  spare.give(Buffer.alloc(1 << 17));
  assert.equal(spare.bytes, 0);
});

test("no more than 16 MiB are kept, and nothing larger", () => {
  const spare = new SpareBuffers();
  const made = Array.from({ length: 20 }, () => spare.make(1 << 20));
  for (const buffer of made) spare.give(buffer);
  spare.give(spare.make((1 << 24) + 1));
  assert.equal(spare.bytes, 1 << 24);
});

test("small buffers are made as they are asked for", () => {
  const spare = new SpareBuffers();
  const small = spare.make(20);
  assert.equal(small.length, 20);
  assert.ok(!spare.has(small));
});
