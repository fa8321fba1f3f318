import { createHash } from "node:crypto";
import { copyFileSync, existsSync, mkdirSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { Architecture } from "./build-options.ts";
import { compilerFolder, compilerPackage, python } from "./compiler.ts";
import { root, runStep } from "./run.ts";

const cache = join(root, "node_modules/.cache/release");

/** The platforms for which the npm package includes an addon, with their compiler target names. */
const targets = {
  "linux-x64-glibc": "x86_64-linux-gnu.2.28",
  "linux-x64-musl": "x86_64-linux-musl",
  "linux-arm64-glibc": "aarch64-linux-gnu.2.28",
  "linux-arm64-musl": "aarch64-linux-musl",
} as const;

/** The names of the supported platforms. */
export const systems: readonly string[] = Object.keys(targets);

/** The platform of the Node.js in the packages, which requires glibc. */
export function systemOf(architecture: Architecture): string {
  return `linux-${architecture}-glibc`;
}

/**
 * Builds the native transport for these platforms into `folder`. Reuses cached builds of the same sources. A variable
 * such as CXX_LINUX_ARM64_GLIBC names another compiler for its platform, and ADDON_CACHE another directory for the
 * cached builds.
 */
export async function buildNativeAddons(folder: string, wanted: readonly string[]): Promise<void> {
  const builds = process.env["ADDON_CACHE"] ?? cache;
  for (const each of [folder, builds]) mkdirSync(each, { recursive: true });
  for (const [system, target] of Object.entries(targets)) {
    if (!wanted.includes(system)) continue;
    const compiler = process.env[`CXX_${system.toUpperCase().replaceAll("-", "_")}`];
    const built = join(builds, `${addonFingerprint(compiler ?? compilerPackage)}-${system}.node`);
    if (!existsSync(built)) {
      const env =
        compiler !== undefined
          ? { CXX: compiler }
          : {
              CXX: `${python()} -m ziglang c++ -target ${target} -s -Wl,--build-id=none`,
              PYTHONPATH: await compilerFolder(cache),
            };
      const step = `native transport for ${system} (minutes at the first time, with the C++ library)`;
      await runStep(step, process.execPath, ["native/install.js", "--output", built], { env });
    }
    copyFileSync(built, join(folder, `${system}.node`));
  }
}

/** Identifies a build of the native transport by its sources, its compiler and the version of Node.js. */
export function addonFingerprint(compiler: string): string {
  const hash = createHash("sha256").update(compiler).update(process.version);
  for (const folder of ["native/src", "native/install.js"].map((name) => join(root, name))) {
    const files = folder.endsWith(".js")
      ? [folder]
      : readdirSync(folder)
          .toSorted()
          .map((name) => join(folder, name));
    for (const file of files) hash.update(file.slice(root.length)).update(readFileSync(file));
  }
  return hash.digest("hex").slice(0, 16);
}
