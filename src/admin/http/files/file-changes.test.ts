import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { temporaryFolder } from "../../../../test/kit/temporary-folder.ts";
import { fileChanges } from "./file-changes.ts";

it("a ban file never grows beyond what the broker reads: bans that have ended go, and one too many is refused", () => {
  const path = join(temporaryFolder("full-bans"), "bans");
  const full = `# ${"x".repeat(8 * 1024 * 1024 - 100)}\n`;
  writeFileSync(path, `${full}client old until 2020-01-01T00:00:00Z\n`);
  fileChanges.putBan({ path, ban: { kind: "client", name: "new", until: null } });
  assert.equal(readFileSync(path, "utf8"), `${full}client new\n`);
  const ban = { kind: "client", name: "n".repeat(200), until: null } as const;
  assert.throws(() => fileChanges.putBan({ path, ban }), /is full; remove other bans first/);
  assert.equal(readFileSync(path, "utf8"), `${full}client new\n`);
});
