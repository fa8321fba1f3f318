// Counts the rounds in which the native transport sleeps although its clients wait for responses. Exits with code 1 if
// a goal is missed. src/network/transport/pace.test.ts checks the same policy with a simulated clock.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";

const program = join(import.meta.dirname, "../../test/contract/transport/echo-program.ts");
const rounds = 500;

const cases = [
  { clients: 1, milliseconds: 5, goal: 250, backend: "epoll", gatherMicroseconds: 200 },
  // Some kernels report deferred io_uring work to the loop 10 ms late or more, in every round.
  { clients: 1, milliseconds: 5, goal: 250, backend: "io_uring", gatherMicroseconds: 200 },
  // Only a busy thread waits for more input. Without the backoff, about 40 rounds stall.
  { clients: 4, milliseconds: 10, goal: 25, backend: "io_uring", gatherMicroseconds: 10_000, workMicroseconds: 400 },
];

/** Milliseconds for which a process's main thread has run, or has waited for a core. */
function awakeMilliseconds(pid: number | undefined): number {
  const [running = 0, queued = 0] = readFileSync(`/proc/${pid}/schedstat`, "latin1").split(" ").map(Number);
  return (running + queued) / 1e6;
}

for (const { clients, milliseconds, goal, ...settings } of cases) {
  const args = [program, JSON.stringify({ port: 0, ...settings })];
  using echo = spawn(process.execPath, args, { stdio: ["ignore", "pipe", "inherit"] });
  const port = Number(String((await once(echo.stdout, "data"))[0]).slice("port ".length));
  const sockets = Array.from({ length: clients }, () => connect(port, "127.0.0.1"));
  const asleep = (): number => performance.now() - awakeMilliseconds(process.pid) - awakeMilliseconds(echo.pid);
  let stalled = 0;
  for (let round = 0; round < rounds; round++) {
    const before = asleep();
    for (const socket of sockets) socket.write("x");
    await Promise.all(sockets.map((socket) => once(socket, "data")));
    if (asleep() - before >= milliseconds) stalled++;
  }
  for (const socket of sockets) socket.destroy();
  const result = `${stalled} of ${rounds} rounds slept for ${milliseconds} ms (goal: less than ${goal})`;
  process.stdout.write(`${settings.backend}, ${clients} client(s): ${result}\n`);
  if (stalled >= goal) process.exitCode = 1;
}
