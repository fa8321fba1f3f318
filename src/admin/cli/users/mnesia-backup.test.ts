import assert from "node:assert/strict";
import { test } from "node:test";
import { termsOfBackup } from "./mnesia-backup.ts";

test("a row with too many values is refused", () => {
  const [fileHeader, itemHeader, longList, emptyList] = ["0102030463584d0b", "0000000062574c4183", "6c00040000", "6a"];
  const file = Buffer.from(fileHeader + itemHeader + longList + emptyList.repeat(0x4_00_01), "hex");
  assert.throws(() => [...termsOfBackup(file)], /too many values/);
});
