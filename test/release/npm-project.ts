import assert from "node:assert/strict";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { RawClient, run, temporaryFolder } from "../kit/mod.ts";
import { released } from "./released.ts";

/** Holds the projects of this process. */
export const folder: string = temporaryFolder("release-npm");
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
export async function installs(name: string, source: string, install: readonly string[]): Promise<string> {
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

/** The installation commands of the package managers. */
export const npm: readonly string[] = ["npm", "install", "--no-audit", "--no-fund", "--prefer-offline"];
export const pnpm: readonly string[] = ["npm", "exec", "--yes", "--package=pnpm@12", "--", "pnpm", "add"];
export const yarn: readonly string[] = ["npm", "exec", "--yes", "--package=yarn@1", "--", "yarn", "add"];

/** What npm and pnpm say of packages with scripts that nobody has allowed or forbidden. */
export const asksAboutScripts: RegExp = /install-scripts|ignored build/i;

/** The text of the page about embedding. */
export const guide: string = readFileSync(join(import.meta.dirname, "../../docs/guide/embedding.md"), "utf8");

/** A project that has the package, for what is tried with it; made by the first test that needs one. */
export async function npmProject(): Promise<string> {
  const project = join(folder, "npm");
  if (!existsSync(project)) assert.doesNotMatch(await installs("npm", await released(/\.tgz$/), npm), asksAboutScripts);
  return project;
}
