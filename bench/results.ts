import { appendFileSync, existsSync, readFileSync } from "node:fs";
import type { Measurement } from "./harness/generator.ts";
import type { Machine } from "./harness/machine.ts";

/** One line of results.ndjson: the medians of one workload on one peer. */
export interface Result extends Machine {
  readonly date: string;
  readonly workload: string;
  readonly peer: string;
  readonly version: string;
  readonly unit: string;
  readonly repeat: number;
  readonly seconds: number;
  /** CPU time per unit, relative to the reference peer in the same run. */
  readonly ratio: number | null;
  readonly median: Measurement;
}

const file = new URL("results.ndjson", import.meta.url);

export function appendResult(result: Result): void {
  appendFileSync(file, `${JSON.stringify(result)}\n`);
}

/** The newest result of every workload and peer, on each processor. */
export function latestResults(): Result[] {
  const latest = new Map<string, Result>();
  if (!existsSync(file)) return [];
  for (const line of readFileSync(file, "utf8").split("\n")) {
    if (line === "") continue;
    // The file is written by this module alone.
    const result = JSON.parse(line) as Result;
    latest.set(`${result.workload} ${result.peer} ${result.cpu}`, result);
  }
  return [...latest.values()];
}

/** Keeps only the results from the CPU model of the latest result. Results from different CPUs are not comparable. */
export function ofNewestProcessor(results: readonly Result[]): Result[] {
  const newest = results.toSorted((a, b) => a.date.localeCompare(b.date)).at(-1);
  return results.filter(({ cpu }) => cpu === newest?.cpu);
}
