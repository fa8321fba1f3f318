import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { type RealClient, run } from "../../kit/mod.ts";
import { type ClusterSite, letIn, TestCluster } from "./cluster-processes.ts";

/** Milliseconds after which what holds the network ends by itself. */
const within = 240_000;

/** Two nodes with an address each, in a network that nothing else is in. */
class OwnNetwork implements ClusterSite {
  readonly nodes = [1, 2].map((node) => `127.0.0.${node}:7883`);
  readonly mqtt = [1, 2].map((node) => `127.0.0.1:188${node}`);
  readonly http = "127.0.0.1:8881";
  readonly etcd = "127.0.0.1:2379";
  readonly etcdPeer = "127.0.0.1:2380";
  readonly #pid: string;

  constructor(pid: string) {
    this.#pid = pid;
  }

  at(_: number | null, argv: readonly string[]): readonly string[] {
    return ["/usr/bin/nsenter", "--target", this.#pid, "--net", ...argv];
  }

  script(commands: string): void {
    const [program = "", ...words] = this.at(null, ["sh", "-ec", commands]);
    const { status, stderr } = spawnSync(program, words, { encoding: "utf8" });
    if (status !== 0) throw new Error(`the network could not be changed: ${stderr}`);
  }

  client(node: number, words: string): RealClient {
    const [host = "", port = ""] = (this.mqtt.at(node) ?? "").split(":");
    const argv = ["/usr/bin/stdbuf", "-oL", "/usr/bin/mosquitto_sub", "-V", "5", "-d", "-h", host, "-p", port];
    const [program = "", ...rest] = this.at(null, [...argv, ...words.split(" ")]);
    return run(program, rest);
  }
}

test("a node that reaches etcd but no other node steps down, so that clients find their sessions", async (context) => {
  const probe = spawnSync("unshare", ["--net", "ip", "rule"], { encoding: "utf8" });
  if (probe.status !== 0) {
    context.skip(`no network namespaces here: ${probe.error ?? probe.stderr}`);
    return;
  }
  await using holder = run("/usr/bin/unshare", ["--net", "sh", "-c", "echo $$; exec sleep infinity"], { within });
  const network = new OwnNetwork(await holder.line(/^\d+$/));
  // What the machine itself has comes first otherwise.
  network.script("ip link set lo up; ip rule add pref 10 lookup local; ip rule del pref 0");
  await using cluster = await TestCluster.start(network, 6);
  await cluster.inTime(async () => {
    const lasting = "-i lasting -c -x 3600 -q 1 -t lasting/#";
    const first = await letIn(() => network.client(1, lasting));
    await first.line(/Subscribed/);
    network.script("ip rule add pref 5 to 127.0.0.2 type blackhole");
    await cluster.node(1).process.line(/node was evicted; disconnecting/);
    await cluster.node(0).process.line(/taking over its sessions/);
    const back = await letIn(() => network.client(0, lasting));
    await back.line(/Subscribed/);
    network.script("ip rule del pref 5");
    await cluster.node(1).process.line(/rejoined the cluster/);
    await Promise.all([first, back].map((each) => each.stop("SIGKILL")));
  });
  await holder.stop("SIGKILL");
});
