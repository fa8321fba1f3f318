import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { provideDebianPrograms } from "../../scripts/debian-programs.ts";
import { SkipTest } from "../kit/mod.ts";

/** For each Debian package, a file that it installs, or a command that prints its version. */
const evidence = {
  git: ["git"],
  dpkg: ["dpkg-deb"],
  binutils: ["strip"],
  "python3-pip": ["python3", "-m", "pip"],
  mmdebstrap: ["mmdebstrap"],
  buildah: ["buildah"],
  podman: ["podman"],
  runc: ["runc"],
  lintian: ["lintian"],
  curl: ["curl"],
  iproute2: "/sbin/ip",
  "mosquitto-clients": "/usr/bin/mosquitto_pub",
  "qemu-user": ["qemu-aarch64"],
  // Includes the libraries that Node.js for arm64 needs.
  "g++-aarch64-linux-gnu": ["aarch64-linux-gnu-g++"],
} as const;

/** A Debian package that the tests of the packages use. */
export type NeededPackage = keyof typeof evidence;

function isInstalled(name: NeededPackage): boolean {
  const sign = evidence[name];
  if (typeof sign === "string") return existsSync(sign);
  return spawnSync(sign[0], [...sign.slice(1), "--version"]).status === 0;
}

/**
 * Installs the missing packages, as root on Debian.
 * @throws SkipTest if a package is still missing
 */
export function needs(...names: readonly NeededPackage[]): void {
  const missing = names.filter((name) => !isInstalled(name));
  provideDebianPrograms(
    missing.map((name) => ({
      debianPackage: name,
      usedFor: "tests of packages",
      isInstalled: () => isInstalled(name),
    })),
  );
  const absent = missing.find((name) => !isInstalled(name));
  if (absent !== undefined) throw new SkipTest(`the Debian package ${absent} is missing`);
}
