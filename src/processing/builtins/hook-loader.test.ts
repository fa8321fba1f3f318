import assert from "node:assert/strict";
import { mkdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, it } from "node:test";

import { loadHookModules } from "./hook-loader.ts";
import type { HookBroker, Message } from "../../mqtt/hooks/mod.ts";
import { assertYields } from "../../../test/kit/count-work.ts";
import { temporaryFolder } from "../../../test/kit/temporary-folder.ts";

let generation = 0;

/** Loads one module and answers the payload that its `beforePublish` gives a message. */
async function payloadBy(from: string, module: string, options?: Record<string, unknown>): Promise<unknown> {
  const reference = options === undefined ? { module, from } : { module, from, options };
  const [loaded] = await loadHookModules([reference], `test-${++generation}`);
  const message = { payload: "" };
  await loaded?.hooks.beforePublish?.(message as unknown as Message, null as unknown as HookBroker);
  return message.payload;
}

function folderWith(files: Readonly<Record<string, string>>): string {
  return write(temporaryFolder("hooks"), files);
}

function write(folder: string, files: Readonly<Record<string, string>>): string {
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(join(folder, name, ".."), { recursive: true });
    writeFileSync(join(folder, name), text);
  }
  return folder;
}

const sets = (payload: string): string => `{ beforePublish(message) { message.payload = ${payload}; } }`;

describe("a module of hooks", () => {
  it("is found from the folder of the configuration, in TypeScript, ECMAScript and CommonJS", async () => {
    const folder = folderWith({
      "typed.ts": `export const hooks = { beforePublish(message: { payload: string }): void { message.payload = "ts"; } };`,
      "sub/plain.js": `export default ${sets(`"js"`)};`,
      "package.json": `{ "type": "module" }`,
      "old.cjs": `module.exports = ${sets(`"cjs"`)};`,
    });
    assert.equal(await payloadBy(folder, "./typed.ts"), "ts");
    assert.equal(await payloadBy(folder, "./sub/plain.js"), "js");
    assert.equal(await payloadBy(folder, "./old.cjs"), "cjs");
    assert.equal(await payloadBy(tmpdir(), join(folder, "typed.ts")), "ts");
  });

  it("may be a package that is installed there, also one for import only", async () => {
    const folder = folderWith({
      "node_modules/my-hooks/package.json": `{ "name": "my-hooks", "type": "module", "exports": { "import": "./x.js" } }`,
      "node_modules/my-hooks/x.js": `export const hooks = ${sets(`"package"`)};`,
    });
    assert.equal(await payloadBy(folder, "my-hooks"), "package");
  });

  it("may export a function, which gets the options", async () => {
    const folder = folderWith({ "made.mjs": `export default async ({ text }) => (${sets("text")});` });
    assert.equal(await payloadBy(folder, "./made.mjs", { text: "given" }), "given");
  });

  it("imports akasa, wherever it lies", async () => {
    const folder = folderWith({
      "typed.ts": `import { defineHooks } from "akasa"; export const hooks = defineHooks(${sets(`"with akasa"`)});`,
    });
    assert.equal(await payloadBy(folder, "./typed.ts"), "with akasa");
  });

  it("is reloaded each time, together with its relative imports", async () => {
    const folder = folderWith({
      "main.mjs": `import { text } from "./inner.mjs"; export const hooks = ${sets("text")};`,
      "inner.mjs": `export const text = "before";`,
      "old.cjs": `module.exports = ${sets(`"before"`)};`,
    });
    assert.equal(await payloadBy(folder, "./main.mjs"), "before");
    assert.equal(await payloadBy(folder, "./old.cjs"), "before");
    writeFileSync(join(folder, "inner.mjs"), `export const text = "after";`);
    writeFileSync(join(folder, "old.cjs"), `module.exports = ${sets(`"after"`)};`);
    assert.equal(await payloadBy(folder, "./main.mjs"), "after");
    assert.equal(await payloadBy(folder, "./old.cjs"), "after");
  });

  for (const [what, files, module, told] of [
    ["that is not there", {}, "./none.ts", /^hooks: \.\/none\.ts: .*find/],
    ["that throws", { "x.mjs": `throw new Error("no licence");` }, "./x.mjs", /^hooks: \.\/x\.mjs: no licence$/],
    ["that exports nothing", { "x.mjs": "" }, "./x.mjs", /exports no hooks/],
    [
      "with a misspelled hook",
      { "x.mjs": "export default { beforePublsh() {} };" },
      "./x.mjs",
      /beforePublsh is not a hook point/,
    ],
    ["with a hook that is no function", { "x.mjs": "export default { deliver: 7 };" }, "./x.mjs", /deliver is not a/],
    ["that Akasa does not ship", {}, "akasa:nothing", /available: audit-log, auto-subscribe/],
  ] as const) {
    it(`${what} is reported with its name`, async () => {
      await assert.rejects(payloadBy(folderWith(files), module), { code: "hook_invalid", message: told });
    });
  }

  it("that takes no options must not be given any", async () => {
    const folder = folderWith({ "x.mjs": `export default ${sets("1")};` });
    await assert.rejects(payloadBy(folder, "./x.mjs", { a: 1 }), { code: "hook_invalid", message: /has options/ });
  });

  for (const [name, options, told] of [
    ["topic-rewrite", { rules: [] }, /rules: expected a list/],
    ["topic-rewrite", { rules: [{ filter: "a#", to: "b" }] }, /filter: expected a topic filter/],
    ["auto-subscribe", { subscriptions: [{ filter: "a", qos: 3 }] }, /qos: expected an integer from 0 to 2/],
    ["delayed-publish", { seconds: 1 }, /unknown option seconds; expected one of secondsMax/],
    ["payload-schema", { schemas: [{ filter: "a" }] }, /schema: expected a JSON Schema/],
    ["payload-schema", { schemas: [{ filter: "a", schema: { type: "nonsense" } }] }, /schema of a: .*type/],
    [
      "payload-schema",
      { schemas: [{ filter: "a", schema: { $schema: "http://json-schema.org/draft-04/schema#" } }] },
      /expected draft-06, draft-07, 2019-09 or 2020-12/,
    ],
    ["presence", { qos: "1" }, /qos: expected/],
    ["audit-log", { publish: 1 }, /publish: expected true or false/],
  ] as const) {
    it(`akasa:${name} reports an invalid option: ${JSON.stringify(options)}`, async () => {
      await assert.rejects(payloadBy(".", `akasa:${name}`, options), { code: "hook_invalid", message: told });
    });
  }
});

