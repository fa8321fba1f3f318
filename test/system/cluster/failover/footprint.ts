// Measures the memory and the disk writes of the third machine.
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { pause, systemClock } from "../../../../src/foundation/base/mod.ts";
import { connectOnce } from "./devices.ts";
import type { Site } from "./site.ts";

const messageBytes = 16_000;

function sumOf(pids: readonly number[], file: "status" | "io", field: string): number {
  const pattern = new RegExp(`^${field}:\\s*(\\d+)`, "m");
  return pids.reduce((sum, pid) => sum + Number(pattern.exec(readFileSync(`/proc/${pid}/${file}`, "utf8"))?.[1]), 0);
}

function megabytesOf(bytes: number): string {
  return `${(bytes / 1e6).toFixed(1)} MB`;
}

/** Prints a line per phase. @param megabytes the payloads that each of two bursts queues for offline sessions */
export async function measureFootprint({ witness, standby, login }: Site, megabytes: number): Promise<void> {
  const { pids } = witness;
  const phase = async (name: string, work: () => Promise<unknown>): Promise<void> => {
    const [startedAt, before] = [performance.now(), sumOf(pids, "io", "write_bytes")];
    let [resident, anonymous] = [0, 0];
    const done = work().then(() => true);
    do {
      resident = Math.max(resident, sumOf(pids, "status", "VmRSS") * 1024);
      anonymous = Math.max(anonymous, sumOf(pids, "status", "RssAnon") * 1024);
    } while ((await Promise.race([done, pause(systemClock, 200)])) !== true);
    const memory = `resident ${megabytesOf(resident)}, without mapped files ${megabytesOf(anonymous)}`;
    const written = megabytesOf(sumOf(pids, "io", "write_bytes") - before);
    const seconds = ((performance.now() - startedAt) / 1000).toFixed(0);
    const used = megabytesOf(Number.parseInt(await witness.shell("du -sB1 .")));
    process.stdout.write(`${name}: ${memory}; wrote ${written} in ${seconds} s; ${used} on disk\n`);
  };
  const sessions = 50;
  for (let number = 0; number < sessions; number++) {
    const client = await connectOnce(login, { clientId: `offline-${number}`, clean: false });
    await client.subscribeAsync(`load/${number}`, { qos: 1 });
    await client.endAsync();
  }
  const publisher = await connectOnce(login, { reconnectPeriod: 1000 });
  const publish = (number: number, bytes: number): Promise<unknown> =>
    publisher.publishAsync(`load/${number}`, randomBytes(bytes), { qos: 1 });
  const burst = async (): Promise<void> => {
    for (let sent = 0; sent < megabytes * 1e6; sent += sessions * messageBytes)
      await Promise.all(Array.from({ length: sessions }, (_, number) => publish(number, messageBytes)));
  };
  // The nodes first report their positions and compact the log.
  await phase("after the setup", () => pause(systemClock, 30_000));
  await phase("idle", () => pause(systemClock, 60_000));
  await phase("10 messages of 200 bytes per second", async () => {
    for (let count = 0; count < 100; count++) await Promise.all([publish(0, 200), pause(systemClock, 100)]);
  });
  await phase(`${megabytes} MB in messages of 16 kB`, burst);
  standby.powerOff();
  await phase(`${megabytes} MB more while a node is down`, burst);
  await publisher.endAsync();
  await standby.powerOn();
  standby.startAkasa();
  standby.startKeepalived();
}
