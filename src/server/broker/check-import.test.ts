import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { temporaryFolder } from "../../../test/kit/temporary-folder.ts";
import { createConfig } from "../../foundation/config/mod.ts";
import { ConfigurationCatalog } from "./configuration-catalog.ts";

function check(name: string, text: string): Promise<void> {
  const data_dir = temporaryFolder("import");
  const path = join(data_dir, "managed", name);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text);
  const catalog = new ConfigurationCatalog(createConfig({ data_dir, managed_files: true, auth: { enable: true } }));
  const file = catalog.list().find((each) => each.path === path && each.isManaged === true) ?? assert.fail(name);
  return catalog.checkImport(file, Buffer.from(text));
}

for (const name of ["access.acl", "passwords", "rules/limit.yaml", "device-ca/revoked", "device-ca/ca.crt"]) {
  test(`an invalid ${name} is not imported`, () =>
    assert.rejects(check(name, "no: such thing\n"), { code: /^(?:file_malformed|config_invalid|hook_invalid)$/ }));
}

test("a connection is imported only without a literal secret", async () => {
  const name = "flows/connections/web.yaml";
  await check(name, "\uFEFFhttp:\r\n  url: http://127.0.0.1:9\r\n");
  await assert.rejects(check(name, "http: { url: 'http://127.0.0.1:9', signing_key: abc }"), /replicate_secrets/);
});

test("a flow with a literal secret is not imported", () =>
  assert.rejects(check("flows/out.yaml", "steps: [{ options: { apiKey: abc } }]"), /looks like a secret/));
