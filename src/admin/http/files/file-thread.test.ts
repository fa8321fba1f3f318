import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { temporaryFolder } from "../../../../test/kit/temporary-folder.ts";
import { systemClock } from "../../../foundation/base/mod.ts";
import { FileThread } from "./file-thread.ts";

it("files can be changed after a change that has ended its thread", async () => {
  const path = join(temporaryFolder("file-thread"), "text");
  writeFileSync(path, "x");
  const thread = new FileThread(systemClock);
  await assert.rejects(thread.call("no such change" as "readText", { path }), /is not a function/);
  for (let count = 0; count < 2; count++) assert.equal((await thread.call("readText", { path })).text, "x");
  await thread.close();
});

it("a change that is still queued at the close starts no new thread", async () => {
  const path = join(temporaryFolder("file-thread"), "text");
  writeFileSync(path, "x");
  const thread = new FileThread(systemClock);
  const refused = assert.rejects(thread.call("readText", { path }), /the broker is stopping/);
  await thread.close();
  await refused;
});
