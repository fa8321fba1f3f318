import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";

import { temporaryFolder } from "../../../../test/kit/temporary-folder.ts";
import { systemReason } from "./system-reason.ts";

it("the reason for an unreadable file distinguishes a missing file from a missing folder", () => {
  const folder = temporaryFolder("reason");
  const reasonFor = (file: string): string => {
    try {
      return readFileSync(join(folder, file), "utf8");
    } catch (error) {
      return systemReason(error);
    }
  };
  assert.equal(reasonFor("none"), "ENOENT: there is no such file");
  assert.equal(reasonFor("none/none"), "ENOENT: its folder does not exist");
});
