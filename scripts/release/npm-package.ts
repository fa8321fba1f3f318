import { cpSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { isBuildCurrent } from "../current-build.ts";
import type { BuildOptions } from "./build-options.ts";
import { buildNativeAddons, systemOf, systems } from "./native-addons.ts";
import { packagePlaces, readLock } from "./package-places.ts";
import { root, run, runStep, version } from "./run.ts";

/** Files in the package besides package.json. dist/ and the addons are built separately. */
const files = [
  "bin",
  "dist",
  "examples/wear",
  "native/install.js",
  "native/src",
  "packaging/keepalived",
  "templates",
  "README.md",
  "LICENSE",
];

/**
 * The only dependency with an install script. npm warns about such scripts, and pnpm fails until the user approves
 * them. The script only compiles the package on the few platforms without a prebuilt binary, so we bundle the package
 * without it.
 */
const withScript = "classic-level";

type Manifest = Readonly<Record<string, unknown>>;

function readManifest(folder: string): Manifest {
  return JSON.parse(readFileSync(join(folder, "package.json"), "utf8")) as Manifest;
}

function writeManifest(folder: string, manifest: Manifest): void {
  writeFileSync(join(folder, "package.json"), `${JSON.stringify(manifest, null, 2)}\n`);
}

/** Builds the npm package from a staging directory. Returns the tarball. */
export async function buildNpmPackage(
  { output, architecture, isQuick }: BuildOptions,
  source: string,
): Promise<string> {
  const folder = join(root, "node_modules/.cache/release/npm");
  rmSync(folder, { recursive: true, force: true });
  cpSync(source, folder, { recursive: true });
  await buildNativeAddons(join(folder, "native/prebuilt"), isQuick ? [systemOf(architecture)] : systems);
  for (const place of packagePlaces(readLock().packages, [withScript])) {
    cpSync(join(root, place), join(folder, place), { recursive: true });
  }
  writeManifest(folder, { ...readManifest(folder), bundleDependencies: [withScript] });
  const inside = join(folder, "node_modules", withScript);
  const { scripts: _, ...silent } = readManifest(inside);
  // Without the last setting, npm would compile the package just because it has a binding.gyp.
  writeManifest(inside, { ...silent, gypfile: false });
  const packed = run("npm", ["pack", "--ignore-scripts", "--silent", "--pack-destination", output], { cwd: folder });
  const file = join(output, `akasa-${version()}.tgz`);
  const made = join(output, packed.trim().split("\n").at(-1) ?? "");
  if (made !== file) renameSync(made, file);
  return file;
}

/** Builds a staging directory with the package contents, except for the addons. */
export async function packageFolder({ isQuick }: BuildOptions): Promise<string> {
  const folder = join(root, "node_modules/.cache/release/package");
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true });
  // Other tests may be running the current build.
  const script = isQuick && isBuildCurrent() ? "scripts/build-dashboard.ts" : "scripts/build.ts";
  await runStep("JavaScript and dashboard", process.execPath, [script]);
  for (const name of files) cpSync(join(root, name), join(folder, name), { recursive: true });
  writeManifest(folder, published());
  return folder;
}

/** Removes repository-only fields. Otherwise npm would prompt users about install scripts. */
function published(): Manifest {
  const { scripts: _, devDependencies: __, allowScripts: ___, ...rest } = readManifest(root);
  return rest;
}
