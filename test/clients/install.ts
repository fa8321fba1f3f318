// Installs the clients by name into node_modules/.cache. A client that cannot be installed skips its tests.
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { cachedCondaTool, type CachedTool } from "../kit/cached-tool.ts";
import { run, SkipTest } from "../kit/mod.ts";
import { patience } from "./brokers.ts";

const cache = join(import.meta.dirname, "../../node_modules/.cache/clients");

/** Returns the path of a file in programs/. */
export function programFile(name: string): string {
  return join(import.meta.dirname, "programs", name);
}

/** Returns the folder of an installed tool. @throws SkipTest if the installation failed */
export function folderOf(tool: CachedTool): string {
  if (!tool.ok) throw new SkipTest(tool.error);
  return tool.folder;
}

/** Returns a Python interpreter from conda-forge that has these PyPI packages. */
export async function pythonWith(version: string, packages: readonly string[]): Promise<string> {
  const python = join(folderOf(await cachedCondaTool(`python=${version}`)), "bin/python");
  const uv = join(folderOf(await cachedCondaTool("uv")), "bin/uv");
  const environment = await cached([version, ...packages], async (folder) => {
    await install(uv, ["venv", "--python", python, folder]);
    await install(uv, ["pip", "install", "--native-tls", "--python", folder, ...packages]);
  });
  return join(environment, "bin/python");
}

/** Returns a Java class path with a Maven artifact, given as `group:name:version`, and its dependencies. */
export async function classPathOf(artifact: string): Promise<string> {
  const [group, name, version] = artifact.split(":");
  const project = await cached([artifact], async (folder) => {
    const dependency = `<groupId>${group}</groupId><artifactId>${name}</artifactId><version>${version}</version>`;
    writeFileSync(
      join(folder, "pom.xml"),
      `<project><modelVersion>4.0.0</modelVersion><groupId>t</groupId><artifactId>t</artifactId><version>1</version>
      <dependencies><dependency>${dependency}</dependency></dependencies></project>`,
    );
    await install("mvn", ["-B", "-q", "-f", folder, "dependency:copy-dependencies"]);
  });
  return join(project, "target/dependency/*");
}

async function cached(names: readonly string[], fill: (folder: string) => Promise<void>): Promise<string> {
  const folder = join(cache, createHash("sha256").update(names.join()).digest("hex").slice(0, 16));
  const marker = join(folder, "complete");
  if (existsSync(marker)) return folder;
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true });
  await fill(folder);
  writeFileSync(marker, names.join("\n"));
  return folder;
}

async function install(program: string, argv: readonly string[]): Promise<void> {
  const { exitCode, output, errors } = await run("/usr/bin/env", [program, ...argv], patience).finished;
  if (exitCode !== 0) throw new SkipTest(`${program} could not install the client: ${errors}${output}`);
}
