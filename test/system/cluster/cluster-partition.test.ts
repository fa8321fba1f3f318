import { type RealClient, run, SkipTest } from "../../kit/mod.ts";
import { pollInterval } from "../../kit/poll-interval.ts";
import { test } from "node:test";
import { letIn, TestCluster } from "./cluster-processes.ts";
import { SplitNetwork } from "./split-network.ts";

/** A client of Debian's, on the network of the clients. */
function client(network: SplitNetwork, node: number, name: "pub" | "sub", words: string): RealClient {
  const [host = "", port = ""] = (network.mqtt[node] as string).split(":");
  const argv = [`/usr/bin/mosquitto_${name}`, "-V", "5", "-d", "-h", host, "-p", port, ...words.split(" ")];
  const [program = "", ...rest] = network.at(null, ["/usr/bin/stdbuf", "-oL", ...argv]);
  return run(program, rest);
}

/** Waits until a load balancer sees this: the answer and its status. */
async function isTold(network: SplitNetwork, health: RegExp): Promise<void> {
  const url = `http://${network.http}/health`;
  const [program = "", ...words] = network.at(null, ["/usr/bin/curl", "-s", "-w", " %{http_code}", url]);
  while (!health.test((await run(program, words).finished).output.trim())) await pollInterval();
}

test("a node that is cut off acknowledges nothing, sends lasting sessions away, and comes back", async (context) => {
  let network: SplitNetwork;
  try {
    network = await SplitNetwork.make(3);
  } catch (error) {
    if (!(error instanceof SkipTest)) throw error;
    context.skip(error.message);
    return;
  }
  await using split = network;
  // A machine that is busy with other tests may hold a node up for some seconds.
  await using cluster = await TestCluster.start(split, 10);
  await cluster.inTime(async () => {
    const persistent = "-i lasting -c -x 3600 -q 1 -t lasting/#";
    const lasting = await letIn(() => client(split, 2, "sub", persistent));
    const passing = await letIn(() => client(split, 2, "sub", "-i passing -t passing/#"));
    // They send what they read. Whoever comes later is sent to another node.
    const safe = await letIn(() => client(split, 2, "pub", "-i safe -l -q 1 -t nobody/a"));
    const loose = await letIn(() => client(split, 2, "pub", "-i loose -l -t passing/a"));
    await Promise.all([lasting, passing].map((each) => each.line(/Subscribed/)));
    split.connect(2, false);
    await cluster.node(2).process.line(/cannot reach etcd to renew the lease/);
    await isTold(split, /"not_ready".*cannot reach etcd.* 503$/);
    await isTold(split, /^(?!.*full or failing).*partitioned from all other nodes.*nodePartitioned/);
    safe.endInput("lost\n");
    await safe.line(/RC:131/);
    loose.endInput("goes-on\n");
    await passing.line(/goes-on/);
    await lasting.line(/DISCONNECT/);
    await lasting.stop();
    split.connect(2, true);
    await cluster.node(2).process.line(/rejoined the cluster/);
    await isTold(split, /"ok".* 200$/);
    const back = await letIn(() => client(split, 0, "sub", persistent));
    await back.line(/Subscribed/);
    await (
      await letIn(() => client(split, 2, "pub", "-q 1 -t lasting/a -m found"))
    ).finished;
    await back.line(/found/);
    await Promise.all([back, passing, safe, loose].map((each) => each.stop()));
  });
});
