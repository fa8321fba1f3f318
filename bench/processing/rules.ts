import { spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { parseArgs } from "node:util";

import { silentLogger, systemClock } from "../../src/foundation/base/mod.ts";
import { LiveGuest } from "../../src/processing/rules/mod.ts";
import { rule, type RuleOptions } from "../../src/processing/builtins/mod.ts";
import { loadMemoryBroker, measure, type Variant, variant } from "../publishing/publish-rounds.ts";

const usage = `node bench/processing/rules.ts [--rounds N]

  Measures the overhead of each rule per message, with the method of bench/processing/hooks.ts: one process
  without sockets, rounds of 1,000 JSON messages, alternating variants and the fastest rounds.

  Two variants need additional packages. If they are missing, the command explains how to install them:
    JSONata, as other brokers and Node-RED use it, run on the same messages without a broker
    a model on TensorFlow.js

  Exits with code 1 if a goal is missed three times in a row.
`;

const root = join(import.meta.dirname, "../..");
const reading = Buffer.from('{"machine":"press","celsius":21.5,"humidity":40,"ok":true}');
const messagesPerRound = 1000;
const attemptsMax = 3;

/** A row of the result table. */
interface Goal {
  readonly name: string;
  /** The maximum overhead per message. */
  readonly microsecondsMax: number;
  /** True if the variant runs without a broker, on the same messages. */
  readonly isAlone?: true;
  /** The command that installs the variant's packages. */
  readonly needs?: string;
}

const goals: readonly Goal[] = [
  { name: "filter does not match", microsecondsMax: 0.1 },
  { name: "CEL condition", microsecondsMax: 1.5 },
  { name: "AssemblyScript alone", microsecondsMax: 1.5, isAlone: true },
  // A modified message is always re-encoded, whichever variant modifies it.
  { name: "AssemblyScript", microsecondsMax: 1.5 },
  { name: "model, 64 at once", microsecondsMax: 12, isAlone: true, needs: "npm install --prefix examples/tensorflow" },
];

/** The target ratio of JSONata's time to the AssemblyScript module's time. */
const timesMin = 15;

/** The module of the template, which reads JSON and writes other JSON. */
function compileTemplate(folder: string): string {
  const wasm = join(folder, "rule.wasm");
  const compiler = join(root, "node_modules/assemblyscript/bin/asc.js");
  const source = join(root, "templates/assemblyscript/assembly/rule.ts");
  const { status, stderr } = spawnSync(process.execPath, [compiler, source, "-O3", "-o", wasm], { encoding: "utf8" });
  if (status !== 0) throw new Error(stderr);
  return wasm;
}

/** The same module without a broker, as JSONata is run. */
async function moduleAlone(file: string): Promise<Variant> {
  const limits = { fuel: 100_000, startFuel: 1_000_000, memoryMegabytes: 16 };
  const guest = await LiveGuest.open({
    file,
    name: "module",
    limits,
    output: { messages: 1, bytes: 1000, inPlace: true },
  });
  const services = { clock: systemClock, logger: silentLogger };
  const head = { id: 0, at: 0, topic: "a/b/c", publisherId: "p", qos: 0, retain: false, expirySeconds: -1 } as const;
  const place = { payloadStart: 0, payloadEnd: reading.length };
  const messages = [{ ...head, ...place, payload: reading, properties: Buffer.alloc(0) }];
  return timed("AssemblyScript alone", async () => {
    for (let count = 0; count < messagesPerRound; count++) guest.run(messages, services);
  });
}

/** A loop without a broker, or null if its package is missing. */
async function jsonata(): Promise<Variant | null> {
  const name: string = "jsonata";
  let compile: (text: string) => { evaluate(input: unknown): Promise<unknown> };
  try {
    ({ default: compile } = (await import(name)) as { default: typeof compile });
  } catch {
    // The usage text explains how to install the package.
    return null;
  }
  const expression = compile('{ "celsius": celsius, "fahrenheit": celsius * 1.8 + 32 }');
  return timed("JSONata", async () => {
    for (let count = 0; count < messagesPerRound; count++) {
      JSON.stringify(await expression.evaluate(JSON.parse(reading.toString())));
    }
  });
}

/** A flow module that scores batches with an 8-16-8-1 network, or null if its packages are missing. */
async function model(folder: string): Promise<Variant | null> {
  const packages = join(root, "examples/tensorflow/node_modules/@tensorflow");
  if (!existsSync(packages)) return null;
  const url = (path: string): string => JSON.stringify(pathToFileURL(join(packages, path)).href);
  writeFileSync(
    join(folder, "score.mjs"),
    `import * as tf from ${url("tfjs/dist/tf.node.js")};
    import { setWasmPaths } from ${url("tfjs-backend-wasm/dist/tf-backend-wasm.node.js")};
    setWasmPaths(${JSON.stringify(`${join(packages, "tfjs-backend-wasm/dist")}/`)});
    await tf.setBackend("wasm");
    const units = [16, 8, 1];
    const layers = units.map((count, index) =>
      tf.layers.dense({ units: count, activation: "relu", ...(index === 0 ? { inputShape: [8] } : {}) }));
    const network = tf.sequential({ layers });
    export function run(messages) {
      const rows = new Float32Array(messages.length * 8);
      for (const [index, { payload }] of messages.entries()) {
        const { celsius, humidity } = JSON.parse(payload);
        rows.set([celsius, humidity, 1, 2, 3, 4, 5, 6], index * 8);
      }
      const scores = tf.tidy(() => network.apply(tf.tensor2d(rows, [messages.length, 8])).dataSync());
      return messages.filter((_, index) => scores[index] > 1e9);
    }`,
  );
  const { run } = (await import(join(folder, "score.mjs"))) as { run: (messages: readonly object[]) => unknown };
  const messages = Array.from({ length: 64 }, () => ({ payload: reading }));
  return timed("model, 64 at once", async () => {
    for (let count = 0; count < messagesPerRound; count += 64) await run(messages);
  });
}

function timed(name: string, run: () => Promise<void>): Variant {
  return {
    name,
    async run() {
      const before = process.hrtime.bigint();
      await run();
      return Number(process.hrtime.bigint() - before) / messagesPerRound;
    },
  };
}

/** True if the goals are met. */
function report(nanosecondsOf: ReadonlyMap<string, number>): boolean {
  const none = nanosecondsOf.get("no rule") ?? Number.NaN;
  const line = (name: string, text: string): void => void process.stdout.write(`  ${name.padEnd(23)} ${text}\n`);
  line("no rule", `${(none / 1000).toFixed(3)} us a message`);
  let sound = true;
  for (const { name, microsecondsMax, isAlone = false, needs = "" } of goals) {
    const nanoseconds = nanosecondsOf.get(name);
    if (nanoseconds === undefined) {
      line(name, `not measured; this brings its packages: ${needs}`);
      continue;
    }
    const added = (isAlone ? nanoseconds : nanoseconds - none) / 1000;
    line(name, `${isAlone ? "takes" : "adds"} ${added.toFixed(3)} us (goal: ${microsecondsMax})`);
    sound &&= added < microsecondsMax;
  }
  const interpreted = nanosecondsOf.get("JSONata");
  if (interpreted === undefined) {
    line("JSONata", "not measured; this brings its package: npm install --no-save jsonata");
    return sound;
  }
  const times = interpreted / (nanosecondsOf.get("AssemblyScript alone") ?? Number.NaN);
  line(
    "JSONata",
    `${(interpreted / 1000).toFixed(3)} us, ${times.toFixed(1)} times AssemblyScript (goal: ${timesMin})`,
  );
  return sound && times >= timesMin;
}

const { values } = parseArgs({
  options: { rounds: { type: "string", default: "200" }, help: { type: "boolean", default: false } },
});
if (values.help) {
  process.stdout.write(usage);
} else {
  const MemoryBroker = await loadMemoryBroker();
  const folder = mkdtempSync(join(tmpdir(), "akasa-bench-"));
  const publishing = async (name: string, options: RuleOptions | null): Promise<Variant> => {
    const hooks = options === null ? {} : await rule(options);
    return variant(MemoryBroker, { name, qos: 0, hooks, payload: reading });
  };
  const wasm = compileTemplate(folder);
  const variants = [
    await publishing("no rule", null),
    await publishing("filter does not match", { filter: "other/#", refuse_unless: "payload.celsius < 100" }),
    await publishing("CEL condition", { refuse_unless: "payload.celsius < 100" }),
    await publishing("AssemblyScript", { wasm }),
    await moduleAlone(wasm),
    await jsonata(),
    await model(folder),
  ].filter((one) => one !== null);
  let sound = false;
  for (let attempt = 0; attempt < attemptsMax && !sound; attempt++) {
    sound = report(await measure(variants, Number(values.rounds)));
  }
  if (!sound) process.exitCode = 1;
  rmSync(folder, { recursive: true });
}
