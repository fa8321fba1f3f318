import assert from "node:assert/strict";
import { it } from "node:test";
import { readInput } from "./read-text-file.ts";

it("reading an endless input stops at the limit", async () => {
  await assert.rejects(readInput("/dev/zero", 2 ** 20), /expected at most 1 MiB/);
});
