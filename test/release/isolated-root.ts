// Runs programs in a root file system with chroot, in private mount and network namespaces. Needs no container engine.
import { type RealClient, run } from "../kit/mod.ts";
import { needs } from "./needed-programs.ts";
import { withBuild } from "./released.ts";

/** How a program runs. */
export interface ProcessSettings {
  /** `user:group`. Default: root. */
  readonly user?: string;
  readonly directory?: string;
  /** `NAME=value`. No other variables are set, except for PATH. */
  readonly variables?: readonly string[];
}

/** Holds the namespaces until its input ends. The mounts end with the namespaces. */
const setup = `
ip link set lo up
mount --bind "$1" "$1"
mount -t proc proc "$1/proc"
mount -t tmpfs -o mode=755 none "$1/dev"
for name in null zero urandom; do touch "$1/dev/$name"; mount --bind "/dev/$name" "$1/dev/$name"; done
if [ -n "$2" ]; then mount --bind "$2" "$1/var/lib/akasa"; mount -o remount,bind,ro "$1"; fi
echo "ready $$"
exec cat`;

/** A root file system with its own loopback interface. */
export class IsolatedRoot implements AsyncDisposable {
  readonly folder: string;
  readonly #holder: RealClient;
  readonly #pid: string;

  private constructor(folder: string, holder: RealClient, pid: string) {
    this.folder = folder;
    this.#holder = holder;
    this.#pid = pid;
  }

  /** @param volume becomes /var/lib/akasa, and makes everything else read-only */
  static async open(folder: string, volume = ""): Promise<IsolatedRoot> {
    needs("iproute2");
    const holder = run("unshare", ["--mount", "--net", "sh", "-ec", setup, "sh", folder, volume], withBuild);
    return new IsolatedRoot(folder, holder, (await holder.line(/^ready /)).slice("ready ".length));
  }

  /** Starts a program of the root file system. */
  spawn(argv: readonly string[], { user = "0:0", directory = "/", variables = [] }: ProcessSettings = {}): RealClient {
    const env = ["env", "-i", "-C", directory, "PATH=/usr/sbin:/usr/bin:/sbin:/bin", ...variables];
    return this.client(["chroot", `--userspec=${user}`, this.folder, ...env, ...argv]);
  }

  /** Starts a program of this machine in the namespaces. */
  client(argv: readonly string[]): RealClient {
    return run("nsenter", ["--target", this.#pid, "--mount", "--net", ...argv], withBuild);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#holder.stop();
  }
}
