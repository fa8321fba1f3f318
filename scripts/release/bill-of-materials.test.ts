import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { temporaryFolder } from "../../test/kit/temporary-folder.ts";
import { buildDashboard } from "../build-dashboard.ts";
import { writeBillOfMaterials } from "./bill-of-materials.ts";
import { version } from "./run.ts";

it("the bill of materials lists the libraries of the broker and the dashboard, but no build tools", async () => {
  process.env["SOURCE_DATE_EPOCH"] = "1";
  process.env["NODE_ENV"] = "production";
  const folder = temporaryFolder("bill-of-materials");
  await buildDashboard();
  writeBillOfMaterials(folder);
  const text = readFileSync(join(folder, `akasa-${version()}.cdx.json`), "utf8");
  const names = new Set((JSON.parse(text) as { components: { name: string }[] }).components.map(({ name }) => name));
  const contained = ["fastify", "node", "etcd", "preact", "uplot", "@lezer/common", "@fontsource-variable/inter"];
  assert.deepEqual(
    [...contained, "vite", "typescript"].filter((name) => names.has(name)),
    contained,
  );
});
