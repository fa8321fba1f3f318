// Finds the installed versions of etcd. Members are compatible by their minor version: the 7 of 3.7.5.
import { execFile } from "node:child_process";
import { readdir, realpath } from "node:fs/promises";
import { delimiter, dirname, isAbsolute, join } from "node:path";
import { promisify } from "node:util";
import { AkasaError, fileSignature, systemClock } from "../../../foundation/base/mod.ts";
import { inheritedVariables } from "./etcd-variables.ts";

/** An etcd executable. */
export interface EtcdProgram {
  readonly path: string;
  /** Such as `3.7.5`. */
  readonly version: string;
  readonly minor: number;
}

/** The oldest supported minor version. */
export const oldestMinor = 4;

/** The minor version that Akasa ships. A newer version is used only if it is requested, or if there is no other. */
export const currentMinor = 7;

/** Where an operator gets etcd. */
export const installAdvice = "copy etcd from https://github.com/etcd-io/etcd/releases to /usr/local/bin";

/** The minor version of a supported etcd. Null for anything else, such as the 3.0.0 of an undecided cluster. */
export function minorOf(version: unknown): number | null {
  const minor = typeof version === "string" ? Number(/^3\.(\d+)(?:\.|$)/.exec(version)?.[1]) : 0;
  return minor >= oldestMinor ? minor : null;
}

/** Sorts versions from old to new. */
export function compareVersions(one: string, other: string): number {
  const patchOf = (version: string): number => Number(version.split(".")[2] ?? 0);
  return (minorOf(one) ?? 0) - (minorOf(other) ?? 0) || patchOf(one) - patchOf(other);
}

/**
 * Finds the programs named `etcd` or `etcd-3.N` in the PATH and beside Akasa's executable.
 * @returns the newest program of each minor version, from old to new
 * @throws AkasaError `config_invalid` if there is no usable program
 */
export async function findEtcdPrograms(): Promise<readonly EtcdProgram[]> {
  const found: EtcdProgram[] = [];
  let problem = "is not in the PATH";
  for (const path of await candidatePaths()) {
    try {
      const version = await versionOf(path);
      const minor = minorOf(version);
      if (minor === null) problem = `${version} is too old`;
      else found.push({ path, version, minor });
    } catch (error) {
      problem = `failed to run (${String(error).trim()})`;
    }
  }
  if (found.length === 0) {
    const source = `${installAdvice}; Debian's older etcd-server also works`;
    const advice = `install etcd 3.${currentMinor} (${source}), or set cluster.etcd to an external cluster`;
    throw new AkasaError("config_invalid", `cluster.etcd: not set, and etcd ${problem}: ${advice}`);
  }
  found.sort((one, other) => compareVersions(one.version, other.version));
  const newest = new Map(found.map((program) => [program.minor, program]));
  return [...newest.values()];
}

/** A start needs the versions several times, and each answer costs a process. */
const knownVersions = new Map<string, { readonly signature: string; readonly version: string; readonly at: number }>();

/** A wrapper script can select another version without changing. */
const knownMilliseconds = 30_000;

async function versionOf(path: string): Promise<string> {
  const [known, signature] = [knownVersions.get(path), await fileSignature(path)];
  if (known?.signature === signature && systemClock.now() - known.at < knownMilliseconds) return known.version;
  const { stdout } = await promisify(execFile)(path, ["--version"], { env: inheritedVariables("platform") });
  const [version = ""] = /\d+\.\d+\.\d+/.exec(stdout) ?? [];
  knownVersions.set(path, { signature, version, at: systemClock.now() });
  return version;
}

async function candidatePaths(): Promise<string[]> {
  const listed = [...(process.env["PATH"] ?? "").split(delimiter), dirname(process.execPath)].filter(isAbsolute);
  const folders = new Set(await Promise.all(listed.map((folder) => realpath(folder).catch(() => folder))));
  const paths = Array.from(folders, async (folder) => {
    const names = await readdir(folder).catch(() => []);
    return names.filter((name) => /^etcd(?:-3\.\d+)?(?:\.exe)?$/.test(name)).map((name) => join(folder, name));
  });
  return (await Promise.all(paths)).flat();
}
