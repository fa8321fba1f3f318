// Measures how a storage node catches up after an absence, while clients keep writing.
import { randomBytes } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { connectAsync, type MqttClient } from "mqtt";
import { ClusterMachines, loopbackMachines } from "../../test/kit/cluster-machines.ts";

const usage = `node bench/cluster/cluster-catch-up.ts [--megabytes 2000] [--away 300] [--rate 10000] [--bytes 100]

Fills a stream on three nodes with managed etcd, and keeps publishing to it. The third node returns after an absence,
and then again with an empty data directory. Prints how it caught up each time, and the longest wait for a PUBACK.

  --megabytes  size of the store
  --away       seconds of the absence
  --rate       QoS 1 messages per second, at most
  --bytes      size of these messages
`;

const { values } = parseArgs({
  options: {
    megabytes: { type: "string", default: "2000" },
    away: { type: "string", default: "300" },
    rate: { type: "string", default: "10000" },
    bytes: { type: "string", default: "100" },
    help: { type: "boolean", default: false },
  },
});

const burstMilliseconds = 10;
const fillBytes = 250_000;

interface Traffic {
  acknowledged: number;
  rejected: number;
  longestWait: number;
  isOver: boolean;
}

async function keepPublishing(client: MqttClient, traffic: Traffic): Promise<void> {
  const length = Math.ceil((Number(values.rate) * burstMilliseconds) / 1000);
  const publish = (): Promise<number> =>
    client.publishAsync("data", randomBytes(Number(values.bytes)), { qos: 1 }).then(
      () => traffic.acknowledged++,
      () => traffic.rejected++,
    );
  while (!traffic.isOver) {
    const since = performance.now();
    await Promise.all([sleep(burstMilliseconds), ...Array.from({ length }, publish)]);
    traffic.longestWait = Math.max(traffic.longestWait, performance.now() - since);
  }
}

async function measure(folder: string): Promise<void> {
  const settings = { streams: { data: { filter: "data", max_bytes: 100e9 } } };
  const options = { folder, logs: folder, leaseSeconds: 10, ownEtcd: true, asInstalled: true, settings };
  await using cluster = await ClusterMachines.start(await loopbackMachines(3), { ...options, startSeconds: 900 });
  const client = await connectAsync({ ...cluster.endpointOf(0), protocolVersion: 5 });
  for (let bytes = 0; bytes < Number(values.megabytes) * 1e6; bytes += fillBytes)
    await client.publishAsync("data", randomBytes(fillBytes), { qos: 1 });
  const traffic = { acknowledged: 0, rejected: 0, longestWait: 0, isOver: false };
  const publishing = keepPublishing(client, traffic);
  const log = (): string => readFileSync(join(folder, "node-2.log"), "utf8");
  for (const absence of ["stopped", "erased"]) {
    await cluster.end(2, "node", "SIGTERM");
    traffic.acknowledged = 0;
    if (absence === "erased") rmSync(cluster.dataOf(2), { recursive: true });
    else await sleep(Number(values.away) * 1000);
    const [missed, logged, since] = [traffic.acknowledged, log().length, performance.now()];
    Object.assign(traffic, { acknowledged: 0, rejected: 0, longestWait: 0 });
    cluster.run(2, "node");
    await cluster.listens(2);
    const result = {
      absence,
      missed_messages: missed,
      method: log().includes("copying a snapshot", logged) ? "snapshot" : "log",
      seconds: Math.round((performance.now() - since) / 100) / 10,
      acknowledged_meanwhile: traffic.acknowledged,
      rejected_meanwhile: traffic.rejected,
      longest_wait_ms: Math.round(traffic.longestWait),
    };
    process.stdout.write(`${JSON.stringify(result)}\n`);
  }
  traffic.isOver = true;
  await publishing;
  await client.endAsync(true);
}

if (values.help) {
  process.stdout.write(usage);
} else {
  const folder = mkdtempSync(join(tmpdir(), "akasa-catch-up-"));
  await measure(folder).finally(() => rmSync(folder, { recursive: true, force: true, maxRetries: 5 }));
}
