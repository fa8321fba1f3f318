// Measures how the start time depends on the number of queued messages.
import { spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { cpSync, mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { silentLogger, systemClock } from "../../src/foundation/base/mod.ts";
import { topicName } from "../../src/foundation/protocol/mod.ts";
import { DiskStore, LocalJournal, Publication } from "../../src/storage/store/mod.ts";
import { startBroker } from "../harness/broker-process.ts";
import { median } from "../harness/median.ts";
import { asBuilt, findPeer, type Peer } from "../peers.ts";
import { threadTimes } from "../harness/thread-times.ts";

const usage = `node bench/storage/backlog-start.ts [options]

Fills a store with 200-byte messages for offline sessions, and then with ten times as many. Prints the time until the
broker listens, after a clean stop and after SIGKILL (Linux only). Run \`npm run build\` first: the build starts faster
than the sources.

  --workloads LIST  default long,short,broadcast
                    long: 10 sessions
                    short: 100,000 sessions
                    broadcast: 1,000 sessions that share each message
                    pairs: 2 sessions that share each message
  --messages N      queue entries of the smaller backlog (default 100000)
  --peers LIST      default akasa; akasa@FOLDER is another checkout
  --repeat N        starts; the median is reported (default 1)
`;

interface Workload {
  readonly sessions: number;
  readonly receivers: number;
}

const workloads: ReadonlyMap<string, Workload> = new Map([
  ["long", { sessions: 10, receivers: 1 }],
  ["short", { sessions: 100_000, receivers: 1 }],
  ["broadcast", { sessions: 1000, receivers: 1000 }],
  ["pairs", { sessions: 2, receivers: 2 }],
]);

const { values } = parseArgs({
  options: {
    workloads: { type: "string", default: "long,short,broadcast" },
    messages: { type: "string", default: "100000" },
    peers: { type: "string", default: "akasa" },
    repeat: { type: "string", default: "1" },
    // Only for the child process.
    fill: { type: "string" },
    help: { type: "boolean", default: false },
  },
});

const message = {
  topic: { name: topicName("commands"), bytes: Buffer.from("commands") },
  payload: randomBytes(200),
  properties: Buffer.alloc(0),
  qos: 1,
  retain: false,
  messageExpiryInterval: -1,
  receivedAt: 0,
  publisherId: "bench",
} as const;

const ignore = (): void => {};

/** Fills a data directory, and kills this process. */
async function fill(folder: string, { sessions, receivers }: Workload, entries: number): Promise<void> {
  const store = await DiskStore.open(folder);
  const journal = new LocalJournal(store, { storeBytesMax: 1e12 }, { clock: systemClock, logger: silentLogger });
  const ofSessions = { session: ignore, presence: ignore, subscription: ignore, will: ignore, received: ignore };
  await journal.restore({ ...ofSessions, queue: ignore, retained: ignore });
  const { log } = journal;
  for (let session = 1; session <= sessions; session++) {
    log.session(session, `device-${session}`, 86_400);
    log.presence(session, Date.now(), 0, 0);
    log.subscribed(session, `devices/${session}`, 1, 0);
  }
  log.entry.storedBytes = message.payload.length;
  for (let entry = 0; entry < entries;) {
    const publication = new Publication(message);
    for (const end = entry + receivers; entry < end; entry++) {
      // A prime scatters the messages over the sessions.
      log.entry.session = 1 + ((entry * 7919) % sessions);
      log.entry.sequence = 1 + Math.floor(entry / sessions);
      log.queued(publication);
    }
    if (entry % 2000 === 0 || entry >= entries) await journal.settled();
  }
  process.kill(process.pid, "SIGKILL");
}

async function timeStarts(peer: Peer, dataFolder: string): Promise<string> {
  const [seconds, cpuSeconds]: [number[], number[]] = [[], []];
  while (seconds.length < Number(values.repeat)) {
    const began = performance.now();
    const broker = await startBroker(asBuilt(peer), { dataFolder, onAllCores: true });
    seconds.push((performance.now() - began) / 1000);
    cpuSeconds.push([...threadTimes(broker.pid).values()].reduce((sum, each) => sum + each.microseconds, 0) / 1e6);
    // A clean stop would write a checkpoint, and the next start would find no log.
    broker.child.kill("SIGKILL");
    await broker.stop();
  }
  return `${median(seconds).toFixed(2)} s (CPU ${median(cpuSeconds).toFixed(2)} s)`;
}

async function measure(name: string, entries: number): Promise<void> {
  using folder = mkdtempDisposableSync(join(tmpdir(), "akasa-backlog-"));
  const options = ["--fill", join(folder.path, "killed"), "--workloads", name, "--messages", String(entries)];
  const { signal } = spawnSync(process.execPath, [import.meta.filename, ...options], { stdio: "inherit" });
  if (signal !== "SIGKILL") throw new Error("the store could not be filled");
  cpSync(join(folder.path, "killed"), join(folder.path, "stopped"), { recursive: true });
  const store = await DiskStore.open(join(folder.path, "stopped"));
  await store.close();
  const megabytes = Math.round(store.database.bytes / 1e6);
  for (const peer of peers) {
    const stopped = await timeStarts(peer, join(folder.path, "stopped"));
    const killed = await timeStarts(peer, join(folder.path, "killed"));
    process.stdout.write(
      `${peer.name}, ${name}, ${entries} entries, ${megabytes} MB: stop ${stopped}, kill ${killed}\n`,
    );
  }
}

const names = values.workloads.split(",");
const peers = values.peers.split(",").flatMap((name) => findPeer(name) ?? []);
const isValid =
  names.every((name) => workloads.has(name)) &&
  peers.length === values.peers.split(",").length &&
  [values.messages, values.repeat].every((count) => /^[1-9]\d*$/.test(count));
if (values.help || !isValid) {
  process.stdout.write(usage);
  process.exitCode = values.help ? 0 : 1;
} else if (values.fill !== undefined) {
  await fill(values.fill, workloads.get(values.workloads) as Workload, Number(values.messages));
} else {
  for (const name of names) for (const factor of [1, 10]) await measure(name, Number(values.messages) * factor);
}
