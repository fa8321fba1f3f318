// Builds etcd from the Go module that its makers publish.
import { spawnSync } from "node:child_process";
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { homedir } from "node:os";
import { dirname, join } from "node:path";
import { type Architecture, architectures, type BuildOptions } from "./build-options.ts";
import { root, run, runStep, sourceTime } from "./run.ts";

/** The Go module of the etcd server. */
export const etcdModule = "go.etcd.io/etcd/server/v3";

/** The current etcd, last, and the versions through which a 3.4 cluster is upgraded. etcd cannot skip a version. */
export const etcdReleases: readonly string[] = ["3.5.37", "3.6.18", "3.7.5"];

/** The name under which Akasa finds a release, such as `etcd-3.7`. */
export function etcdName(release: string): string {
  return `etcd-${release.split(".", 2).join(".")}`;
}

/** The directory of a built release. It is outside node_modules, because a build takes minutes. */
export function builtEtcdFolder(release: string, architecture: string = process.arch): string {
  const name = architecture === process.arch ? release : `${release}-${architecture}`;
  return join(process.env["XDG_CACHE_HOME"] ?? join(homedir(), ".cache"), "akasa-etcd", name, "finished");
}

/** True if all releases are cached, or if Go can build them. From 1.21 on, Go downloads a newer toolchain. */
export function isEtcdAvailable(architecture: Architecture): boolean {
  if (etcdReleases.every((release) => existsSync(builtEtcdFolder(release, architecture)))) return true;
  const { status, stdout } = spawnSync("go", ["version"], { encoding: "utf8" });
  return status === 0 && Number(/go1\.(\d+)/.exec(stdout)?.[1]) >= 21;
}

/** Builds a static executable, unless it is cached. Returns a directory with the executable and its licenses. */
export async function buildEtcd(release: string, architecture?: Architecture): Promise<string> {
  const finished = builtEtcdFolder(release, architecture);
  const cwd = dirname(finished);
  const unfinished = join(cwd, "unfinished");
  if (existsSync(finished)) return finished;
  rmSync(cwd, { recursive: true, force: true });
  mkdirSync(unfinished, { recursive: true });
  // `go install` refuses the module, because its go.mod has replace directives.
  writeFileSync(join(cwd, "go.mod"), `module etcd\n\ngo 1.26.0\n\nrequire ${etcdModule} v${release}\n`);
  const target = architecture === undefined ? {} : { GOARCH: architectures[architecture].go };
  // Fewer garbage collections in the compiler, and no debug information for the linker to drop, save a quarter.
  const flags = "-mod=mod -trimpath -buildvcs=false -gcflags=all=-dwarf=false";
  const options = { cwd, env: { ...target, CGO_ENABLED: "0", GOFLAGS: flags, GOGC: "400" } };
  const program = join(unfinished, etcdName(release));
  await runStep(`etcd ${release}`, "go", ["build", "-ldflags=-s -w", "-o", program, etcdModule], options);
  const modules = run("go", ["list", "-deps", "-f", "{{with .Module}}{{.Path}}\t{{.Dir}}{{end}}", etcdModule], options);
  writeFileSync(`${program}.licenses.txt`, [...new Set(modules.trim().split(/\n+/))].map(licensesOf).join(""));
  renameSync(unfinished, finished);
  return finished;
}

function licensesOf(line: string): string {
  const [name = "", folder = ""] = line.split("\t");
  const files = readdirSync(folder).filter((file) => /^(?:LICENSE|NOTICE|COPYING)(?:\.\w+)?$/.test(file));
  return files.map((file) => `=== ${name}: ${file}\n\n${readFileSync(join(folder, file), "utf8")}\n`).join("");
}

/** Returns a directory with all of {@link etcdReleases}. */
export async function etcdFolder(architecture: Architecture): Promise<string> {
  const folder = join(root, "node_modules/.cache/release/etcd");
  rmSync(folder, { recursive: true, force: true });
  for (const release of etcdReleases) cpSync(await buildEtcd(release, architecture), folder, { recursive: true });
  return folder;
}

/** Packs etcd for users of the npm package and of the single executable. Returns the archive. */
export function buildEtcdArchive({ output, architecture, isQuick }: BuildOptions, folder: string): string {
  const file = join(output, `akasa-etcd-linux-${architecture}.tar.gz`);
  const reproducible = [
    "--owner=0",
    "--group=0",
    "--numeric-owner",
    "--mode=u+w,go-w,a+rX",
    `--mtime=@${sourceTime()}`,
  ];
  run(
    "tar",
    [
      ...reproducible,
      `--use-compress-program=gzip -${isQuick ? 1 : 6}`,
      "-cf",
      file,
      ...readdirSync(folder).toSorted(),
    ],
    { cwd: folder },
  );
  return file;
}
