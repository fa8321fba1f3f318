import { randomUUID } from "node:crypto";
import { existsSync, mkdirSync, renameSync, rmSync, symlinkSync } from "node:fs";
import { homedir } from "node:os";
import { basename, delimiter, join } from "node:path";
import { run } from "./real-clients.ts";

const cache = join(homedir(), ".cache/akasa-tests/tools");

/** The folder of an installed package, or the reason why it could not be installed. */
export type CachedTool =
  | { readonly ok: true; readonly folder: string }
  | { readonly ok: false; readonly error: string };

/** Installs one version of an npm package into the user's cache, unless it is there. Runs no install scripts. */
export async function cachedTool(name: string, version: string): Promise<CachedTool> {
  const prefix = join(cache, `${name}-${version}`);
  const folder = join(prefix, "node_modules", name);
  if (existsSync(folder)) return { ok: true, folder };
  // Renamed when complete, so that an interrupted installation is never used.
  const staging = `${prefix}-${randomUUID()}`;
  mkdirSync(staging, { recursive: true });
  try {
    const flags = ["--ignore-scripts", "--no-audit", "--no-fund", "--prefer-offline", "--loglevel=error"];
    const args = ["install", "--prefix", staging, `${name}@${version}`, ...flags];
    const { exitCode, errors } = await run("npm", args, { within: 180_000 }).finished;
    if (exitCode !== 0) throw new Error(errors);
    if (!existsSync(folder)) renameSync(staging, prefix);
    return { ok: true, folder };
  } catch (error) {
    const [reason] = String(error).split("\n");
    return { ok: false, error: `${name}@${version} could not be installed: ${reason}` };
  } finally {
    rmSync(staging, { recursive: true, force: true });
  }
}

/** Installs a conda-forge package into the user's cache with micromamba, unless it is there. */
export async function cachedCondaTool(name: string): Promise<CachedTool> {
  const folder = join(cache, `conda-${name}`);
  if (existsSync(folder)) return { ok: true, folder };
  if (!(process.env["PATH"] ?? "").split(delimiter).some((path) => existsSync(join(path, "micromamba")))) {
    return { ok: false, error: `${name} could not be installed from conda-forge: micromamba is not on the PATH` };
  }
  // A conda environment cannot be moved, so a link marks it as complete.
  const prefix = `${folder}-${randomUUID()}`;
  mkdirSync(cache, { recursive: true });
  try {
    const args = ["create", "-y", "-p", prefix, "-c", "conda-forge", name];
    const { exitCode, errors } = await run("micromamba", args, { within: 300_000 }).finished;
    if (exitCode !== 0) throw new Error(errors);
    symlinkSync(basename(prefix), folder);
    return { ok: true, folder };
  } catch (error) {
    rmSync(prefix, { recursive: true, force: true });
    // Another test process was faster.
    if (existsSync(folder)) return { ok: true, folder };
    const [reason] = String(error).split("\n");
    return { ok: false, error: `${name} could not be installed from conda-forge: ${reason}` };
  }
}
