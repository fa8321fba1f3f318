import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { temporaryFolder } from "../../../../test/kit/temporary-folder.ts";
import { hasMemberData } from "./member-config.ts";

test("a file of a desktop is not taken for the write-ahead log of an etcd member", async () => {
  const path = temporaryFolder("member");
  const log = join(path, "member", "wal");
  mkdirSync(log, { recursive: true });
  writeFileSync(join(log, ".DS_Store"), "");
  assert.equal(await hasMemberData(path), false);
  writeFileSync(join(log, "0000000000000000-0000000000000000.wal"), "");
  assert.equal(await hasMemberData(path), true);
});
