import { mkdtempDisposableSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { startBroker } from "../harness/broker-process.ts";
import { buildGenerator, runGenerator } from "../harness/generator.ts";
import { carrierOf } from "../harness/measure.ts";
import { positive, selectPeer } from "../harness/options.ts";
import { asBuilt, peerFor } from "../peers.ts";
import { selectWorkloads } from "../harness/select-workloads.ts";
import type { Workload } from "../harness/workload.ts";

const usage = `node bench/publishing/deoptimizations.ts [--workloads LIST] [--peer NAME] [--seconds N]

  Counts how often V8 discards optimized code in a new broker, by reason, and names the functions.
  The defaults are retained-5000, akasa and 60 seconds.
`;

const { values } = parseArgs({
  options: {
    workloads: { type: "string", default: "retained-5000" },
    peer: { type: "string", default: "akasa" },
    seconds: { type: "string", default: "60" },
    help: { type: "boolean", default: false },
  },
});

/** Returns V8's trace up to the end of the load, before the clients disconnect. */
async function traceOf(workload: Workload): Promise<string> {
  using folder = mkdtempDisposableSync(join(tmpdir(), "akasa-bench-"));
  const file = join(folder.path, "trace");
  const peer = peerFor(asBuilt(selectPeer(values.peer)), workload);
  if (peer === undefined) throw new Error(`${values.peer} does not support ${workload.name}`);
  const node = ["{node}", "--trace-deopt-verbose", "--redirect-code-traces", `--redirect-code-traces-to=${file}`];
  const broker = await startBroker({
    ...peer,
    command: peer.command.flatMap((word) => (word === "{node}" ? node : word)),
  });
  const target = { port: broker.port, broker: broker.pid, version: workload.protocol, carrier: carrierOf(workload) };
  const options = {
    ...workload.options,
    ...target,
    warmup: 1,
    milliseconds: positive(values.seconds, "seconds") * 1000,
  };
  let trace = "";
  const onMark = (): void => void (trace = readFileSync(file, "utf8"));
  try {
    await runGenerator({ workload: workload.generator, options, onMark });
  } finally {
    await broker.stop();
  }
  return trace;
}

function report(trace: string): string {
  const events = [
    ...trace.matchAll(/deopt-eager, reason: (?<reason>.*?)\): begin.*?<JSFunction (?<name>.*?) ?\(sfi/g),
    ...trace.matchAll(/<SharedFunctionInfo ?(?<name>.*?)>.* for deoptimization, reason: (?<reason>.*)\]/g),
  ];
  const lines = [...Map.groupBy(events, ({ groups }) => groups?.["reason"])]
    .toSorted(([, a], [, b]) => b.length - a.length)
    .map(
      ([reason, all]) =>
        `${all.length}\t${reason}: ${[...new Set(all.map(({ groups }) => groups?.["name"]))].join(", ")}\n`,
    );
  return `${events.length} deoptimizations\n${lines.join("")}`;
}

if (values.help) {
  process.stdout.write(usage);
} else {
  buildGenerator();
  for (const workload of selectWorkloads(values.workloads))
    process.stdout.write(`${workload.name}: ${report(await traceOf(workload))}`);
}
