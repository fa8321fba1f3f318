import { parseArgs } from "node:util";
import { type AllocationBudget, readBudget, withinBudget, writeBudget } from "./allocation-budget.ts";
import { startBroker } from "../harness/broker-process.ts";
import { buildGenerator, type Measurement, runGenerator } from "../harness/generator.ts";
import { medianOf } from "../harness/median.ts";
import { askHeap, type HeapReport, reporting, sampleBuffers } from "../harness/node-heap.ts";
import { peers, type Peer } from "../peers.ts";
import { selectWorkloads } from "../harness/select-workloads.ts";
import type { Workload } from "../harness/workload.ts";

const usage = `node bench/publishing/allocations.ts [--peer NAME] [--update]

  Measures the bytes allocated per delivered message, on V8's heap and for buffers, for each workload in
  bench/publishing/allocations.json. Fails if a workload exceeds a budget three times in a row, because noise can
  only increase the result. --update writes the median of three runs as the new heap budget.
`;

const warmupMilliseconds = 1500;
const measuredMilliseconds = 1000;
const attemptsMax = 3;

async function bytesPerMessage(workload: Workload, peer: Peer): Promise<{ heap: number; offHeap: number }> {
  const broker = await startBroker(reporting(peer), { withMessages: true });
  try {
    sampleBuffers(broker.child);
    const reports: Promise<HeapReport>[] = [];
    const options = { ...workload.options, port: broker.port, broker: broker.pid, version: workload.protocol };
    const measured = await runGenerator({
      workload: workload.generator,
      options: { ...options, warmup: warmupMilliseconds, milliseconds: measuredMilliseconds },
      onMark: () => reports.push(askHeap(broker.child)),
    });
    const [begin, end] = await Promise.all(reports);
    const perMessage = (field: keyof HeapReport): number =>
      ((end?.[field] ?? Number.NaN) - (begin?.[field] ?? Number.NaN)) / (measured["delivered"] ?? 0);
    return { heap: perMessage("allocated"), offHeap: perMessage("offHeap") };
  } finally {
    await broker.stop();
  }
}

function show(name: string, bytes: number, verdict: string): void {
  process.stdout.write(`${name.padEnd(20)}${bytes.toFixed(1).padStart(10)} bytes a message: ${verdict}\n`);
}

async function check(peer: Peer, budget: AllocationBudget): Promise<boolean> {
  let sound = true;
  for (const [workload, budgeted] of budgetedWorkloads(budget)) {
    const offHeapMax = budget.offHeapBytesPerMessage;
    let [heap, offHeap] = [Number.POSITIVE_INFINITY, Number.POSITIVE_INFINITY];
    const isWithin = (): boolean => withinBudget(heap, budgeted, budget.tolerancePercent);
    for (let attempt = 0; attempt < attemptsMax && !(isWithin() && offHeap <= offHeapMax); attempt++) {
      const measured = await bytesPerMessage(workload, peer);
      heap = Math.min(heap, measured.heap);
      offHeap = Math.min(offHeap, measured.offHeap);
    }
    show(workload.name, heap, isWithin() ? `within ${budgeted}` : `ABOVE THE BUDGET of ${budgeted}`);
    show(
      "  off the heap",
      offHeap,
      offHeap <= offHeapMax ? `within ${offHeapMax}` : `ABOVE THE BUDGET of ${offHeapMax}`,
    );
    sound &&= isWithin() && offHeap <= offHeapMax;
  }
  return sound;
}

async function update(peer: Peer, budget: AllocationBudget): Promise<void> {
  const measured: Record<string, number> = {};
  for (const [workload] of budgetedWorkloads(budget)) {
    const runs: Measurement[] = [];
    while (runs.length < attemptsMax) runs.push({ bytes: (await bytesPerMessage(workload, peer)).heap });
    const bytes = medianOf(runs)["bytes"] ?? 0;
    measured[workload.name] = Math.round(bytes * 10) / 10;
    show(workload.name, bytes, "the new budget");
  }
  writeBudget({ ...budget, bytesPerMessage: measured });
}

function budgetedWorkloads(budget: AllocationBudget): [Workload, number][] {
  return Object.entries(budget.bytesPerMessage).flatMap(([name, bytes]) =>
    selectWorkloads(name).map((workload): [Workload, number] => [workload, bytes]),
  );
}

const { values } = parseArgs({
  options: {
    peer: { type: "string", default: "akasa" },
    update: { type: "boolean", default: false },
    help: { type: "boolean", default: false },
  },
});
const peer = peers.get(values.peer);
if (values.help || peer === undefined) {
  process.stdout.write(usage);
  process.exitCode = values.help ? 0 : 1;
} else {
  buildGenerator();
  if (values.update) await update(peer, readBudget());
  else if (!(await check(peer, readBudget()))) process.exitCode = 1;
}
