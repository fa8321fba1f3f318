import { parseArgs } from "node:util";
import { type FaultName, faultNames } from "./faults.ts";
import { runHistory } from "./history.ts";

const usage = `node test/sim/cluster/main.ts [--runs N] [--seconds T] [--seed S] [--faults A,B] [--shards N[,N,N]]
                              [--overlap] [--trace]

Runs N histories (100) of a simulated cluster, from seed S (1) on, and begins none after T seconds. The same seed and
faults give the same history. --trace prints everything that happens. --shards sets the shards of all three nodes,
or of each node (1).

With --overlap a node may die before another one that has died is replaced.

Faults: ${faultNames.join(", ")}
`;

const { values } = parseArgs({
  options: {
    runs: { type: "string", default: "100" },
    seconds: { type: "string", default: "Infinity" },
    seed: { type: "string", default: "1" },
    faults: { type: "string", default: faultNames.join() },
    shards: { type: "string", default: "1" },
    overlap: { type: "boolean", default: false },
    trace: { type: "boolean", default: false },
    help: { type: "boolean", default: false },
  },
});
const [first, runs] = [Number(values.seed), Number(values.runs)];
const faults = values.faults.split(",") as FaultName[];
const areFaults = faults.every((name) => faultNames.includes(name));
const counts = values.shards.split(",").map(Number);
const shards = counts.length === 1 ? [...counts, ...counts, ...counts] : counts;
const areShards = shards.length === 3 && shards.every((count) => Number.isInteger(count) && count > 0 && count <= 32);
const isValid = areShards && Number.isSafeInteger(first) && runs > 0 && Number(values.seconds) > 0 && areFaults;
const print = (line: string): void => void process.stdout.write(`${line}\n`);

if (values.help || !isValid) {
  print(usage);
  process.exitCode = values.help ? 0 : 2;
} else {
  const end = performance.now() + Number(values.seconds) * 1000;
  let [seed, clean, messages] = [first, 0, 0];
  for (; seed < first + runs && performance.now() < end; seed++) {
    try {
      messages += await runHistory({
        seed,
        faults,
        shards,
        deathsOverlap: values.overlap,
        onLine: values.trace ? print : () => {},
      });
      clean++;
    } catch (error) {
      const { message, cause } = error as Error;
      print(values.trace && cause instanceof Error ? `${cause.stack}` : message);
      const options = [`--seed ${seed} --runs 1 --shards ${values.shards}`];
      if (values.faults !== faultNames.join()) options.push(`--faults ${values.faults}`);
      if (values.overlap) options.push("--overlap");
      print(`FAILED: node_modules/.bin/node test/sim/cluster/main.ts ${options.join(" ")} --trace`);
      process.exitCode = 1;
    }
  }
  print(
    `${clean} of ${seed - first} histories from seed ${first} on went well, with ${messages} acknowledged messages`,
  );
}
