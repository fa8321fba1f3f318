import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { root, run, tell } from "./run.ts";

const cache = join(root, "node_modules/.cache/release/foreign");

/**
 * Downloads an npm package for another architecture, which `npm ci` has not installed. Returns its directory.
 * @param integrity the checksum from package-lock.json, if the package is listed there
 * @throws Error if the download fails or has another checksum
 */
export function foreignPackage(name: string, version: string, integrity?: string): string {
  const folder = join(cache, `${name.replace("/", "+")}-${version}`);
  if (existsSync(folder)) return folder;
  tell(`${name} ${version}, from npm`);
  mkdirSync(cache, { recursive: true });
  const staging = mkdtempSync(`${folder}-`);
  try {
    const words = ["pack", "--json", "--prefer-offline", "--pack-destination", staging, `${name}@${version}`];
    const [packed] = Object.values(JSON.parse(run("npm", words)) as { filename: string; integrity: string }[]);
    if (packed === undefined || (integrity !== undefined && packed.integrity !== integrity))
      throw new Error(`${name}@${version} does not match package-lock.json`);
    run("tar", ["--no-same-owner", "-xzf", packed.filename], { cwd: staging });
    renameSync(join(staging, "package"), folder);
  } finally {
    rmSync(staging, { recursive: true, force: true });
  }
  return folder;
}
