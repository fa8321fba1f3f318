import assert from "node:assert/strict";
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { temporaryFolder } from "../test/kit/temporary-folder.ts";
import { pruneDeclarations } from "./prune-declarations.ts";

it("only the declarations that an entry point reaches are kept", () => {
  const folder = temporaryFolder("declarations");
  const [a, b, c, d] = ["a", "b", "c", "d"].map((name) => JSON.stringify(`./${name}.ts`));
  const files = {
    a: `export * from ${b};\n/** import ${d} */`,
    b: `type C = import(${c}).C;`,
    c: `import ${a};`,
    d: "",
  };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, `${name}.d.ts`), text);
  pruneDeclarations(folder, ["a.d.ts"]);
  assert.deepEqual(readdirSync(folder), ["a.d.ts", "b.d.ts", "c.d.ts"]);
});
