import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { startTestAdmin } from "../../../../test/kit/admin-under-test.ts";
import { temporaryFolder } from "../../../../test/kit/temporary-folder.ts";
import { createConfig } from "../../../foundation/config/mod.ts";
import { makeApiKey } from "./api-keys.ts";

it("metrics_require_key serves /metrics only to a key without a tenant, and leaves /health open", async () => {
  const [viewer, customer] = [makeApiKey("scraper", "viewer"), makeApiKey("customer", "operator", "acme")];
  const keys_file = join(temporaryFolder("metrics"), "keys");
  writeFileSync(keys_file, `${viewer.line}\n${customer.line}\n`);
  await using admin = await startTestAdmin({ listeners: { http: { keys_file, metrics_require_key: true } } });
  for (const [path, key, status] of [
    ["/metrics", null, 401],
    ["/metrics", "wrong", 401],
    ["/metrics", customer.key, 403],
    ["/metrics?tenant=acme", customer.key, 403],
    ["/metrics", viewer.key, 200],
    ["/health", null, 200],
  ] as const) {
    const response = await fetch(admin.url + path, { headers: key === null ? {} : { authorization: `Bearer ${key}` } });
    const hasMetrics = (await response.text()).includes("akasa_build_info");
    assert.deepEqual([response.status, hasMetrics], [status, key === viewer.key], path);
  }
});

it("metrics_require_key is rejected without a key file", () => {
  const listeners = { mqtt: { addr: "127.0.0.1:0" }, http: { addr: "127.0.0.1:0", metrics_require_key: true } };
  assert.throws(() => createConfig({ listeners }), /keys_file or managed_files/);
});
