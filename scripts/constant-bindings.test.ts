import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { temporaryFolder } from "../test/kit/temporary-folder.ts";
import { withConstantBindings } from "./constant-bindings.ts";

const provider = `const text = "größe 😀 var A = class {}";
var Box = class { text = text; };
export { Box as a, Box as b, text };`;

const consumer = `import { a as Box, text } from "./provider.mjs";
const found = [Box.name, new Box().text];
export { found, text as forwarded };`;

test("rewritten chunks export the same names and values", async () => {
  const folder = temporaryFolder("chunks");
  writeFileSync(join(folder, "provider.mjs"), withConstantBindings(provider));
  writeFileSync(join(folder, "consumer.mjs"), withConstantBindings(consumer));
  const exported = (await import(pathToFileURL(join(folder, "consumer.mjs")).href)) as object;
  const text = "größe 😀 var A = class {}";
  assert.deepEqual({ ...exported }, { found: ["Box", text], forwarded: text });
});

test("classes and imports become local constants", () => {
  assert.match(withConstantBindings(provider), /^const Box = class/m);
  assert.match(withConstantBindings(consumer), /const Box = Box\$imported/);
});

test("an exported variable fails the build", () => {
  for (const declaration of ["let count = 0", "var count"]) {
    assert.throws(() => withConstantBindings(`${declaration}; export { count };`), /count is exported/);
  }
});
