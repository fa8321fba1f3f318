// Runs the commands of containers without a container runtime. Each container gets a network namespace, its own /etc
// and /var/lib/akasa, and a hosts file in place of DNS.
import { copyFileSync, linkSync, mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { type RealClient, run, temporaryFolder } from "../../kit/mod.ts";
import { SplitNetwork } from "../../system/cluster/split-network.ts";

/** The entry point of the image. */
export const akasa: readonly string[] = [process.execPath, join(import.meta.dirname, "../../../src/admin/cli/main.ts")];

/** A container to run. */
export interface Container {
  /** Selects the network namespace, and with it the IP address. */
  readonly host: number;
  /** Containers with the same volume name share /var/lib/akasa. */
  readonly volume: string;
  readonly argv: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  /** File contents by absolute path, all below /etc. */
  readonly files: Readonly<Record<string, string>>;
}

const within = 600_000;

const mountScript = `mount --bind "$1" /etc && mount -t tmpfs none /var/lib && mkdir /var/lib/akasa &&
mount --bind "$2" /var/lib/akasa && shift 2 && exec env -i "$@"`;

/** A private network with containers on it. */
export class NamespaceContainers implements AsyncDisposable {
  readonly #network: SplitNetwork;
  readonly #folder = temporaryFolder("containers");
  readonly #names = new Map<string, number>();
  readonly #started: RealClient[] = [];

  private constructor(network: SplitNetwork) {
    this.#network = network;
    this.#writeHosts();
  }

  /** @throws SkipTest if network namespaces are not available */
  static async make(hosts: number): Promise<NamespaceContainers> {
    return new NamespaceContainers(await SplitNetwork.make(hosts, { within }));
  }

  addressOf(host: number): string {
    return `10.1.0.${host + 1}`;
  }

  /** Makes a name resolve to a host in all containers, or removes the name. */
  setName(name: string, host: number | null): void {
    if (host === null) this.#names.delete(name);
    else this.#names.set(name, host);
    this.#writeHosts();
  }

  run({ host, volume, argv, env, files }: Container): RealClient {
    const etc = join(this.#folder, `etc-${this.#started.length}`);
    for (const [path, text] of Object.entries({ ...files, "/etc/nsswitch.conf": "hosts: files\n" })) {
      const file = join(etc, path.slice("/etc".length));
      mkdirSync(dirname(file), { recursive: true });
      writeFileSync(file, text);
    }
    linkSync(join(this.#folder, "hosts"), join(etc, "hosts"));
    copyFileSync("/etc/ld.so.cache", join(etc, "ld.so.cache"));
    const data = join(this.#folder, volume);
    mkdirSync(data, { recursive: true });
    const variables = Object.entries({ PATH: process.env["PATH"], ...env }).map(([name, value]) => `${name}=${value}`);
    const mounted = ["unshare", "--mount", "sh", "-c", mountScript, "sh", etc, data, ...variables, ...argv];
    return this.#start(this.#network.at(host, mounted));
  }

  /** Runs a client program that can reach all containers. */
  client(argv: readonly string[]): RealClient {
    return this.#start(this.#network.at(null, argv));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#started.map((each) => each.stop("SIGKILL")));
    await this.#network[Symbol.asyncDispose]();
  }

  #start([program = "", ...words]: readonly string[]): RealClient {
    const started = run(program, words, { within });
    this.#started.push(started);
    return started;
  }

  #writeHosts(): void {
    const lines = Array.from(this.#names, ([name, host]) => `${this.addressOf(host)} ${name}\n`);
    writeFileSync(join(this.#folder, "hosts"), `127.0.0.1 localhost\n${lines.join("")}`);
  }
}
