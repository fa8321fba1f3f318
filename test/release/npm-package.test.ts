import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { run } from "../kit/mod.ts";
import { publishAfterAcmeInit } from "../system/listeners/acme-init.ts";
import { scenario } from "../system/kit/scenario.ts";
import { UserFolder } from "../system/kit/user-folder.ts";
import { installationIn, servesFirstDevice } from "./first-device.ts";
import { guide, npmProject } from "./npm-project.ts";
import { withBuild } from "./released.ts";

scenario(
  "the npm package installs without a compiler, and serves a device",
  async () => {
    using folder = new UserFolder([join(await npmProject(), "node_modules/.bin/akasa")]);
    await servesFirstDevice(installationIn(folder));
  },
  withBuild,
);

scenario(
  "three commands lead from the installed package to a device that publishes with a certificate from an ACME CA",
  async () => publishAfterAcmeInit([join(await npmProject(), "node_modules/.bin/akasa")]),
  withBuild,
);

scenario(
  "the guide's example type-checks in a new TypeScript project, and knows what a payload is",
  async () => {
    const project = join(await npmProject(), "typed");
    mkdirSync(project);
    const [, example = ""] = /```ts\n(import \{ createBroker.*?)```/s.exec(guide) ?? [];
    writeFileSync(join(project, "program.ts"), example);
    const compiler = join(import.meta.dirname, "../../node_modules/typescript/bin/tsc");
    process.chdir(project);
    const compile = (...words: string[]) => run(process.execPath, [compiler, ...words]).finished;
    for (const words of ["--init", "--noEmit"]) {
      const { exitCode, output, errors } = await compile(words);
      assert.equal(exitCode, 0, output + errors);
    }
    // Of a payload without a type this could be said.
    const wrong = 'await broker.subscribe("a", ({ payload }) => {\n  payload satisfies number;\n});\n';
    writeFileSync("program.ts", `${example}\n${wrong}`);
    assert.match((await compile("--noEmit")).output, /does not satisfy the expected type 'number'/);
  },
  withBuild,
);
