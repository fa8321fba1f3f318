// Builds versions of Akasa as users get them, with the native transport, whose buffers decide what a slow reader loses.
import { execFileSync, spawnSync } from "node:child_process";
import { hash } from "node:crypto";
import { cpSync, existsSync, mkdirSync, readFileSync, renameSync, rmSync, symlinkSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { extractCommit } from "../../scripts/compatibility/check-out.ts";
import { cliFile } from "../../scripts/compatibility/source-layout.ts";
import { isBuildCurrent } from "../../scripts/current-build.ts";
import { provideNativeTransport } from "../../scripts/native-transport.ts";
import { SkipTest } from "./skip-test.ts";

/** A broker to compare. */
export interface Version {
  /** `here`, `mosquitto` or a commit. */
  readonly name: string;
  /** The entry point of Akasa's command line; null for mosquitto. */
  readonly main: string | null;
}

export const mosquittoProgram = "/usr/sbin/mosquitto";

const root = join(import.meta.dirname, "../..");
/** A build uses the libraries of a checkout, so checkouts with the same libraries share their builds. */
const libraries = hash("sha256", readFileSync(join(root, "package-lock.json"))).slice(0, 12);
const cache = join(homedir(), ".cache/akasa-tests/builds", libraries);

function runScript(cwd: string, ...args: string[]): void {
  execFileSync(process.execPath, args, { cwd, env: { ...process.env, TEST_PROGRAM: undefined } });
}

function builtMain(folder: string): string {
  return cliFile(folder, "main.ts").replace(join(folder, "src"), join(folder, "dist")).replace(/ts$/, "js");
}

function buildCommit(name: string): string {
  const { status, stdout } = spawnSync("git", ["rev-parse", "--verify", `${name}^{commit}`], { cwd: root });
  if (status !== 0) throw new SkipTest(`the git history does not contain commit ${name}`);
  const folder = join(cache, stdout.toString().trim());
  if (existsSync(folder)) {
    // The checkout that made the build may be gone.
    const link = join(folder, `node_modules.${process.pid}`);
    symlinkSync(join(root, "node_modules"), link);
    renameSync(link, join(folder, "node_modules"));
    return folder;
  }
  process.stdout.write(`building ${name}\n`);
  const unfinished = `${folder}.${process.pid}`;
  mkdirSync(unfinished, { recursive: true });
  try {
    extractCommit(name, unfinished);
    const hasSameAddon = spawnSync("git", ["diff", "--quiet", name, "--", "native"], { cwd: root }).status === 0;
    if (hasSameAddon) cpSync(join(root, "native/.build"), join(unfinished, "native/.build"), { recursive: true });
    else runScript(unfinished, "native/install.js");
    // These are the steps of scripts/build.ts except the dashboard, whose stamp is in the shared node_modules.
    runScript(unfinished, "node_modules/typescript/bin/tsc", "-p", "tsconfig.build.json", "--noCheck");
    runScript(unfinished, "--eval", 'import("./scripts/bundle.ts").then(({ bundle }) => bundle())');
    // Another process may have been faster.
    if (!existsSync(folder)) renameSync(unfinished, folder);
  } finally {
    rmSync(unfinished, { recursive: true, force: true });
  }
  return folder;
}

/** Builds a version, unless its build is current. @throws SkipTest if this machine lacks the version */
export function provideVersion(name: string): Version {
  if (name === "mosquitto") {
    if (!existsSync(mosquittoProgram)) throw new SkipTest("mosquitto is not installed (Debian package mosquitto)");
    return { name, main: null };
  }
  provideNativeTransport();
  if (name !== "here") return { name, main: builtMain(buildCommit(name)) };
  // In the queue of the test runner, other tests are running the build.
  if (process.env["TEST_PROGRAM"] !== "build" && !isBuildCurrent()) runScript(root, "scripts/build.ts");
  return { name, main: builtMain(root) };
}

/** True if the version is a commit from before `commit`. */
export function predates({ name, main }: Version, commit: string): boolean {
  if (main === null || name === "here") return false;
  return spawnSync("git", ["merge-base", "--is-ancestor", commit, name], { cwd: root }).status === 1;
}
