import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { Bystander, latencyLine as line } from "../bystander/bystander.ts";
import { LoopTimes } from "../bystander/loop-time.ts";
import { LoginStorm, stormUsers } from "../../test/kit/login-storm.ts";
import { startBroker } from "../harness/broker-process.ts";
import { peers } from "../peers.ts";

const usage = `node bench/fleet/login-storm.ts [--clients 5000] [--seconds 60] [--scrypt 16384,8,5] [--transport auto]

All clients connect concurrently, each with its own user name and a password that the broker must hash. They retry
after 1 to 10 s if the broker is busy. Prints the clients accepted in each tenth of the run, the latency of a
connected client that keeps pinging, and how long the event loop ran and waited for a core. The run ends when all
clients are accepted or the time is up. --scrypt: cost, block size and parallelization of the password file (default:
as written by \`akasa insert-password\`). --transport: as in the broker's configuration (io_uring, epoll, node).
`;

interface Storm {
  readonly clients: number;
  readonly seconds: number;
  readonly hashing: readonly [number, number, number];
  readonly transport: string;
}

function readStorm(): Storm | null {
  const { values } = parseArgs({
    options: {
      clients: { type: "string", default: "5000" },
      seconds: { type: "string", default: "60" },
      scrypt: { type: "string", default: "16384,8,5" },
      transport: { type: "string", default: "auto" },
      help: { type: "boolean", default: false },
    },
  });
  if (values.help) return null;
  const [cost = 0, blockSize = 0, parallelization = 0] = values.scrypt.split(",").map(Number);
  return {
    clients: Number(values.clients),
    seconds: Number(values.seconds),
    hashing: [cost, blockSize, parallelization],
    transport: values.transport,
  };
}

function configOf(passwordFile: string, transport: string): string {
  return [
    `transport: ${transport}`,
    "listeners:",
    "  mqtt:",
    "    addr: 127.0.0.1:{port}",
    "    allow_anonymous: true",
    "auth:",
    "  enable: true",
    `  password_file: ${passwordFile}`,
  ].join("\n");
}

const pause = (milliseconds: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, milliseconds));

async function run({ clients, seconds, hashing, transport }: Storm): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), "akasa-login-storm-"));
  const passwordFile = join(folder, "passwords");
  writeFileSync(passwordFile, stormUsers(clients, hashing).join("\n"));
  // Unlike in the other benchmarks, the broker is not pinned: password hashing runs on the other cores.
  const peer = peers.get("akasa");
  if (peer === undefined) throw new Error("akasa is not among the peers");
  const broker = await startBroker({ ...peer, config: configOf(passwordFile, transport) }, { onAllCores: true });
  const bystander = new Bystander(broker.port);
  try {
    // Sample again after the first second, which is slow because of warm-up.
    await pause(1000);
    await bystander.latencies();
    const loop = new LoopTimes(broker.pid);
    await pause(10_000);
    process.stdout.write(line("before the storm", await bystander.latencies(), loop.next()));
    const started = performance.now();
    const after = (milliseconds: number, task: () => void): void => void setTimeout(task, milliseconds);
    const storm = new LoginStorm({
      port: broker.port,
      clients,
      retryMilliseconds: 1000,
      retryMillisecondsMax: 10_000,
      after,
    });
    const all: number[] = [];
    for (let part = 1, before = 0; part <= 10 && storm.admitted < clients; part++) {
      await Promise.race([storm.finished, pause((seconds * 1000) / 10)]);
      const latencies = await bystander.latencies();
      all.push(...latencies);
      process.stdout.write(line(`${storm.admitted - before} of ${clients} admitted`, latencies, loop.next()));
      before = storm.admitted;
    }
    const spent = ((performance.now() - started) / 1000).toFixed(1);
    const summary = `${storm.admitted} in ${spent} s, ${storm.refusals} told to come back`;
    process.stdout.write(
      `${line(
        "during the storm",
        all.toSorted((a, b) => a - b),
      )}admitted: ${summary}\n`,
    );
    storm.end();
  } finally {
    await bystander.stop();
    await broker.stop();
    rmSync(folder, { recursive: true, force: true });
  }
}

const storm = readStorm();
if (storm === null) process.stdout.write(usage);
else await run(storm);
