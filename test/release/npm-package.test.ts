import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { RawClient, run, temporaryFolder } from "../kit/mod.ts";
import { publishAfterAcmeInit } from "../system/acme-init.ts";
import { scenario } from "../system/scenario.ts";
import { released } from "./released.ts";

const folder = temporaryFolder("release-npm");
const minutes = 60_000;

/** The command that the installation has made carries a message, over the native transport. */
async function serves(project: string): Promise<void> {
  const command = join(project, "node_modules/.bin/akasa");
  process.env["AKASA_LISTENERS_MQTT_ADDR"] = "127.0.0.1:0";
  process.env["AKASA_DURABILITY"] = "memory";
  await using broker = run(command, ["start"]);
  await broker.line(/transport=(io_uring|epoll)/);
  const port = Number(/127\.0\.0\.1:(\d+)/.exec(await broker.line(/listening/))?.[1]);
  const client = await RawClient.connected({ host: "127.0.0.1", port, adopt: () => {} }, 5);
  await client.subscribe("a");
  client.publish("a", "hello");
  assert.equal((await client.receive()).payload.toString(), "hello");
  client.close();
}

/** Installs with a program of its own language, in a project of its own; answers what that has said. */
async function installs(name: string, source: string, install: readonly string[]): Promise<string> {
  const project = join(folder, name);
  mkdirSync(project, { recursive: true });
  writeFileSync(join(project, "package.json"), '{"name":"user","version":"1.0.0","type":"module"}');
  process.chdir(project);
  const [program = "", ...words] = install;
  const { exitCode, output, errors } = await run(program, [...words, source], { within: 10 * minutes }).finished;
  assert.equal(exitCode, 0, output + errors);
  assert.ok(existsSync(join(project, "node_modules/akasa/dist/mod.js")));
  await serves(project);
  return output + errors;
}

const npm = ["npm", "install", "--no-audit", "--no-fund", "--prefer-offline"];
const pnpm = ["npm", "exec", "--yes", "--package=pnpm@12", "--", "pnpm", "add"];
const yarn = ["npm", "exec", "--yes", "--package=yarn@1", "--", "yarn", "add"];

/** What npm and pnpm say of packages with scripts that nobody has allowed or forbidden. */
const asksAboutScripts = /install-scripts|ignored build/i;

const guide = ["guide/embedding.md", "reference/topics/embedding.md"]
  .map((page) => readFileSync(join(import.meta.dirname, "../../docs", page), "utf8"))
  .join("\n");

/** A project that has the package, for what is tried with it; made by the first test that needs one. */
async function npmProject(): Promise<string> {
  const project = join(folder, "npm");
  if (!existsSync(project)) assert.doesNotMatch(await installs("npm", released(/\.tgz$/), npm), asksAboutScripts);
  return project;
}

scenario(
  "the package installs with npm, pnpm and yarn without a compiler, and serves",
  async () => {
    const tarball = released(/\.tgz$/);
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
  { within: 20 * minutes },
);

scenario(
  "three commands lead from the installed package to a device that publishes with a certificate from an ACME CA",
  async () => publishAfterAcmeInit([join(await npmProject(), "node_modules/.bin/akasa")]),
  { within: 20 * minutes },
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
        const { exitCode, errors } = await run("npm", old, { within: 10 * minutes }).finished;
        assert.equal(exitCode, 1, errors);
        assert.match(errors, new RegExp(`needs Node\\.js 24\\.7 or newer, and this is ${version}\\.`));
        assert.match(errors, /npm install node@26/);
      }
    }
  },
  { within: 20 * minutes },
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
  { within: 20 * minutes },
);

scenario(
  "npm and pnpm install Akasa from the address of its git repository, as the guide says",
  async () => {
    const address = `git+file://${join(import.meta.dirname, "../..")}`;
    const [, example = ""] = /^npm install .*(git\+\S+)$/m.exec(guide) ?? [];
    await installs("git-npm", address, [...npm, "--allow-git=root"]);
    const [, allowed = ""] = /```yaml\n(allowBuilds:.*?)```/s.exec(guide) ?? [];
    mkdirSync(join(folder, "git-pnpm"));
    writeFileSync(join(folder, "git-pnpm/pnpm-workspace.yaml"), allowed.replace(example, address));
    await installs("git-pnpm", address, pnpm);
  },
  { within: 20 * minutes },
);
