import assert from "node:assert/strict";
import { test } from "node:test";
import { gzipSync } from "node:zlib";
import { filesOfArchive } from "./tar-archive.ts";

function read(name: string, size: string): Promise<unknown> {
  const header = (name.padEnd(124, "\0") + size).padEnd(512, "\0");
  return filesOfArchive(gzipSync(header), [/users/], /rules/).next();
}

test("an archive with a truncated file is refused", async () => {
  await assert.rejects(read("users", "7"), /expected a complete tar archive/);
});

test("an archive with an invalid file size is refused", async () => {
  await assert.rejects(read("other", "x"), /expected a complete tar archive/);
});
