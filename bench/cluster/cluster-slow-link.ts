// Measures how long large messages on slow links delay other clients, and fails if a message, a client or the
// quorum is lost.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { connectAsync, type IClientOptions, type MqttClient } from "mqtt";
import { ClusterMachines, loopbackMachines } from "../../test/kit/cluster-machines.ts";
import { bindAddress, ShapedLinks } from "../../test/kit/shaped-links.ts";

const usage = `node bench/cluster/cluster-slow-link.ts [--megabits 20] [--megabytes 12] [--count 2]

Starts three nodes with managed etcd and the default lease behind proxies, which limit the bandwidth of each port.
Publishes incompressible QoS 1 messages for a clean session on another node, then for a persistent session, then
retained. Prints the seconds per message, and the longest time that each request of another client took meanwhile.
`;

const { values } = parseArgs({
  options: {
    megabits: { type: "string", default: "20" },
    megabytes: { type: "string", default: "12" },
    count: { type: "string", default: "2" },
    help: { type: "boolean", default: false },
  },
});

const persistent = { clientId: "stored", clean: false, properties: { sessionExpiryInterval: 3600 } };

/** Resolves with the client's next messages, and rejects if the client is disconnected first. */
function received(client: MqttClient, count: number): Promise<Buffer[]> {
  const payloads: Buffer[] = [];
  return new Promise((resolve, reject) => {
    client.on("message", (_, payload) => payloads.push(payload) === count && resolve(payloads));
    client.on("close", () => reject(new Error(`${client.options.clientId} was disconnected`)));
  });
}

async function secondsOf(work: Promise<unknown>): Promise<number> {
  const since = performance.now();
  await work;
  return Math.round((performance.now() - since) / 100) / 10;
}

async function measure(folder: string): Promise<void> {
  const [large, count] = [randomBytes(Number(values.megabytes) * 1e6), Number(values.count)];
  const site = await loopbackMachines(3);
  await using links = await ShapedLinks.start(site);
  await using cluster = await ClusterMachines.start(site, {
    folder,
    logs: folder,
    leaseSeconds: 3,
    ownEtcd: true,
    startSeconds: 180,
    clusterSettings: { bind_address: bindAddress },
    settings: { max_packet_size_server: large.length + 1024, connect_timeout_seconds: 60 },
  });
  using clients = new DisposableStack();
  const connect = async (node: number, change: IClientOptions = {}): Promise<MqttClient> => {
    const options = { ...cluster.endpointOf(node), protocolVersion: 5, reconnectPeriod: 0, ...change } as const;
    const client = await connectAsync(`mqtt://${options.host}:${options.port}`, options, false);
    return clients.adopt(client, () => void client.end(true));
  };
  const [publisher, remote, committer] = [await connect(0), await connect(1), await connect(0)];
  let serial = 0;
  const bystanders: Record<string, () => Promise<number>> = {
    connect: () => secondsOf(connect(0)),
    commit: () => secondsOf(committer.publishAsync("small", "x", { qos: 1, retain: true })),
    // A message that follows the SUBACK must arrive.
    subscribe: async () => {
      const [client, topic] = [await connect(0, { clientId: "" }), `new/${serial++}`];
      const seconds = await secondsOf(client.subscribeAsync(topic, { qos: 1 }));
      await Promise.all([received(client, 1), remote.publishAsync(topic, "x", { qos: 1 })]);
      return seconds;
    },
  };
  for (const proxy of links.all) proxy.burstMilliseconds = 100;
  links.shape({ megabits: Number(values.megabits) });
  for (const kind of ["clean", "persistent", "retained"]) {
    const subscriber = await connect(1, kind === "persistent" ? persistent : {});
    await subscriber.subscribeAsync(kind, { qos: 1 });
    const arrived = received(subscriber, count);
    const publish = (): Promise<unknown> =>
      publisher.publishAsync(kind, large, { qos: 1, retain: kind === "retained" });
    const transfer = secondsOf(Promise.all([arrived, ...Array.from({ length: count }, publish)]));
    const longest = Object.entries(bystanders).map(async ([name, request]) => {
      let seconds = 0;
      while (await Promise.race([transfer.then(() => false), sleep(200, true)]))
        seconds = Math.max(seconds, await request());
      return [name, seconds] as const;
    });
    const delays = Object.fromEntries(await Promise.all(longest));
    assert.ok((await arrived).every((payload) => payload.equals(large)));
    process.stdout.write(`${JSON.stringify({ kind, seconds: (await transfer) / count, ...delays })}\n`);
  }
  const logs = readdirSync(folder).filter((name) => name.endsWith(".log"));
  const lines = logs.flatMap((name) => readFileSync(join(folder, name), "utf8").split("\n"));
  assert.deepEqual(
    lines.filter((line) => /quorum lost|evicted|cannot reach etcd/.test(line)),
    [],
  );
}

if (values.help) {
  process.stdout.write(usage);
} else {
  const folder = mkdtempSync(join(tmpdir(), "akasa-slow-link-"));
  process.stderr.write(`If the run fails, its logs stay in ${folder}\n`);
  await measure(folder);
  rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
}
