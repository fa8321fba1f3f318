import assert from "node:assert/strict";
import { test } from "node:test";
import { withConstantBindings } from "./constant-bindings.ts";

const load = (code: string) => import(`data:text/javascript,${encodeURIComponent(withConstantBindings(code))}`);

test("a function can still be called before its declaration", async () => {
  const { a } = await load(
    'const text = "µs 😀" + later();\n// why\nfunction later() { return 1; }\nexport { text as a };',
  );
  assert.equal(a, "µs 😀1");
});

test("a class keeps its name and its identity under two exported names", async () => {
  const { a, b } = await load("var Queue = class {};\nexport { Queue as a, Queue as b };");
  assert.deepEqual([a.name, a === b], ["Queue", true]);
});

test("only imports of other chunks are copied", () => {
  const code = withConstantBindings('import { Worker } from "node:worker_threads";\nimport { t as a } from "./a.js";');
  assert.deepEqual(code.match(/const .*/g), ["const a = a$in;"]);
});

test("an exported variable fails the build", () => {
  assert.throws(() => withConstantBindings("let count = 0;\nexport { count };"), /count is exported/);
});
