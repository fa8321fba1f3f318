import assert from "node:assert/strict";
import { mkdirSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { testFolder } from "../contract/journal-kind.ts";
import { DiskReserve } from "./disk-reserve.ts";

it("a reserve that cannot be created uses no space", async () => {
  using folder = testFolder();
  const reserve = new DiskReserve(folder.path, join(folder.path, "db"));
  await reserve.keep();
  assert.deepEqual(readdirSync(folder.path), ["RESERVE"]);
  assert.ok(((await reserve.release()) ?? 0) > 0);
  // Something stands where it is to be.
  mkdirSync(join(folder.path, "RESERVE"));
  await reserve.keep();
  assert.deepEqual(readdirSync(folder.path), ["RESERVE"]);
});
