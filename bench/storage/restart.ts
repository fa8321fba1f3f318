import { spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, mkdtempSync, openSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { startBroker } from "../harness/broker-process.ts";
import { buildGenerator, runGenerator } from "../harness/generator.ts";
import { median } from "../harness/median.ts";
import { asInstalled, peers } from "../peers.ts";

const usage = `node bench/storage/restart.ts [options]

  Measures the restart time with many persistent sessions, each with one subscription, and the duration of inspect,
  export and import. In a clone, run \`npm ci\` first: the build starts faster than the sources.

  --sessions N      default 200,000
  --repeat N        starts, the median is reported (default 3)
`;

const command = [process.execPath, join(import.meta.dirname, "../../bin/akasa.js")] as const;

interface Files {
  readonly input?: string;
  readonly output?: string;
}

/** Returns the duration in seconds of an akasa command with the given input and output files. */
async function secondsOf(words: readonly string[], { input = "/dev/null", output = "/dev/null" }: Files = {}) {
  const [program, script] = command;
  const files = [openSync(input, "r"), openSync(output, "w")] as const;
  const began = performance.now();
  const child = spawn(program, [script, ...words], { stdio: [...files, "inherit"] });
  for (const file of files) closeSync(file);
  await once(child, "exit");
  if (child.exitCode !== 0) throw new Error(`akasa ${words[0]} ended with status ${child.exitCode}`);
  return (performance.now() - began) / 1000;
}

function tell(name: string, seconds: number, remark = ""): void {
  process.stdout.write(`${name.padEnd(9)}${seconds.toFixed(1)} s${remark}\n`);
}

async function measure(sessions: number, repeat: number): Promise<void> {
  const peer = peers.get("akasa");
  if (peer === undefined) throw new Error("akasa is not among the peers");
  const akasa = asInstalled(peer);
  const folder = mkdtempSync(join(tmpdir(), "akasa-restart-"));
  const [dataFolder, archive] = [join(folder, "data"), join(folder, "export.ndjson")];
  const start = () => startBroker(akasa, { dataFolder, onAllCores: true });
  try {
    const first = await start();
    const options = { port: first.port, broker: first.pid, count: sessions, window: 64 };
    await runGenerator({ workload: "sessions", options });
    await first.stop();
    const starts: number[] = [];
    while (starts.length < repeat) {
      const began = performance.now();
      const broker = await start();
      starts.push((performance.now() - began) / 1000);
      await broker.stop();
    }
    tell("start", median(starts));
    tell("inspect", await secondsOf(["inspect", dataFolder]));
    const exported = await secondsOf(["export", dataFolder], { output: archive });
    tell("export", exported, `, ${(statSync(archive).size / 1e6).toFixed(0)} MB`);
    tell("import", await secondsOf(["import", join(folder, "imported")], { input: archive }));
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

const { values } = parseArgs({
  options: {
    sessions: { type: "string", default: "200000" },
    repeat: { type: "string", default: "3" },
    help: { type: "boolean", default: false },
  },
});
if (values.help) {
  process.stdout.write(usage);
} else {
  buildGenerator();
  await measure(Number(values.sessions), Number(values.repeat));
}
