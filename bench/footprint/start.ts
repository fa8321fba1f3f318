import { spawn } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as pause } from "node:timers/promises";
import { parseArgs } from "node:util";
import { stopChild } from "../harness/broker-process.ts";
import { median } from "../harness/median.ts";

const usage = `node bench/footprint/start.ts [options] [PROGRAM]

  Measures the time until \`akasa start\` listens, without an HTTP listener, and the broker's idle memory. The first
  start has a cold compile cache; for the later starts, the median is reported. The CPU time covers all threads and is
  less sensitive to other load than the elapsed time.

  PROGRAM           the akasa command of a package, or its single executable (default: the sources of this clone)
  --repeat N        starts after the first one (default 5)
  --seconds N       idle time before sampling memory (default 2)
`;

interface Start {
  readonly milliseconds: number;
  readonly cpuMilliseconds: number;
  readonly megabytes: number;
}

/** The CPU time that a process has used, in kernel ticks (100 per second). */
function cpuMillisecondsOf(pid: number | undefined): number {
  const fields = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1]?.split(" ") ?? [];
  return (Number(fields[11]) + Number(fields[12])) * 10;
}

async function start(command: readonly string[], folder: string, restSeconds: number): Promise<Start> {
  const env = {
    ...process.env,
    AKASA_LISTENERS_MQTT_ADDR: "127.0.0.1:0",
    AKASA_DATA_DIR: join(folder, "data"),
    NODE_COMPILE_CACHE: join(folder, "compiled"),
    XDG_CACHE_HOME: folder,
  };
  const [program = "", ...words] = command;
  const began = performance.now();
  const child = spawn(program, [...words, "start"], { env, stdio: ["ignore", "pipe", "inherit"] });
  const { promise, resolve, reject } = Promise.withResolvers<Omit<Start, "megabytes">>();
  child.once("error", reject);
  child.once("exit", (code) => reject(new Error(`${program} ended with status ${code} before it listened`)));
  createInterface({ input: child.stdout }).on("line", (line) => {
    if (!line.includes("listening")) return;
    resolve({ milliseconds: performance.now() - began, cpuMilliseconds: cpuMillisecondsOf(child.pid) });
  });
  try {
    const times = await promise;
    await pause(restSeconds * 1000);
    const [, kilobytes] = /^VmRSS:\s+(\d+)/m.exec(readFileSync(`/proc/${child.pid}/status`, "utf8")) ?? [];
    return { ...times, megabytes: Number(kilobytes) / 1024 };
  } finally {
    await stopChild(child);
  }
}

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    repeat: { type: "string", default: "5" },
    seconds: { type: "string", default: "2" },
    help: { type: "boolean", default: false },
  },
});
if (values.help) {
  process.stdout.write(usage);
} else {
  const command =
    positionals.length > 0 ? positionals : [process.execPath, join(import.meta.dirname, "../../bin/akasa.js")];
  const folder = mkdtempSync(join(tmpdir(), "akasa-start-"));
  try {
    const seconds = Number(values.seconds);
    const first = await start(command, folder, seconds);
    const others: Start[] = [];
    while (others.length < Number(values.repeat)) others.push(await start(command, folder, seconds));
    const tell = (name: string, starts: readonly Start[]): void => {
      const [time, cpu, memory] = (["milliseconds", "cpuMilliseconds", "megabytes"] as const).map((key) =>
        median(starts.map((one) => one[key])).toFixed(0),
      );
      process.stdout.write(`${name.padEnd(13)}${time} ms (CPU ${cpu} ms), then ${memory} MB\n`);
    };
    tell("first start", [first]);
    tell("others", others);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}
