import assert from "node:assert/strict";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { temporaryFolder } from "../../../../test/kit/temporary-folder.ts";
import { beginRestore } from "./restore-folder.ts";

test("a cluster restore accepts a directory with managed files, and keeps them across attempts", async () => {
  const path = temporaryFolder("restore");
  mkdirSync(join(path, "managed"));
  writeFileSync(join(path, "managed/passwords"), "users");
  await beginRestore(path);
  await beginRestore(path);
  assert.equal(readFileSync(join(path, "managed/passwords"), "utf8"), "users");
});
