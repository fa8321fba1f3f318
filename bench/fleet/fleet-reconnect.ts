// Measures how long a fleet needs to log in to a broker that has just started.
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { availableParallelism, tmpdir, userInfo } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { type GeneratedUser, generateUsers } from "../../src/security/authentication/mod.ts";
import { freePort } from "../../test/kit/mod.ts";
import * as packets from "../../test/kit/packet-writer.ts";
import { median } from "../harness/median.ts";
import { brokerEnvironment } from "../peers.ts";

const usage = `node bench/fleet/fleet-reconnect.ts [--devices 10000] [--rounds 5] [--pending 100]

Starts Akasa with generated secrets, and mosquitto with the same secrets in its default hash, alternately and on one
core (Linux only). All devices connect, and retry after a second if they are refused. Prints the time until all are
connected. Needs one file descriptor for each device.

  --pending  devices that wait for CONNACK at a time. Above mosquitto's listen backlog of 100, TCP retransmissions
             dominate its result
`;

const { values } = parseArgs({
  options: {
    devices: { type: "string", default: "10000" },
    rounds: { type: "string", default: "5" },
    pending: { type: "string", default: "100" },
    help: { type: "boolean", default: false },
  },
});

const attemptsMax = 60;

/** Resolves to true if the broker accepts the CONNECT. */
function logIn(port: number, packet: Buffer, sockets: Socket[]): Promise<boolean> {
  const socket = connect({ host: "127.0.0.1", port }, () => socket.write(packet));
  sockets.push(socket);
  return new Promise((resolve) => {
    socket.once("data", (bytes) => resolve(bytes[0] === 0x20 && bytes[3] === 0));
    socket.on("error", () => {}).once("close", () => resolve(false));
  });
}

function commandFor(name: string, folder: string, port: number): readonly string[] {
  const file = join(folder, `${name}.conf`);
  if (name === "mosquitto") {
    const lines = [`listener ${port} 127.0.0.1`, `password_file ${folder}/hashed`, `user ${userInfo().username}`];
    writeFileSync(file, [...lines, "log_dest none", ""].join("\n"));
    return ["mosquitto", "-c", file];
  }
  const listeners = { mqtt: { addr: `127.0.0.1:${port}` } };
  writeFileSync(file, JSON.stringify({ listeners, auth: { enable: true, password_file: "passwords" }, shards: 1 }));
  return [process.execPath, join(import.meta.dirname, "../../bin/akasa.js"), "start", "--config", file];
}

function connectOf({ userName, secret }: GeneratedUser): Buffer {
  return packets.connect({ version: 4, clientId: userName, userName, password: secret });
}

async function measure(name: string, folder: string, logins: readonly Buffer[]): Promise<number> {
  const port = await freePort();
  const options = { cwd: folder, env: brokerEnvironment, stdio: "ignore" } as const;
  const broker = spawn("taskset", ["-c", "0", ...commandFor(name, folder, port)], options);
  const exited = once(broker, "exit");
  const sockets: Socket[] = [];
  const retrying = async (packet: Buffer): Promise<void> => {
    for (let attempt = 0; attempt < attemptsMax; attempt++) {
      if (await logIn(port, packet, sockets)) return;
      await sleep(1000);
    }
    throw new Error(`${name} refused a device ${attemptsMax} times`);
  };
  try {
    // The first device waits for the broker to start.
    for (const packet of logins.slice(0, 1)) await retrying(packet);
    const queue = logins.slice(1).values();
    const start = performance.now();
    const drain = async (): Promise<void> => {
      for (const packet of queue) await retrying(packet);
    };
    await Promise.all(Array.from({ length: Number(values.pending) }, drain));
    return performance.now() - start;
  } finally {
    for (const socket of sockets) if (!socket.destroyed) socket.resetAndDestroy();
    broker.kill();
    await exited;
  }
}

async function compare(folder: string): Promise<void> {
  const users = Array.from({ length: Number(values.devices) + 1 }, (_, index) => ({ userName: `device-${index}` }));
  const result = generateUsers(join(folder, "passwords"), { users, overwrite: false, mode: "create" });
  if (!result.ok) throw new Error("the password file is not empty");
  const plain = result.users.map(({ userName, secret }) => `${userName}:${secret}\n`).join("");
  writeFileSync(join(folder, "hashed"), plain, { mode: 0o600 });
  execFileSync("mosquitto_passwd", ["-U", join(folder, "hashed")]);
  if (availableParallelism() > 1) execFileSync("taskset", ["-acp", "1", String(process.pid)]);
  const logins = result.users.map(connectOf);
  const times = { akasa: [] as number[], mosquitto: [] as number[] };
  for (let round = 0; round < Number(values.rounds); round++) {
    for (const [name, list] of Object.entries(times)) list.push(await measure(name, folder, logins));
  }
  for (const [name, list] of Object.entries(times)) {
    process.stdout.write(`${name}: median ${Math.round(median(list))} ms (${list.map(Math.round).join(", ")})\n`);
  }
  process.stdout.write(`akasa / mosquitto: ${(median(times.akasa) / median(times.mosquitto)).toFixed(2)}\n`);
}

if (values.help) {
  process.stdout.write(usage);
} else {
  const folder = mkdtempSync(join(tmpdir(), "akasa-fleet-"));
  await compare(folder).finally(() => rmSync(folder, { recursive: true }));
}
