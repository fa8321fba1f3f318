import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { assertYields } from "../../../test/kit/count-work.ts";
import { temporaryFolder } from "../../../test/kit/temporary-folder.ts";
import { changesBetween, readConfigInThread } from "./read-config.ts";
import { useBuiltThreads } from "../../../test/kit/built-threads.ts";

useBuiltThreads();

const file = join(temporaryFolder("read-config"), "akasa.yaml");

function write(users: number, salt: string, more = ""): void {
  const hash = "ab".repeat(32);
  const user = (index: number): string =>
    `  user${index}: { hashed_password: ${hash}, salt: ${salt}, iterations: 4096 }\n`;
  writeFileSync(file, `scram_users:\n${Array.from({ length: users }, (_, index) => user(index)).join("")}${more}`);
}

test("clients are served while a configuration with thousands of users is read again, and changes are found", async () => {
  write(3000, "ab".repeat(16));
  const before = await readConfigInThread(file);
  write(3000, "cd".repeat(16), "max_sessions: 7\n");
  let after = before;
  const read = async (): Promise<void> => void (after = await readConfigInThread(file));
  await assertYields(read);
  assert.deepEqual(changesBetween(before, after), ["max_sessions", "scram_users"]);
  assert.deepEqual(changesBetween(after, after), []);
});

test("an error is reported as at startup, and as a configuration error", async () => {
  writeFileSync(file, "max_sessionss: 7\n");
  const message = /line 1: max_sessionss: unknown key; did you mean max_sessions\?/;
  await assert.rejects(readConfigInThread(file), { code: "config_invalid", message });
});
