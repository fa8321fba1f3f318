import assert from "node:assert/strict";
import { spawnSync, type SpawnSyncReturns } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { SkipTest, temporaryFolder } from "../../kit/mod.ts";
import { needs } from "../needed-programs.ts";

/** Tests ask for the health themselves, and want no timer of systemd for it: not every machine has one. */
const env: NodeJS.ProcessEnv = { ...process.env, DISABLE_HC_SYSTEMD: "true" };

/** Runs podman to its end, whatever that is. */
export function tryPodman(...words: readonly string[]): SpawnSyncReturns<string> {
  return spawnSync("podman", words, { encoding: "utf8", env });
}

/** Runs podman, which has to succeed; answers what it printed. */
export function podman(...words: readonly string[]): string {
  const { status, stdout, stderr } = tryPodman(...words);
  assert.equal(status, 0, `podman ${words.join(" ")}:\n${stdout}${stderr}`);
  return stdout.trim();
}

/** For machines where root may not raise its limits, or whose control groups are of both versions. */
const modest = `
[containers]
default_ulimits = ["nofile=4096:4096", "nproc=4096:4096"]
[engine]
runtime = "runc"
`;

/** Sees to it that podman runs containers of this image; skips the test where it cannot. */
export function provideContainers(image: string): void {
  const probe = (): SpawnSyncReturns<string> => tryPodman("run", "--rm", "--network=none", "--entrypoint=true", image);
  const { status, stderr } = probe();
  if (status === 0) return;
  // Debian installs podman with crun alone.
  needs("runc");
  env["CONTAINERS_CONF"] = join(temporaryFolder("release-podman"), "containers.conf");
  writeFileSync(env["CONTAINERS_CONF"], modest);
  if (probe().status !== 0) throw new SkipTest(`podman runs no containers here: ${stderr.trim()}`);
}
