import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { temporaryFolder } from "../../../../test/kit/temporary-folder.ts";
import { silentLogger } from "../../../foundation/base/mod.ts";
import { createConfig } from "../../../foundation/config/mod.ts";
import { problemsInFiles } from "./check-files.ts";

it("a configuration check finds errors in flow files", async () => {
  const flows_dir = temporaryFolder("check-flows");
  writeFileSync(join(flows_dir, "readings.yaml"), 'from: ["a/#"]\nto: { connection: db, table: t, values: {} }\n');
  const problems = await problemsInFiles(createConfig({ flows_dir }), silentLogger);
  assert.match(
    problems.map(({ message }) => message).join(),
    /readings\.yaml: line 2: to\.connection: .*db\.yaml does not exist/,
  );
});

it("a check of the configuration finds certificates of the HTTP listener that are missing", async () => {
  const tls = { cert_file: "/nowhere/server.pem", key_file: "/nowhere/server.key" };
  const config = createConfig({ listeners: { mqtt: { addr: "127.0.0.1:0" }, http: { addr: "127.0.0.1:0", tls } } });
  const problems = await problemsInFiles(config, silentLogger);
  assert.deepEqual(
    problems.map(({ message }) => message),
    ["/nowhere/server.pem: there is no such file"],
  );
});
