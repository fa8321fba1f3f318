import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { run } from "../../kit/mod.ts";
import { scenario } from "../../system/kit/scenario.ts";
import { asksAboutScripts, folder, guide, installs, npm, npmProject, pnpm, yarn } from "../npm-project.ts";
import { released, withBuild } from "../released.ts";

scenario(
  "the package installs with npm, pnpm and yarn without a compiler, and serves",
  async () => {
    const tarball = await released(/\.tgz$/);
    const size = Number(
      /unpackedSize": (\d+)/.exec(
        execFileSync("npm", ["pack", "--dry-run", "--json", tarball], { encoding: "utf8" }),
      )?.[1],
    );
    assert.ok(size < 20_000_000, `${size} bytes unpacked`);
    await npmProject();
    assert.doesNotMatch(await installs("pnpm", tarball, pnpm), asksAboutScripts);
    await installs("yarn", tarball, yarn);
  },
  withBuild,
);

scenario(
  "Node.js 20 and 22 say how to get a newer one, when the broker is started and when a program imports it",
  async () => {
    process.chdir(await npmProject());
    const program = "program.js";
    writeFileSync(program, 'import { createBroker } from "akasa";\ncreateBroker();\n');
    for (const version of ["20", "22"]) {
      for (const words of [["node_modules/akasa/bin/akasa.js", "start"], [program]]) {
        const old = ["exec", "--yes", `--package=node@${version}`, "--", "node", ...words];
        const { exitCode, errors } = await run("npm", old, withBuild).finished;
        assert.equal(exitCode, 1, errors);
        assert.match(errors, new RegExp(`needs Node\\.js 24\\.7 or newer, and this is ${version}\\.`));
        assert.match(errors, /npm install node@26/);
      }
    }
  },
  withBuild,
);

scenario(
  "npm and pnpm install Akasa from the address of its git repository, as the guide says",
  async () => {
    const address = `git+file://${join(import.meta.dirname, "../../..")}`;
    const [, example = ""] = /^npm install .*(git\+\S+)$/m.exec(guide) ?? [];
    await installs("git-npm", address, [...npm, "--allow-git=root"]);
    const [, allowed = ""] = /```yaml\n(allowBuilds:.*?)```/s.exec(guide) ?? [];
    mkdirSync(join(folder, "git-pnpm"));
    writeFileSync(join(folder, "git-pnpm/pnpm-workspace.yaml"), allowed.replace(example, address));
    await installs("git-pnpm", address, pnpm);
  },
  withBuild,
);
