import { cpSync, mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import type { BuildOptions } from "./build-options.ts";
import { root, run, runStep, sourceTime, version } from "./run.ts";

/** The Debian release that the image is based on. */
const suite = "bookworm";

/** Paths that Debian's slim images also exclude. */
const slim = [
  "path-exclude=/usr/share/locale/*",
  "path-exclude=/usr/share/man/*",
  "path-exclude=/usr/share/doc/*",
  "path-include=/usr/share/doc/*/copyright",
].map((line) => `--dpkgopt=${line}`);

/** Without this hook, the package usrmerge brings 50 MB of Perl. */
const mergedUsr = "--hook-dir=/usr/share/mmdebstrap/hooks/merged-usr";

/**
 * Writes a minimal Debian root file system as a tar archive.
 * @param aptOptions lines of apt.conf, which stay in the archive
 */
export async function buildDebianBase(archive: string, aptOptions: readonly string[] = []): Promise<void> {
  const words = ["--variant=minbase", mergedUsr, ...slim, ...aptOptions.map((line) => `--aptopt=${line}`)];
  const env = { SOURCE_DATE_EPOCH: sourceTime() };
  await runStep("Debian base system", "mmdebstrap", [...words, "--include=ca-certificates", suite, archive], { env });
}

/** The options with which Buildah keeps its images in this directory, on any file system. */
export function privateStorage(folder: string): string[] {
  return ["--root", join(folder, "storage"), "--runroot", join(folder, "run"), "--storage-driver", "vfs"];
}

/**
 * Builds packaging/container/Dockerfile with Buildah, without a container engine or a registry, and returns the image
 * file. Uses Docker's format, because OCI has no health check.
 * @param base an archive from {@link buildDebianBase}. Default: a new archive.
 */
export async function buildContainerImage(
  { output, hasEtcd }: Pick<BuildOptions, "output" | "hasEtcd">,
  debianPackage: string,
  base?: string,
): Promise<string> {
  const folder = mkdtempSync(join(tmpdir(), "akasa-image-"));
  const buildah = (...words: string[]): string => run("buildah", [...privateStorage(folder), ...words]).trim();
  using cleanup = new DisposableStack();
  cleanup.defer(() => rmSync(folder, { recursive: true, force: true }));
  const container = buildah("from", "scratch");
  // Without root, the files belong to subordinate user IDs, and only Buildah can remove them.
  cleanup.defer(() => void buildah("rmi", "--all", "--force"));
  cleanup.defer(() => void buildah("rm", "--all"));
  const archive = base ?? join(folder, "base.tar");
  if (base === undefined) await buildDebianBase(archive);
  buildah("add", "--quiet", container, archive, "/");
  buildah("config", "--env", "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", container);
  const format = ["--format", "docker", "--timestamp", sourceTime()];
  buildah("commit", "--quiet", ...format, container, "localhost/akasa-base");

  const context = join(folder, "context");
  mkdirSync(join(context, "release"), { recursive: true });
  cpSync(join(root, "packaging/container"), join(context, "packaging/container"), { recursive: true });
  cpSync(debianPackage, join(context, "release", basename(debianPackage)));
  const file = join(output, `akasa-${version()}-image-${process.arch}.tar`);
  rmSync(file, { force: true });
  await runStep("container image", "buildah", [
    ...privateStorage(folder),
    "build",
    ...format,
    "--isolation=chroot",
    "--pull-never",
    "--build-arg=BASE=localhost/akasa-base",
    `--build-arg=WITHOUT_ETCD=${!hasEtcd}`,
    `--file=${join(context, "packaging/container/Dockerfile")}`,
    `--tag=docker-archive:${file}:localhost/akasa:${version()}`,
    context,
  ]);
  return file;
}
