import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { temporaryFolder } from "../../../../test/kit/temporary-folder.ts";
import { ManualClock, silentLogger } from "../../../foundation/base/mod.ts";
import { openBearer } from "./bearer.ts";

test("a bearer token is the same in every form in which editors save it", async () => {
  const file = join(temporaryFolder("bearer"), "token");
  const text = "\uFEFFtoken.of-somebody\r\n \r\n";
  for (const bytes of [Buffer.from(text), Buffer.from(text, "utf16le"), Buffer.from(text, "utf16le").swap16()]) {
    writeFileSync(file, bytes);
    const bearer = await openBearer(file, { clock: new ManualClock(), logger: silentLogger });
    assert.equal(bearer.content, "token.of-somebody");
    bearer.close();
  }
});
