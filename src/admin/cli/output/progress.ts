import { fstatSync } from "node:fs";

import { type Clock, systemClock } from "../../../foundation/base/mod.ts";

/** The output stream for progress: standard error. */
export interface ProgressOutput {
  write(text: string): unknown;
}

/** Delay before progress is shown. Most commands finish sooner. */
const silentMilliseconds = 1000;

/** Interval between updates. */
const stepMilliseconds = 200;

/** Moves the cursor to the start of the line and clears the line. */
const clearLine = "\r\u001B[K";

/** Shows the progress of a long command on one terminal line, which is cleared at the end. */
export class Progress implements Disposable {
  readonly #unit: string;
  readonly #output: ProgressOutput | null;
  readonly #clock: Clock;
  #count = 0;
  #nextAt: number;
  #isShown = false;

  /** @param output null: nothing is shown */
  constructor(unit: string, output: ProgressOutput | null = terminal(), clock: Clock = systemClock) {
    this.#unit = unit;
    this.#output = output;
    this.#clock = clock;
    this.#nextAt = clock.now() + silentMilliseconds;
  }

  /** Records `count` more completed units. */
  readonly add = (count: number): void => {
    this.#count += count;
    const now = this.#clock.now();
    if (this.#output === null || now < this.#nextAt) return;
    this.#nextAt = now + stepMilliseconds;
    this.#isShown = true;
    this.#output.write(`${clearLine}${this.#count.toLocaleString("en")} ${this.#unit}`);
  };

  [Symbol.dispose](): void {
    if (this.#isShown) this.#output?.write(clearLine);
    this.#isShown = false;
  }
}

/** Returns null if there is no terminal, or if the output is piped to a program that may share the terminal. */
function terminal(): ProgressOutput | null {
  if (!process.stderr.isTTY) return null;
  const output = fstatSync(process.stdout.fd);
  return output.isFIFO() || output.isSocket() ? null : process.stderr;
}
