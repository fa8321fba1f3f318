import { readFileSync, writeFileSync } from "node:fs";

/** How many bytes V8 may allocate per delivered message, by workload. */
export interface AllocationBudget {
  readonly tolerancePercent: number;
  /** Bytes of buffers per message in every workload. This is less than a payload, so a buffer per message fails. */
  readonly offHeapBytesPerMessage: number;
  readonly bytesPerMessage: Readonly<Record<string, number>>;
}

const file = new URL("allocations.json", import.meta.url);

// Allocations per wake-up are amortized over a batch whose size varies between runs. The tolerance is below V8's
// smallest object (24 bytes), so allocating an object per message still fails.
const slackBytes = 10;

export function readBudget(): AllocationBudget {
  // The file is written by writeBudget and checked in code review.
  return JSON.parse(readFileSync(file, "utf8")) as AllocationBudget;
}

export function writeBudget(budget: AllocationBudget): void {
  writeFileSync(file, `${JSON.stringify(budget, null, 2)}\n`);
}

export function withinBudget(measured: number, budgeted: number, tolerancePercent: number): boolean {
  return measured <= budgeted * (1 + tolerancePercent / 100) + slackBytes;
}
