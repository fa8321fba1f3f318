import assert from "node:assert/strict";
import { it } from "node:test";
import { crc32 } from "node:zlib";
import { checksumBytes, sealValue, ValueCopier } from "./value-checksum.ts";

const key = Buffer.from("key");
const values = Array.from({ length: 300 }, (_, size) => Buffer.alloc(size + 1, `${size} välue`));

it("the checksum of a value of any size is its CRC-32", () => {
  for (const value of values) assert.equal(sealValue(Buffer.alloc(0), value).readUInt32BE(value.length), crc32(value));
});

it("a copier stores the same bytes as sealValue", () => {
  for (const value of values) {
    const target = Buffer.alloc(3 + value.length + checksumBytes);
    new ValueCopier().between(value, target).seal(key, 0, value.length, 3);
    assert.deepEqual(target.subarray(3), sealValue(key, value));
  }
});

it("a copier returns an intact value, and rejects a flipped bit in any byte", () => {
  for (const value of values) {
    const entry = Buffer.concat([key, sealValue(key, value)]);
    const target = Buffer.alloc(value.length);
    const copier = new ValueCopier().between(entry, target);
    for (const [at, byte] of entry.entries()) {
      entry[at] = byte ^ (1 << (value.length % 8));
      assert.equal(copier.open(0, key.length, entry.length, 0), false);
      entry[at] = byte;
    }
    assert.equal(copier.open(0, key.length, entry.length, 0), true);
    assert.deepEqual(target, value);
  }
});
