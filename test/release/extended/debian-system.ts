import assert from "node:assert/strict";
import { join } from "node:path";
import { run } from "../../kit/mod.ts";
import { aptSettings } from "../released.ts";
import { podman, provideContainers, tryPodman } from "./podman.ts";

const minutes = 60_000;

/** A Debian with systemd, in a container without a network. */
export class System implements Disposable {
  readonly #id: string;

  private constructor(id: string) {
    this.#id = id;
  }

  /** @param more additional Debian packages */
  static async start(folder: string, more: readonly string[] = []): Promise<System> {
    const image = ["localhost/akasa-debian", ...more].join("-");
    // Made once: it takes minutes.
    if (tryPodman("image", "exists", image).status !== 0) {
      const packages = ["--include=adduser,dbus,libatomic1,libstdc++6,systemd-sysv", ...more].join();
      const options = ["--variant=minbase", packages, ...aptSettings().map((line) => `--aptopt=${line}`)];
      const archive = join(folder, "debian.tar");
      const made = run("mmdebstrap", [...options, "bookworm", archive], { within: 15 * minutes });
      const { exitCode, errors } = await made.finished;
      assert.equal(exitCode, 0, errors);
      podman("import", "--quiet", archive, image);
    }
    provideContainers(image);
    const system = new System(podman("run", "--detach", "--systemd=always", "--network=none", image, "/sbin/init"));
    system.#waitForBoot();
    return system;
  }

  reboot(): void {
    podman("restart", "--time=60", this.#id);
    this.#waitForBoot();
  }

  #waitForBoot(): void {
    const isRunning = (): boolean => {
      const { stdout } = tryPodman("exec", this.#id, "systemctl", "is-system-running", "--wait");
      return /^(running|degraded)$/.test(stdout.trim());
    };
    let tries = 0;
    while (!isRunning()) assert.ok(++tries < 100, podman("logs", this.#id));
  }

  /** Runs a program in it; answers what it printed. */
  run(...words: readonly string[]): string {
    return podman("exec", this.#id, ...words);
  }

  put(file: string, path: string): void {
    podman("cp", file, `${this.#id}:${path}`);
  }

  [Symbol.dispose](): void {
    podman("rm", "--force", this.#id);
  }
}
