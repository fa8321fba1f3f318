import assert from "node:assert/strict";
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { startTestApi } from "../../../../test/kit/api-under-test.ts";
import { temporaryFolder } from "../../../../test/kit/temporary-folder.ts";

it("an upload writes no file beside a rule outside rules_dir", async () => {
  const folder = temporaryFolder("module-files");
  const file = join(folder, "limit.yaml");
  writeFileSync(file, "filter: plant/#\n");
  await using api = await startTestApi({ hooks: [{ module: "akasa:rule", options: { name: "limit", file } }] });
  const headers = { authorization: `Bearer ${api.keys.admin}`, "content-type": "application/octet-stream" };
  const url = new URL("/api/v1/rules/limit/files/data", api.admin.url);
  const response = await fetch(url, { method: "PUT", headers, body: "data" });
  assert.match(await response.text(), /is defined under `hooks`/);
  assert.deepEqual(readdirSync(folder), ["limit.yaml"]);
});
