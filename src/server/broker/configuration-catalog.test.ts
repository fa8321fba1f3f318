import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { temporaryFolder } from "../../../test/kit/temporary-folder.ts";
import { createConfig } from "../../foundation/config/mod.ts";
import { ConfigurationCatalog } from "./configuration-catalog.ts";
import { literalSecretIn } from "./literal-secret.ts";

const flows_dir = temporaryFolder("catalog");
mkdirSync(join(flows_dir, "connections"));
writeFileSync(join(flows_dir, "connections/db.yaml"), "postgresql: { password: literal }\n");
writeFileSync(join(flows_dir, "copy.yaml"), "steps: [{ wasm: ./step.wasm }, { module: ./step.mjs }]\n");
const catalog = new ConfigurationCatalog(createConfig({ flows_dir }));

test("flows and WebAssembly modules are replicated, and connections are private", () => {
  assert.deepEqual(
    catalog.list().map(({ id, isPrivate = false }) => `${id} ${isPrivate}`),
    ["flows/copy false", "connections/db true", "flow-modules/step.wasm false"],
  );
});

test("another node can create only flows and connections in the flows directory", () => {
  assert.equal(catalog.creatable("flows/new")?.path, join(flows_dir, "new.yaml"));
  for (const id of ["flows/../new", "flows/connections/db", "flow-modules/new.wasm", "connections/../new", "access"]) {
    assert.equal(catalog.creatable(id), null, id);
  }
});

test("a connection from another node cannot read a variable that this node has not offered", () => {
  const refusalOf = (yaml: string): unknown =>
    catalog.creatable("connections/new")?.refusalOf?.(Buffer.from(yaml), null);
  assert.equal(refusalOf("http: { url: 'http://127.0.0.1:9' }"), null);
  assert.match(String(refusalOf("http: { url: 'http://127.0.0.1:9', signing_key: '${env:TOKEN}' }")), /api_offers/);
});

test("a flow from another node cannot add a script, or a module outside the flows directory", () => {
  const accepts = (step: string): boolean =>
    catalog.creatable("flows/new")?.refusalOf?.(Buffer.from(`steps: [{ ${step} }]`), null) === null;
  assert.ok(accepts("wasm: ./new.wasm"));
  const steps = ["wasm: ../a.wasm", "wasm: /a.wasm", "wasm: a.mjs", "wasm: a.wasm, shadow: ../b.wasm", "module: a.mjs"];
  for (const step of steps) assert.ok(!accepts(step), step);
});

test("literal secrets are found in options, constant headers and URLs, but not in expressions", () => {
  const find = (yaml: string): string | null => literalSecretIn(Buffer.from(yaml));
  assert.equal(find("steps: [{ options: { apiKey: abc } }]"), "steps.0.options.apiKey");
  assert.equal(find(`to: { headers: { Authorization: "'Bearer abc'" } }`), "to.headers.Authorization");
  assert.equal(find("steps: [{ options: { server: 'https://ann:pw@example.com' } }]"), "steps.0.options.server");
  assert.equal(find("steps: [{ select: { token: payload.token } }, { options: { tokenizer: words } }]"), null);
});

const localized = (id: string, content: string, current: string): string =>
  String(catalog.creatable(id)?.localize?.(Buffer.from(content), Buffer.from(current)));
const decoding = (file: string, topic = "a"): string =>
  `from: ${topic}\nsteps:\n  - decode:\n      protobuf: ${file}\n`;
const [original, copied] = ["/nowhere/schemas/a.proto", "../akasa-files/schemas/a.proto"];

test("a changed flow keeps this node's path of a file that a join has copied", () => {
  assert.equal(localized("flows/new", decoding(original, "b"), decoding(copied)), decoding(copied, "b"));
  assert.equal(localized("flows/new", decoding(copied, "b"), decoding(original)), decoding(original, "b"));
});

test("a flow that names another file gets that path", () => {
  for (const file of ["/nowhere/next/a.proto", "./schemas/a.proto"])
    assert.equal(localized("flows/new", decoding(file), decoding(copied)), decoding(file));
});

test("a connection keeps this node's path of a secret file", () => {
  const signing = (folder: string): string => `http:\n  signing_key: \${file:${folder}/key}\n`;
  assert.match(localized("connections/new", signing("/nowhere"), signing("../akasa-files")), /\.\.\/akasa-files\/key/);
});

test("a node does not apply a flow whose schema it lacks", () => {
  const refusal = catalog.creatable("flows/new")?.refusalOf?.(Buffer.from(decoding(original)), null);
  assert.match(String(refusal), /a\.proto: there is no such file/);
});

test("another node can create schemas only inside the managed directory", () => {
  const managed = new ConfigurationCatalog(createConfig({ data_dir: flows_dir, managed_files: true }));
  assert.equal(managed.creatable("schemas/rules/a.proto")?.path, join(flows_dir, "managed/rules/a.proto"));
  for (const id of ["schemas/../a.proto", "schemas//a.proto", "schemas/passwords"])
    assert.equal(managed.creatable(id), null, id);
});

test("a node does not apply the file of a configured rule whose schema it lacks", () => {
  const hooks = [{ module: "akasa:rule", options: { name: "guard", file: join(flows_dir, "guard.yaml") } }];
  const file = new ConfigurationCatalog(createConfig({ hooks })).list().find(({ id }) => id === "rules/guard/file");
  assert.match(String(file?.refusalOf?.(Buffer.from("decode: { protobuf: b.proto }"), null)), /there is no such file/);
});
