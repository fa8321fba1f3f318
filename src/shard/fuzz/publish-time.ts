import { nextTurn } from "../../base/mod.ts";
import { type Flow, PublishFlow } from "./publish-flow.ts";

// Prints nanoseconds per message for each workload. This is one run of bench/publish-path.ts. Each run has its own
// process, because V8 optimizes the same code differently each time.

const flows: readonly Flow[] = [
  { workload: "window", qos: 0, publishers: 51, subscribers: 51, pairs: true },
  { workload: "window", qos: 1, publishers: 51, subscribers: 51, pairs: true },
  { workload: "fan-out", qos: 0, subscribers: 20 },
  { workload: "fan-out", qos: 1, subscribers: 20 },
];

const rounds = 25;
const turnsPerRound = 50;

async function nanosecondsOf(flow: Flow): Promise<number> {
  await using messages = await PublishFlow.open(flow);
  let least = Number.POSITIVE_INFINITY;
  for (let round = 0; round < rounds; round++) {
    const began = process.hrtime.bigint();
    for (let count = 0; count < turnsPerRound; count++) messages.turn();
    least = Math.min(least, Number(process.hrtime.bigint() - began) / (turnsPerRound * messages.deliveries));
    await nextTurn();
  }
  return least;
}

const tenant = process.argv.includes("--tenant");
const found: Record<string, number> = {};
for (const flow of flows) found[`${flow.workload}-qos${flow.qos}`] = await nanosecondsOf({ ...flow, tenant });
process.stdout.write(JSON.stringify(found));
