// Runs a history, compares the trace with the reference broker, and shrinks a history that fails.
import { checkGroups } from "./check-groups.ts";
import { checkJobOrder } from "./check-job-order.ts";
import { checkDeliveries, checkLoss, checkQos0Continues, checkRefusals, checkResponses } from "./check-loss.ts";
import { checkOptions } from "./check-options.ts";
import { checkOrder, checkTurns } from "./check-order.ts";
import { checkRetained } from "./check-retained.ts";
import { DropLedger } from "./drop-ledger.ts";
import { formatHistory, type History } from "./history.ts";
import { ReferenceBroker } from "./reference-broker.ts";
import { checkSessions } from "./reference-sessions.ts";
import { runHistory } from "./run-history.ts";
import type { Trace, Violation } from "./trace.ts";

const shrinkRunsMax = 700;

/** Returns all broken promises. */
export function violationsOf(trace: Trace): Violation[] {
  // An exception leaves the trace incomplete.
  if (trace.violations.some(({ rule }) => rule === "exception" || rule === "logged-error")) return trace.violations;
  const broker = new ReferenceBroker(trace);
  const ledger = new DropLedger(trace.drops);
  return [
    ...trace.violations,
    ...checkSessions(trace),
    ...checkResponses(broker),
    ...checkRefusals(broker),
    ...checkDeliveries(broker),
    ...checkLoss(broker, ledger),
    ...checkGroups(broker, ledger),
    ...checkQos0Continues(broker),
    ...checkOrder(broker),
    ...checkJobOrder(broker),
    ...checkTurns(broker),
    ...checkRetained(broker),
    ...checkOptions(broker),
  ];
}

/** Returns a report with a short history that breaks the same rule, and its packets. */
export async function explainFailure(history: History, rule: string): Promise<string> {
  const shrunk = await shrink(history, rule);
  const trace = await runHistory(shrunk);
  const detail = violationsOf(trace).find((violation) => violation.rule === rule)?.detail;
  return `${rule}: ${detail}\n${formatHistory(shrunk)}\n${trace.log.join("; ").replaceAll("settled; ", "settled\n")}`;
}

async function shrink(history: History, rule: string): Promise<History> {
  let best = history;
  let runs = 0;
  const attempt = async (change: Partial<History>): Promise<boolean> => {
    // Fewer steps shift the delays, so a race may need another schedule.
    for (let tries = 0; tries < 2 && runs++ < shrinkRunsMax; tries++) {
      const { setup, steps } = { ...best, ...change };
      const candidate = { setup: { ...setup, schedule: setup.schedule + tries * runs }, steps };
      if (!violationsOf(await runHistory(candidate)).some((violation) => violation.rule === rule)) continue;
      best = candidate;
      return true;
    }
    return false;
  };
  for (const simpler of [{ shards: 1 }, { durable: false }, { settings: {} }])
    await attempt({ setup: { ...best.setup, ...simpler } });
  for (const size of [64, 32, 16, 8, 4, 2, 1, 2, 1]) {
    for (let end = best.steps.length; end >= size; end -= size)
      await attempt({ steps: best.steps.toSpliced(end - size, size) });
  }
  for (let index = 0; index < best.steps.length; index++) {
    for (const option of [
      "will",
      "retain",
      "size",
      "slow",
      "smallPackets",
      "receiveMaximum",
      "noLocal",
      "isIdentified",
    ]) {
      const step = structuredClone(best.steps[index]);
      if (step === undefined || !(option in step)) continue;
      Reflect.deleteProperty(step, option);
      await attempt({ steps: best.steps.with(index, step) });
    }
  }
  return best;
}
