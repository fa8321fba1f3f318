import assert from "node:assert/strict";
import { test } from "node:test";
import { BatchWriter } from "./batch-writer.ts";
import { SpareBatches } from "./spare-batches.ts";

test("a batch that is copied immediately leaves its memory to the next batch", () => {
  const writer = new BatchWriter();
  const { buffer } = writer.bytes;
  for (const value of [7, 8]) {
    writer.byte(value);
    const view = writer.view();
    assert.deepEqual([...view], [value]);
    assert.equal(view.buffer, buffer);
  }
  assert.equal(writer.view().length, 0);
});

test("a batch is written in the memory of one that was read", () => {
  const spare = new SpareBatches();
  const writer = new BatchWriter(spare);
  const read = new ArrayBuffer(8192);
  spare.giveBack(read);
  writer.byte(1);
  writer.take();
  writer.byte(2);
  const batch = writer.take();
  assert.equal(batch.buffer, read);
  assert.deepEqual([...batch], [2]);
  assert.notEqual(writer.bytes.buffer, read, "it is given away once");
});

test("a small batch takes no large memory along, and only so much memory is kept", () => {
  const spare = new SpareBatches();
  spare.giveBack(new ArrayBuffer(200_000));
  assert.equal(spare.take(4096).length, 4096);
  assert.equal(spare.take(100_000).length, 200_000);
  spare.giveBack(new ArrayBuffer(1_000_000));
  assert.equal(spare.take(900_000).length, 900_000);
  for (let count = 0; count < 100; count++) spare.giveBack(new ArrayBuffer(5000));
  const lengths = Array.from({ length: 100 }, () => spare.take(4096).length);
  assert.equal(lengths.filter((length) => length === 5000).length, 16);
});

test("buffers that the pool does not keep are freed, and heartbeats displace nothing", () => {
  const spare = new SpareBatches();
  const buffers = [new ArrayBuffer(1_000_000), ...Array.from({ length: 17 }, () => new ArrayBuffer(5000))];
  for (const buffer of [...buffers, new ArrayBuffer(12)]) spare.giveBack(buffer);
  assert.deepEqual(
    buffers.flatMap(({ detached }, index) => (detached ? [index] : [])),
    [0, 1],
  );
});

test("a batch that grows keeps its records, and frees its old buffer", () => {
  const writer = new BatchWriter();
  const { buffer } = writer.bytes;
  writer.byte(7);
  writer.reserve(100_000);
  assert.deepEqual([[...writer.take()], buffer.detached], [[7], true]);
});
