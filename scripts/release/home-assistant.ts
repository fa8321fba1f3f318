import { cpSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { architectures, type BuildOptions } from "./build-options.ts";
import { root, run, sourceTime, version } from "./run.ts";

/** Packs the Home Assistant add-on, including the broker. Returns the archive file. */
export function buildHomeAssistantAddOn({ output, architecture }: BuildOptions, debianPackage: string): string {
  const folder = join(root, "node_modules/.cache/release/home-assistant");
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true });
  const addOn = join(folder, "akasa");
  cpSync(join(root, "packaging/home-assistant/akasa"), addOn, { recursive: true });
  cpSync(debianPackage, join(addOn, "akasa.deb"));
  const config = readFileSync(join(addOn, "config.yaml"), "utf8")
    .replace(/^version: .*$/m, `version: ${version()}`)
    .replace(/^arch: .*$/m, `arch: [${architectures[architecture].homeAssistant}]`);
  writeFileSync(join(addOn, "config.yaml"), config);
  const file = join(output, `akasa-home-assistant-${version()}-${architecture}.tar`);
  const same = ["--sort=name", "--owner=0", "--group=0", "--numeric-owner", `--mtime=@${sourceTime()}`];
  // Not compressed: nearly all of the content is the Debian package, which is already compressed.
  run("tar", [...same, "--create", "--file", file, "--directory", folder, "akasa"]);
  return file;
}
