import { spawnSync } from "node:child_process";
import { type RealClient, run, SkipTest } from "../../kit/mod.ts";
import type { ClusterSite } from "./cluster-processes.ts";

/** Milliseconds after which what holds a network ends by itself. */
const within = 240_000;

/** Where nobody is. */
const nobody = "02:00:00:00:00:01";

/** Namespace of a network, by the process that is in it. */
interface Namespace {
  /** Null: this process. */
  readonly holder: RealClient | null;
  readonly pid: string;
}

/** How a {@link SplitNetwork} is made. */
export interface NetworkOptions {
  /** True where this process has a network of its own: then etcd's and the clients' are that one. */
  readonly isInside?: boolean;
  /** Milliseconds that it lasts. */
  readonly within?: number;
}

/**
 * Networks as a cluster may have them: one between its nodes and etcd, and one for their clients. Each node can be cut
 * off from the first, and its clients still reach it. Nothing of it is to be seen outside.
 */
export class SplitNetwork implements ClusterSite, AsyncDisposable {
  readonly nodes: readonly string[];
  readonly mqtt: readonly string[];
  readonly http: string;
  readonly etcd = "10.1.0.100:2379";
  readonly etcdPeer = "10.1.0.100:2380";
  /** Etcd and the clients are in the first one, nodes in the others. */
  readonly #namespaces: readonly Namespace[];

  private constructor(namespaces: readonly Namespace[]) {
    this.#namespaces = namespaces;
    const ofNodes = namespaces.slice(1);
    this.nodes = ofNodes.map((_, node) => `10.1.0.${node + 1}:7883`);
    this.mqtt = ofNodes.map((_, node) => `10.2.0.${node + 1}:1883`);
    this.http = `10.2.0.${ofNodes.length}:8881`;
  }

  /** Throws SkipTest where this machine does not let a test have networks. */
  static async make(count: number, options: NetworkOptions = {}): Promise<SplitNetwork> {
    const probe = spawnSync("unshare", ["--net", "ip", "link", "add", "n", "type", "bridge"], { encoding: "utf8" });
    if (probe.status !== 0) throw new SkipTest(`no network namespaces here: ${probe.error ?? probe.stderr}`);
    // Each program waits for the end of this process, to end as well.
    process.setMaxListeners(process.getMaxListeners() + count * 4);
    const namespaces = await Promise.all(
      Array.from({ length: count + 1 }, (_, number) =>
        number === 0 && options.isInside === true
          ? { holder: null, pid: `${process.pid}` }
          : openNamespace(options.within ?? within),
      ),
    );
    const network = new SplitNetwork(namespaces);
    const [hub, ...others] = namespaces.map(({ pid }) => pid) as [string, ...string[]];
    network.#script(hub, [
      "ip link set lo up",
      ...["nodes 10.1.0.100/24", "clients 10.2.0.100/24"].flatMap((words) => {
        const [name = "", address = ""] = words.split(" ");
        return [`ip link add ${name} type bridge`, `ip address add ${address} dev ${name}`, `ip link set ${name} up`];
      }),
      ...others.flatMap((pid, node) =>
        ["nodes", "clients"].flatMap((name) => [
          `ip link add ${name}${node} type veth peer name ${name} netns ${pid}`,
          `ip link set ${name}${node} master ${name} up`,
        ]),
      ),
    ]);
    for (const [node, pid] of others.entries()) {
      network.#script(pid, [
        "ip link set lo up",
        `ip address add 10.1.0.${node + 1}/24 dev nodes`,
        `ip address add 10.2.0.${node + 1}/24 dev clients`,
        "ip link set nodes up",
        "ip link set clients up",
      ]);
    }
    return network;
  }

  at(node: number | null, argv: readonly string[]): readonly string[] {
    const { pid } = this.#namespaces[node === null ? 0 : node + 1] as Namespace;
    return ["/usr/bin/nsenter", "--target", pid, "--net", ...argv];
  }

  /** Takes a node's connection with the others and etcd away, or gives it back. */
  connect(node: number, isConnected: boolean): void {
    const { pid } = this.#namespaces[0] as Namespace;
    this.#script(pid, [`ip link set nodes${node} ${isConnected ? "up" : "down"}`]);
  }

  /** Lets two nodes hear nothing of each other, or hear each other again; all others reach both. */
  acquaint(one: number, other: number, isAcquainted: boolean): void {
    for (const [node, missing] of [
      [one, other],
      [other, one],
    ] as const) {
      const { pid } = this.#namespaces[node + 1] as Namespace;
      const neighbour = `10.1.0.${missing + 1}`;
      const lost = `ip neigh replace ${neighbour} lladdr ${nobody} dev nodes nud permanent`;
      this.#script(pid, [isAcquainted ? `ip neigh del ${neighbour} dev nodes` : lost]);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#namespaces.map(({ holder }) => holder?.stop("SIGKILL")));
  }

  #script(pid: string, commands: readonly string[]): void {
    const words = ["--target", pid, "--net", "sh", "-ec", commands.join("\n")];
    const { status, stderr } = spawnSync("/usr/bin/nsenter", words, { encoding: "utf8" });
    if (status !== 0) throw new Error(`the network could not be made: ${stderr}`);
  }
}

async function openNamespace(milliseconds: number): Promise<Namespace> {
  const holder = run("/usr/bin/unshare", ["--net", "sh", "-c", "echo $$; exec sleep infinity"], {
    within: milliseconds,
  });
  return { holder, pid: await holder.line(/^\d+$/) };
}