describe("a reload", () => {
  const esm = (specifier: string): string => `import text from "${specifier}"; export default ${sets("text")};`;
  const cjs = (specifier: string): string => `const text = require("${specifier}"); module.exports = ${sets("text")};`;
  const late = (text: string): string => `{ async beforePublish(message) { message.payload = ${text}; } }`;
  const link = (folder: string, name: string, target: string): void => {
    rmSync(join(folder, name), { force: true });
    symlinkSync(target, join(folder, name));
  };
  /** In each layout, the first file is the module, and VERSION reaches its hook. */
  const layouts: Readonly<Record<string, Readonly<Record<string, string>>>> = {
    "an ECMAScript module": { "main.mjs": `export default ${sets('"VERSION"')};` },
    "a CommonJS .js file": { "main.js": `module.exports = ${sets('"VERSION"')};` },
    "a chain of required files": {
      "main.cjs": cjs("./lib"),
      "lib/index.js": 'require("../main.cjs"); module.exports = require("../data");',
      "data.json": '"VERSION"',
    },
    "CommonJS below an ECMAScript module": {
      "main.mjs": esm("./a.js"),
      "a.js": 'module.exports = require("./b.js");',
      "b.js": 'module.exports = "VERSION";',
    },
    "a re-exported CommonJS file": {
      "main.js": 'module.exports = require("./a.js");',
      "a.js": `module.exports = ${sets('"VERSION"')};`,
    },
    "a CommonJS file in TypeScript": { "main.cts": cjs("./a.cts"), "a.cts": 'module.exports = "VERSION" as string;' },
    "imported JSON": {
      "main.mjs": `import text from "./a.json" with { type: "json" }; export default ${sets("text")};`,
      "a.json": '"VERSION"',
    },
    "a file of createRequire": {
      "main.mjs": `import { createRequire } from "node:module";
        const text = createRequire(import.meta.url)("./a.json"); export default ${sets("text")};`,
      "a.json": '"VERSION"',
    },
    "a file that a hook imports when it runs": {
      "main.mjs": `export default ${late('(await import("./a.mjs")).default')};`,
      "a.mjs": 'export default "VERSION";',
    },
    "a file that a hook requires when it runs": {
      "main.js": `module.exports = ${late('require("./a.js")')};`,
      "a.js": 'module.exports = "VERSION";',
    },
    "an alias of package.json": {
      "main.mjs": esm("#a"),
      "package.json": '{ "imports": { "#a": "./a.mjs" } }',
      "a.mjs": 'export default "VERSION";',
    },
  };
  const loadedOnce: typeof layouts = {
    "an imported package": {
      "main.mjs": esm("outer"),
      "node_modules/outer/index.js": 'module.exports = require("inner");',
      "node_modules/inner/index.js": 'module.exports = "VERSION";',
    },
    "a required package": { "main.js": cjs("lib"), "node_modules/lib/index.js": 'module.exports = "VERSION";' },
    "the entry point of a package": {
      "main.mjs": esm("lib"),
      "node_modules/lib/package.json": '{ "main": "VERSION.js" }',
      "node_modules/lib/one.js": 'module.exports = "one";',
      "node_modules/lib/two.js": 'module.exports = "two";',
    },
    "a required ECMAScript module": {
      "main.js": `const { text } = require("./a.mjs"); module.exports = ${sets("text")};`,
      "a.mjs": 'export const text = "VERSION";',
    },
  };
  const release = (folder: string, files: Readonly<Record<string, string>>, version: string): string =>
    write(
      folder,
      Object.fromEntries(Object.entries(files).map(([name, text]) => [name, text.replace("VERSION", version)])),
    );

  for (const [what, files] of Object.entries(layouts)) {
    it(`loads the new version of ${what}`, async () => {
      const folder = temporaryFolder("hooks");
      for (const version of ["one", "two", "three"]) {
        assert.equal(await payloadBy(release(folder, files, version), `./${Object.keys(files)[0]}`), version);
      }
    });
  }

  for (const [what, files] of Object.entries({ ...layouts, ...loadedOnce })) {
    it(`follows a moved link to ${what}`, async () => {
      const folder = temporaryFolder("hooks");
      for (const version of ["one", "two"]) {
        link(folder, "current", release(join(folder, version), files, version));
        assert.equal(await payloadBy(folder, `./current/${Object.keys(files)[0]}`), version);
      }
    });
  }

  for (const [what, files] of Object.entries(loadedOnce)) {
    it(`asks for a restart after a change of ${what}, but not after its reinstallation`, async () => {
      const [folder, module] = [temporaryFolder("hooks"), `./${Object.keys(files)[0]}`];
      assert.equal(await payloadBy(release(folder, files, "one"), module), "one");
      assert.equal(await payloadBy(release(folder, files, "one"), module), "one");
      await assert.rejects(payloadBy(release(folder, files, "two"), module), /needs a restart/);
      write(folder, { "bystander.mjs": `export default ${sets('"fine"')};` });
      assert.equal(await payloadBy(folder, "./bystander.mjs"), "fine");
    });
  }

  it("follows a moved link in an import, and in the directory of the configuration", async () => {
    const folder = folderWith({ "main.mjs": esm("./current/a.js"), "main.cjs": cjs("./current/a") });
    const files = {
      "a.js": 'module.exports = "VERSION";',
      "node_modules/my-hooks/index.js": cjs("../../a.js"),
    };
    for (const version of ["one", "two"]) {
      link(folder, "current", release(join(folder, version), files, version));
      assert.equal(await payloadBy(folder, "./main.mjs"), version);
      assert.equal(await payloadBy(folder, "./main.cjs"), version);
      assert.equal(await payloadBy(join(folder, "current"), "my-hooks"), version);
    }
  });

  it("asks for a restart if the link to a package has moved", async () => {
    const folder = folderWith({ "main.mjs": esm("lib"), "node_modules/.keep": "" });
    const files = { "package.json": "{}", "index.js": 'module.exports = "VERSION";' };
    link(folder, "node_modules/lib", release(join(folder, "one"), files, "one"));
    assert.equal(await payloadBy(folder, "./main.mjs"), "one");
    link(folder, "node_modules/lib", release(join(folder, "two"), files, "two"));
    await assert.rejects(payloadBy(folder, "./main.mjs"), /needs a restart/);
  });
});

it("clients are served while three hundred rules are loaded", async () => {
  const rule = { module: "akasa:rule", from: tmpdir(), options: { filter: "a", where: "payload.celsius > 80" } };
  const load = (count: number): Promise<unknown> =>
    loadHookModules(
      Array.from({ length: count }, () => rule),
      `test-${++generation}`,
    );
  await load(1);
  await assertYields(() => load(300));
});
