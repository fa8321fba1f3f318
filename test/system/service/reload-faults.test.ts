import assert from "node:assert/strict";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { textModule } from "../../fixtures/rules/text-module.ts";
import { startTestApi } from "../../kit/api-under-test.ts";
import { RawClient, temporaryFolder } from "../../kit/mod.ts";
import { eventually } from "../cluster/cluster-processes.ts";

const files = {
  "a.proto": 'syntax = "proto3"; message A { int32 a = 1; }',
  "step.mjs": "export function run(messages) { return messages; }",
  "step.wasm": textModule({}),
};

it("/health reports modules and .proto files that fail to reload, until they are corrected or unused", async () => {
  const flows_dir = temporaryFolder("reload-faults");
  const write = (name: string, content: string | Uint8Array): void => writeFileSync(join(flows_dir, name), content);
  for (const [name, content] of Object.entries(files)) write(name, content);
  const decode = { protobuf: join(flows_dir, "a.proto") };
  const steps = [{ decode }, { module: "./step.mjs" }, { wasm: "./step.wasm" }];
  write("f.yaml", JSON.stringify({ from: ["in"], steps, to: { topic: "'out'" } }));
  const hooks = [{ module: "akasa:rule", options: { filter: "other", decode, select: "payload" } }];
  await using api = await startTestApi({ flows_dir, hooks, durability: "local", data_dir: temporaryFolder("faults") });
  const client = await RawClient.connected(api.admin, 5);
  await client.subscribe("out");
  const flows = async (): Promise<void> => {
    client.publish("in", Buffer.from([8, 1]));
    assert.equal(String((await client.receive()).payload), '{"a":1}');
  };
  const reports = (expected: readonly RegExp[]): Promise<void> =>
    eventually(async () => {
      const text = await (await fetch(`${api.admin.url}/health`)).text();
      const subjects = [...new Set(text.match(/[^"]*(?=: reload failed)/g))].filter(Boolean).toSorted();
      assert.equal(subjects.length, expected.length, text);
      for (const pattern of expected) assert.match(subjects.join("\n"), pattern);
    });
  await flows();
  for (const name of Object.keys(files)) write(name, "not valid {");
  const modules = [/^flow f: flow module/m];
  await reports([/^\.proto file/m, /^flow f: \.proto file/m, ...modules]);
  await flows();
  for (const name of ["a.proto", "step.mjs"] as const) write(name, files[name]);
  await reports(modules);
  rmSync(join(flows_dir, "f.yaml"));
  await reports([]);
});
