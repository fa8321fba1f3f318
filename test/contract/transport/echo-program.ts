import { parentPort, workerData } from "node:worker_threads";
import type { Channel } from "../../../src/network/transport/channel.ts";
import type { Turn } from "../../../src/network/transport/turn.ts";
import { fanOut } from "./packets.ts";
import { openNative } from "./native-wire.ts";
import { turnOf } from "./wire.ts";

// An echo server on a native transport, run as a process or worker thread. Reports its port once it listens, and on
// exit the number of wake-ups that delivered bytes.

interface Wanted {
  readonly backend: "io_uring" | "epoll";
  /** The shared port; 0 selects a free port. */
  readonly port: number;
  /** Default 0. */
  readonly gatherMicroseconds?: number;
  /** Time that each input keeps the thread busy. Default 0. */
  readonly workMicroseconds?: number;
  /** A received byte with this value makes the owner throw. */
  readonly throwsAt?: number;
}

const wanted = (workerData ?? JSON.parse(process.argv[2] ?? "{}")) as Wanted;
const transport = openNative({ backend: wanted.backend, gatherMicroseconds: wanted.gatherMicroseconds ?? 0 });
const turn: Turn = turnOf(transport);

let wakeUps = 0;
let isCounted = false;

function countWakeUp(): void {
  if (isCounted) return;
  isCounted = true;
  wakeUps++;
  // Microtasks run when the wake-up is over.
  queueMicrotask(() => (isCounted = false));
}

function echo(channel: Channel, bytes: Buffer): void {
  countWakeUp();
  if (bytes[0] === wanted.throwsAt) throw new Error("an owner that throws");
  const end = performance.now() + (wanted.workMicroseconds ?? 0) / 1000;
  while (performance.now() < end);
  fanOut(turn, [channel], Buffer.from(bytes));
}

process.on("uncaughtException", (error) => process.stdout.write(`uncaught: ${error.message}\n`));

const listener = await transport.listen({
  address: { kind: "tcp", host: "127.0.0.1", port: wanted.port },
  turn,
  reusePort: wanted.port !== 0,
  accept: (channel) => ({
    onBytes: (bytes, start, end) => echo(channel, bytes.subarray(start, end)),
    onDrained() {},
    onEnded: () => channel.end(),
    onClosed() {},
  }),
});

async function leave(): Promise<void> {
  await listener.close();
  process.stdout.write(`no longer listening, ${wakeUps} wake-ups\n`);
}

process.on("SIGTERM", () => void leave());
parentPort?.postMessage(listener.port);
if (parentPort === null) process.stdout.write(`port ${listener.port}\n`);
