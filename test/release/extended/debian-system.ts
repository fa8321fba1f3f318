import assert from "node:assert/strict";
import { join } from "node:path";
import { run } from "../../kit/mod.ts";
import { aptSettings } from "../released.ts";
import { podman, provideContainers, tryPodman } from "./podman.ts";

const minutes = 60_000;

/**
 * In a container with cgroup v1, systemd can miss the end of any process that outlives a service's main process, such
 * as the broker's exit watchdog. The stop then times out. With this generator, the stop polls the cgroup instead.
 */
const pollingStop = `
[ -d /sys/fs/cgroup/systemd ] || exit 0
cat > /usr/local/bin/await-empty-cgroup <<'END'
#!/bin/sh
processes=/sys/fs/cgroup/systemd$(sed -n 's/.*:name=systemd://p' /proc/self/cgroup)/cgroup.procs
while { read -r _ && read -r _; } < "$processes"; do sleep 0.05; done
END
mkdir -p /etc/systemd/system-generators
cat > /etc/systemd/system-generators/polling-stop <<'END'
#!/bin/sh
mkdir "$1/akasa.service.d"
printf '[Service]\\nExecStopPost=/usr/local/bin/await-empty-cgroup\\n' > "$1/akasa.service.d/polling-stop.conf"
END
chmod +x /usr/local/bin/await-empty-cgroup /etc/systemd/system-generators/polling-stop`;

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
    system.run("sh", "-ec", pollingStop);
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
