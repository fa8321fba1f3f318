// Needs its own process: it changes the PATH.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { globSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { withShell } from "../../../../test/kit/posix-features.ts";
import { currentEtcd } from "../../../../test/kit/etcd.ts";
import { temporaryFolder } from "../../../../test/kit/temporary-folder.ts";
import { findEtcdPrograms } from "./etcd-programs.ts";

const systemPath = process.env["PATH"] ?? "";

function writeScript(path: string, text: string): void {
  writeFileSync(path, `#!/bin/sh\n${text}\n`, { mode: 0o755 });
}

async function versionIn(folder: string): Promise<string | undefined> {
  process.env["PATH"] = folder;
  return (await findEtcdPrograms()).find(({ path }) => path.startsWith(folder))?.version;
}

test("an etcd program is run for its version only once, unless it is replaced", withShell, async () => {
  const folder = temporaryFolder("etcd-programs");
  for (const version of ["3.6.99", "3.7.100"]) {
    writeScript(join(folder, "etcd"), `echo run >>${folder}/runs; echo etcd Version: ${version}`);
    assert.deepEqual([await versionIn(folder), await versionIn(folder)], [version, version]);
  }
  assert.equal(readFileSync(join(folder, "runs"), "utf8"), "run\nrun\n");
});

test(
  "the manual's command installs only a verified etcd, in the shipped version, on a PC and a Raspberry Pi",
  withShell,
  async () => {
    const pages = globSync(join(import.meta.dirname, "../../../../docs/{guide,quickstart,reference}/**/*.md"));
    const manual = pages.map((page) => readFileSync(page, "utf8")).join("");
    const command = /url=[^`]*etcd-io\/etcd\/releases[^`]*/.exec(manual)?.[0] ?? assert.fail("no command");
    const version = /akasa-etcd.([\d.]+)/.exec(currentEtcd)?.[1];
    for (const architecture of ["amd64", "arm64"]) {
      const [cwd, target] = [temporaryFolder("etcd-release"), temporaryFolder("etcd-installed")];
      const name = `etcd-v${version}-linux-${architecture}`;
      mkdirSync(join(cwd, name));
      for (const program of ["etcd", "etcdctl"]) writeScript(join(cwd, name, program), `echo etcd Version: ${version}`);
      const [release, file] = [`*/download/v${version}`, `${name}.tar.gz`];
      const download = `${release}/${file}) tar -czf ${file} ${name};;`;
      const checksums = `${release}/SHA256SUMS) echo "$(cat ${file} $DAMAGE | sha256sum | cut -c-64)  ${file}";;`;
      writeScript(join(cwd, "curl"), `case "$*" in ${download} ${checksums} esac`);
      writeScript(join(cwd, "dpkg"), `echo ${architecture}`);
      writeScript(join(cwd, "sudo"), 'exec "$@"');
      assert.ok(command.includes("/usr/local/bin"));
      const install = (DAMAGE: string): void => {
        const env = { PATH: `${cwd}:${systemPath}`, DAMAGE };
        execFileSync("/bin/sh", ["-c", command.replaceAll("/usr/local/bin", target)], { cwd, env, stdio: "pipe" });
      };
      assert.throws(() => install("sudo"), /did NOT match/);
      assert.deepEqual(readdirSync(target), []);
      install("");
      assert.deepEqual([readdirSync(target), await versionIn(target)], [["etcd"], version]);
    }
  },
);
