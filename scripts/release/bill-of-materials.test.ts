import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { temporaryFolder } from "../../test/kit/temporary-folder.ts";
import { buildDashboard } from "../build-dashboard.ts";
import { writeBillOfMaterials } from "./bill-of-materials.ts";
import { version } from "./run.ts";

async function componentNames(options: { readonly hasEtcd: boolean }): Promise<Set<string>> {
  process.env["SOURCE_DATE_EPOCH"] = "1";
  process.env["NODE_ENV"] = "production";
  const folder = temporaryFolder("bill-of-materials");
  await buildDashboard();
  writeBillOfMaterials({ output: folder, ...options });
  const text = readFileSync(join(folder, `akasa-${version()}.cdx.json`), "utf8");
  return new Set((JSON.parse(text) as { components: { name: string }[] }).components.map(({ name }) => name));
}

it("the bill of materials lists the libraries of the broker and the dashboard, but no build tools", async () => {
  const names = await componentNames({ hasEtcd: true });
  const contained = ["fastify", "node", "etcd", "preact", "uplot", "@lezer/common", "@fontsource-variable/inter"];
  assert.deepEqual(
    [...contained, "vite", "typescript"].filter((name) => names.has(name)),
    contained,
  );
});

it("the bill of materials omits etcd if no artifact contains it", async () => {
  const names = await componentNames({ hasEtcd: false });
  assert.deepEqual([names.has("node"), names.has("etcd")], [true, false]);
});
