// Measures the memory and disk use of cluster nodes and their etcd members while large messages pass through.
import { readdirSync, readFileSync, statSync, mkdtempSync, rmSync } from "node:fs";
import { randomBytes } from "node:crypto";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { connectAsync, type MqttClient } from "mqtt";
import { ClusterMachines, loopbackMachines } from "../../test/kit/cluster-machines.ts";

const usage = `node bench/cluster/cluster-memory.ts [--megabytes 364] [--kilobytes 2000] [--stopped]

Starts three nodes with managed etcd (Linux only), publishes incompressible QoS 1 messages on the first node, and
consumes them with a persistent session on the second. After each quarter, prints the peaks of the largest node in MiB.

  --megabytes  total payload
  --kilobytes  size of each message
  --stopped    stops the third node first, so that etcd retains log for it
`;

const { values } = parseArgs({
  options: {
    megabytes: { type: "string", default: "364" },
    kilobytes: { type: "string", default: "2000" },
    stopped: { type: "boolean", default: false },
    help: { type: "boolean", default: false },
  },
});

const sampleMilliseconds = 250;

/** A field of /proc/PID/status, in bytes. */
function statusBytes(pid: number, field: string): number {
  const status = readFileSync(`/proc/${pid}/status`, "utf8");
  return Number(new RegExp(`${field}:\\s+(\\d+)`).exec(status)?.[1]) * 1024;
}

/** Total size of the files whose path matches. */
function fileBytes(folder: string, pattern: RegExp): number {
  const paths = readdirSync(folder, { recursive: true, encoding: "utf8" }).filter((path) => pattern.test(path));
  return paths.reduce((sum, path) => sum + (statSync(join(folder, path), { throwIfNoEntry: false })?.size ?? 0), 0);
}

/** Resident memory includes mapped files, which the kernel can reclaim. The `_anonymous` figures exclude them. */
function sample(cluster: ClusterMachines, machine: number): Record<string, number> {
  const [node, etcd] = [cluster.pidOf(machine, "node"), cluster.pidOf(machine, "etcd")];
  const folder = cluster.dataOf(machine);
  return {
    together: statusBytes(node, "VmRSS") + statusBytes(etcd, "VmRSS"),
    node: statusBytes(node, "VmRSS"),
    node_anonymous: statusBytes(node, "RssAnon"),
    etcd: statusBytes(etcd, "VmRSS"),
    etcd_anonymous: statusBytes(etcd, "RssAnon"),
    etcd_wal: fileBytes(folder, /\/wal\//),
    etcd_database: fileBytes(folder, /\/snap\/db$/),
    disk: fileBytes(folder, /./),
  };
}

function connect(cluster: ClusterMachines, machine: number, clientId: string): Promise<MqttClient> {
  const session = { clientId, clean: false, properties: { sessionExpiryInterval: 3600 } };
  return connectAsync({ ...cluster.endpointOf(machine), protocolVersion: 5, ...session });
}

async function measure(folder: string): Promise<void> {
  const settings = { max_packet_size_server: Number(values.kilobytes) * 1000 + 1024 };
  const options = { folder, logs: folder, leaseSeconds: 10, ownEtcd: true, asInstalled: true, settings };
  await using cluster = await ClusterMachines.start(await loopbackMachines(3), { ...options, startSeconds: 180 });
  const [publisher, consumer] = [await connect(cluster, 0, "publisher"), await connect(cluster, 1, "consumer")];
  await consumer.subscribeAsync("large", { qos: 1 });
  if (values.stopped) await cluster.end(2, "node", "SIGTERM");
  let [sent, received] = [0, 0];
  consumer.on("message", () => received++);
  let peaks: Record<string, number> = {};
  const sampler = setInterval(() => {
    for (const machine of cluster.numbers.filter((each) => cluster.isRunning(each, "node"))) {
      for (const [name, bytes] of Object.entries(sample(cluster, machine)))
        peaks[name] = Math.max(peaks[name] ?? 0, Math.round(bytes / 2 ** 20));
    }
  }, sampleMilliseconds);
  try {
    const payload = Number(values.kilobytes) * 1000;
    const count = Math.ceil((Number(values.megabytes) * 1e6) / payload);
    for (const quarter of [1, 2, 3, 4]) {
      const since = performance.now();
      while (sent < (count * quarter) / 4) {
        // A rejected message is sent again.
        await publisher.publishAsync("large", randomBytes(payload), { qos: 1 }).then(
          () => sent++,
          () => sleep(sampleMilliseconds),
        );
      }
      do await sleep(sampleMilliseconds);
      while (received < sent);
      const seconds = Math.round((performance.now() - since) / 1000);
      process.stdout.write(`${JSON.stringify({ megabytes: Math.round((sent * payload) / 1e6), seconds, ...peaks })}\n`);
      peaks = {};
    }
  } finally {
    clearInterval(sampler);
    await Promise.all([publisher.endAsync(true), consumer.endAsync(true)]);
  }
}

if (values.help) {
  process.stdout.write(usage);
} else {
  const folder = mkdtempSync(join(tmpdir(), "akasa-memory-"));
  await measure(folder).finally(() => rmSync(folder, { recursive: true, force: true, maxRetries: 5 }));
}
