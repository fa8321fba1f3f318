import { areSkipsChecked, isExpectedSkip, unexpectedSkipLine } from "../expected-skips.ts";
import type { Cost } from "./cpu-time.ts";

/** Lines of each failure to repeat at the end, because CI often keeps only the tail of a long log. */
const repeatedLinesMax = 12;

/** The number of files in the table of the highest CPU times. */
const costliestCount = 15;

/** The result of one test file or script. */
export interface Result extends Cost {
  readonly label: string;
  readonly section: string;
  readonly tests: number;
  readonly failed: number;
  readonly skipped: number;
}

/** Prints one line per file and each failure in full. Ends with the failures, the skips and the totals. */
export class Report {
  readonly write: (text: string) => void;
  readonly results: Result[] = [];
  readonly #failures: string[] = [];
  readonly #skipped = new Map<string, number>();
  readonly #checksSkips = areSkipsChecked();
  readonly #started = performance.now();

  constructor(write: (text: string) => void = (text) => void process.stdout.write(text)) {
    this.write = write;
  }

  /** True if no test has run or been skipped. */
  get isEmpty(): boolean {
    return sum(this.results, "tests") + this.#skipped.size === 0;
  }

  add(result: Result): void {
    this.results.push(result);
    const { label, tests, failed, wallSeconds, cpuSeconds } = result;
    const count = failed > 0 ? `${failed} of ${tests} failed` : `${tests}`;
    this.write(
      `${failed > 0 ? "✖" : "✔"} ${label} (${count}, ${wallSeconds.toFixed(1)} s, ${cpuSeconds.toFixed(1)} s CPU)\n`,
    );
  }

  /** Fails the run. `command` repeats the failed test. */
  fail(title: string, cause: string, command?: string): void {
    const lines = [`✖ ${title}\n`, ...cause.split("\n").map((line) => `    ${line}\n`)];
    const rerun = command === undefined ? "" : `  rerun: ${command}\n`;
    this.write(lines.join("") + rerun);
    this.#failures.push(lines.slice(0, repeatedLinesMax).join("") + rerun);
  }

  /** Counts a skip. In CI, an unexpected reason fails the run. */
  skip(subject: string, reason: string): void {
    this.#skipped.set(reason, (this.#skipped.get(reason) ?? 0) + 1);
    if (!this.#checksSkips || isExpectedSkip(reason)) return;
    const line = unexpectedSkipLine(subject, reason);
    this.write(line);
    this.#failures.push(line);
  }

  /** Prints the most expensive files, and the sums of the sections. */
  writeTimes(): void {
    const { results } = this;
    const costliest = results.toSorted((a, b) => b.cpuSeconds - a.cpuSeconds).slice(0, costliestCount);
    this.#writeTable(
      "file",
      costliest.map((result) => [result.label, [result]]),
    );
    this.#writeTable("section (sums over its files)", [
      ...Map.groupBy(results, ({ section }) => section),
      ["total", results],
    ]);
  }

  /** Prints the summary, with the totals in the format of node:test. Returns true if the run passed. */
  finish(): boolean {
    const { results } = this;
    if (this.#failures.length > 0) this.write(`\nfailed:\n${this.#failures.join("")}\n`);
    for (const [reason, count] of this.#skipped) this.write(`﹣ skipped ${count}: ${reason}\n`);
    const [tests, failed, skipped] = [sum(results, "tests"), sum(results, "failed"), sum(results, "skipped")];
    this.write(`ℹ tests ${tests}\nℹ pass ${tests - failed - skipped}\nℹ fail ${failed}\nℹ skipped ${skipped}\n`);
    this.write(`ℹ duration_ms ${Math.round(performance.now() - this.#started)}\n`);
    return this.#failures.length === 0;
  }

  #writeTable(heading: string, rows: readonly (readonly [string, readonly Result[]])[]): void {
    this.write(`\n  wall s   CPU s  ${heading}\n`);
    for (const [name, results] of rows) {
      const seconds = [sum(results, "wallSeconds"), sum(results, "cpuSeconds")];
      this.write(`${seconds.map((value) => value.toFixed(0).padStart(8)).join("")}  ${name}\n`);
    }
  }
}

function sum(results: readonly Result[], key: Exclude<keyof Result, "label" | "section">): number {
  return results.reduce((total, result) => total + result[key], 0);
}
