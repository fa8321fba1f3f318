import { parseArgs } from "node:util";
import type { HookRunner, Hooks } from "../../src/mqtt/hooks/mod.ts";
import { type BrokerClass, loadMemoryBroker, measure, type Variant, variant } from "../publishing/publish-rounds.ts";

const usage = `node bench/processing/hooks.ts [--rounds N]

  Measures the cost of hooks in one process without sockets: one publisher, one subscriber and 1,000 messages of 64
  bytes per round. The variants alternate, and the fastest rounds are reported.

  Prints the share of a message's CPU time spent on hook checks if no hook is registered (goal: at most 2 percent),
  and the overhead of one synchronous publish hook (goal: less than 0.5 microseconds). Exits with code 1 if a goal is
  missed three times in a row.

  The checks are timed in isolation, because even two identical brokers in one process differ by ten percent,
  depending on JIT compilation and memory layout.
`;

const comparisonsPerRound = 1_000_000;
const attemptsMax = 3;
const partMax = 0.02;
const microsecondsMax = 0.5;

interface Context {
  readonly parts: { readonly hooks: HookRunner };
}

/** Hook checks per message: one on receipt, one for the subscriber and two for the acknowledgement. */
function passes({ parts }: Context): number {
  const { hooks } = parts;
  let found = 0;
  if (hooks.publishes) found++;
  if (hooks.deliver !== null) found++;
  if (hooks.acknowledged !== null) found++;
  if (hooks.dropped !== null) found++;
  return found;
}

function passesNothing({ parts }: Context): number {
  // oxlint-disable-next-line typescript/no-unnecessary-condition -- a loop with as much around the comparisons
  return parts === null ? 1 : 0;
}

/** Returns the time of one message's hook checks, in nanoseconds. */
function comparisons(MemoryBroker: BrokerClass): Variant {
  // Use several objects, so that the JIT compiler cannot optimize the checks away.
  const contexts = [1, 2, 3, 4].map((): Context => ({ parts: { hooks: new MemoryBroker({}, { hooks: {} }).hooks } }));
  const time = (pass: (context: Context) => number): number => {
    let found = 0;
    const before = process.hrtime.bigint();
    for (let index = 0; index < comparisonsPerRound; index++) found += pass(contexts[index & 3] as Context);
    const nanoseconds = Number(process.hrtime.bigint() - before);
    if (found > 0) throw new Error("there are hooks where there should be none");
    return nanoseconds;
  };
  return {
    name: "comparisons",
    run: () => Promise.resolve((time(passes) - time(passesNothing)) / comparisonsPerRound),
  };
}

/** True if the goals are met. */
function report(qos: number, medians: ReadonlyMap<string, number>): boolean {
  const at = (name: string): number => medians.get(name) ?? Number.NaN;
  const part = at("comparisons") / at("no hook");
  const line = (name: string, nanoseconds: string, more: string): void =>
    void process.stdout.write(`  ${name.padEnd(21)} ${nanoseconds.padStart(7)} ns a message${more}\n`);
  process.stdout.write(`QoS ${qos}\n`);
  line("no hook", at("no hook").toFixed(0), "");
  line("  of it comparisons", at("comparisons").toFixed(2), `: ${(part * 100).toFixed(2)} percent`);
  let sound = part <= partMax;
  for (const name of ["empty hook", "reads the topic", "reads the payload", "changes the topic"]) {
    const added = (at(name) - at("no hook")) / 1000;
    line(name, at(name).toFixed(0), `: adds ${added.toFixed(3)} us`);
    sound &&= added < microsecondsMax;
  }
  return sound;
}

const { values } = parseArgs({
  options: { rounds: { type: "string", default: "400" }, help: { type: "boolean", default: false } },
});
if (values.help) {
  process.stdout.write(usage);
} else {
  const MemoryBroker = await loadMemoryBroker();
  let seen = "";
  for (const qos of [0, 1] as const) {
    const publishing = (name: string, hooks: Hooks = {}): Promise<Variant> =>
      variant(MemoryBroker, { name, qos, hooks });
    const variants = [
      await publishing("no hook"),
      await publishing("empty hook", { beforePublish: () => {} }),
      await publishing("reads the topic", { beforePublish: ({ topic }) => void (seen = topic) }),
      await publishing("reads the payload", { beforePublish: ({ payload }) => void (seen = String(payload[0])) }),
      await publishing("changes the topic", { beforePublish: (message) => void (message.topic = "a/b/c") }),
    ];
    let sound = false;
    for (let attempt = 0; attempt < attemptsMax && !sound; attempt++) {
      const messages = await measure(variants, Number(values.rounds));
      const checks = await measure([comparisons(MemoryBroker)], Number(values.rounds) / 4);
      sound = report(qos, new Map([...messages, ...checks]));
    }
    if (!sound) process.exitCode = 1;
  }
  if (seen === "") throw new Error("no hook was called");
}
