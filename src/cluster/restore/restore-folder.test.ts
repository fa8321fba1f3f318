import assert from "node:assert/strict";
import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { temporaryFolder } from "../../../test/kit/temporary-folder.ts";
import { beginRestore, commitRestore } from "./restore-folder.ts";

test("a restore accepts a new volume, even if a NAS indexes the directories meanwhile", async () => {
  const path = temporaryFolder("volume");
  for (const name of ["lost+found", "@eaDir/index"]) mkdirSync(join(path, name), { recursive: true });
  const staged = await beginRestore(path);
  mkdirSync(join(staged, "@eaDir"));
  writeFileSync(join(staged, "FORMAT"), "");
  await commitRestore(path, staged);
  assert.deepEqual(readdirSync(path).toSorted(), ["@eaDir", "FORMAT", "RESTORED", "lost+found"]);
});
