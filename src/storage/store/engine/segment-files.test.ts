import assert from "node:assert/strict";
import { mkdirSync, rmSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { test } from "node:test";
import { testFolder } from "../../../../test/fixtures/store/journal-kind.ts";
import { KeySpace } from "../events/store-keys.ts";
import { readBlock, segmentsSchema, SegmentWriter } from "./segment-files.ts";

const firstSegment = "segment-00000001";

/** Writes two blocks of one stream and one block of another. Returns a function that reads all three. */
function writeBlocks(folder: string): () => (string | null)[] {
  using database = new DatabaseSync(":memory:");
  database.exec(segmentsSchema);
  const writer = new SegmentWriter(folder, database);
  const totals = { nextSegment: 1, segmentBytes: 0 };
  const pointers = [1, 1, 2].map((stream, index) => {
    const key = Buffer.of(KeySpace.block, 0, 0, 0, stream, index);
    return [key, Buffer.from(writer.append(key, Buffer.from(`block ${index}`), totals))] as const;
  });
  writer.sync();
  return () => pointers.map(([key, pointer]) => readBlock(folder, key, pointer)?.toString() ?? null);
}

test("a missing segment file loses only its own blocks", () => {
  using folder = testFolder();
  const read = writeBlocks(folder.path);
  rmSync(join(folder.path, firstSegment));
  assert.deepEqual(read(), [null, null, "block 2"]);
});

test("a truncated segment file loses only the incomplete block", () => {
  using folder = testFolder();
  const read = writeBlocks(folder.path);
  truncateSync(join(folder.path, firstSegment), 10);
  assert.deepEqual(read(), ["block 0", null, "block 2"]);
});

test("a read error other than a bad sector is reported, and does not count as a lost block", () => {
  using folder = testFolder();
  const read = writeBlocks(folder.path);
  rmSync(join(folder.path, firstSegment));
  mkdirSync(join(folder.path, firstSegment));
  assert.throws(read, { code: "EISDIR" });
});

test("a rewrite shares its segments neither with new blocks nor with the next rewrite", () => {
  using folder = testFolder();
  using database = new DatabaseSync(":memory:");
  database.exec(segmentsSchema);
  const writer = new SegmentWriter(folder.path, database);
  const totals = { nextSegment: 1, segmentBytes: 0 };
  const segments = [1, 8, 2, 9, 1].map((offset) => {
    const key = Buffer.of(KeySpace.block, 0, 0, 0, 1, offset);
    return writer.append(key, Buffer.from("block"), totals, offset < 8 ? "rewritten" : "new").readUInt32BE(1);
  });
  writer.sync();
  assert.deepEqual(segments, [1, 2, 1, 2, 3]);
});
