// Measures how many bytes a broker writes to disk under the load of a home: retained updates and one subscriber.
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir, userInfo } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { connect, connectAsync } from "mqtt";
import { freePort } from "../test/kit/mod.ts";
import { brokerEnvironment } from "./peers.ts";

const usage = `node bench/disk-wear.ts [--minutes 31] [--qos 0] [--folder PATH]

Runs Akasa with durability local and interval, and mosquitto with its default autosave, side by side (Linux only). Each
gets 200 retained updates per minute on 200 topics, and has one connected persistent subscriber. Prints the bytes per
hour that each process sent to the disk.

  --minutes  duration; mosquitto saves every 30 minutes
  --qos      QoS of the updates
  --folder   a folder on the disk to test; tmpfs counts no bytes
`;

const { values } = parseArgs({
  options: {
    minutes: { type: "string", default: "31" },
    qos: { type: "string", default: "0" },
    folder: { type: "string", default: tmpdir() },
    help: { type: "boolean", default: false },
  },
});

const topics = 200;
const updatesPerMinute = 200;

function start(name: string, folder: string, port: number): ChildProcess {
  const file = join(folder, `${name}.conf`);
  if (name === "mosquitto") {
    const lines = [`listener ${port} 127.0.0.1`, "allow_anonymous true", `user ${userInfo().username}`];
    writeFileSync(file, [...lines, "persistence true", `persistence_location ${folder}/`, ""].join("\n"));
    return spawn("mosquitto", ["-c", file], { env: brokerEnvironment, stdio: "ignore" });
  }
  const listeners = { mqtt: { addr: `127.0.0.1:${port}` } };
  writeFileSync(file, JSON.stringify({ listeners, auth: { enable: false }, durability: name, data_dir: name }));
  const program = join(import.meta.dirname, "../src/cli/main.ts");
  return spawn(process.execPath, [program, "start", "--config", file], { cwd: folder, stdio: "ignore" });
}

function writtenBytes({ pid }: ChildProcess): number {
  return Number(/^write_bytes: (\d+)/m.exec(readFileSync(`/proc/${pid}/io`, "utf8"))?.[1]);
}

async function measure(name: string, folder: string): Promise<string> {
  const port = await freePort();
  const broker = start(name, folder, port);
  try {
    const url = `mqtt://127.0.0.1:${port}`;
    const subscriber = connect(url, { clientId: "home", clean: false });
    // The client retries until the broker listens.
    await new Promise((resolve) => void subscriber.on("error", () => {}).once("connect", resolve));
    await subscriber.subscribeAsync("#", { qos: 1 });
    const publisher = await connectAsync(url);
    // Startup writes are not part of the load.
    await sleep(10_000);
    const [before, startedAt] = [writtenBytes(broker), performance.now()];
    for (let update = 0; update < Number(values.minutes) * updatesPerMinute; update++) {
      const reading = { battery: 97, humidity: 40 + (update % 23), linkquality: update % 255, temperature: 21.4 };
      const options = { retain: true, qos: Number(values.qos) as 0 | 1 | 2 };
      await publisher.publishAsync(`zigbee2mqtt/sensor-${update % topics}`, JSON.stringify(reading), options);
      await sleep(Math.max(0, startedAt + ((update + 1) * 60_000) / updatesPerMinute - performance.now()));
    }
    const kilobytesPerHour = ((writtenBytes(broker) - before) / 1000) * (60 / Number(values.minutes));
    await Promise.all([publisher.endAsync(), subscriber.endAsync()]);
    return `${name}: ${Math.round(kilobytesPerHour)} KB per hour\n`;
  } finally {
    broker.kill();
    await once(broker, "exit");
  }
}

if (values.help) {
  process.stdout.write(usage);
} else {
  const folder = mkdtempSync(join(values.folder, "akasa-wear-"));
  const lines = await Promise.all(["local", "interval", "mosquitto"].map((name) => measure(name, folder)));
  rmSync(folder, { recursive: true });
  process.stdout.write(lines.join(""));
}
