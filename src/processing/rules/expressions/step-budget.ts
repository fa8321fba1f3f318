// Bounds the work of one evaluation. Steps are counted instead of time, so the result does not depend on the load.
import { Optional } from "@marcbachmann/cel-js";

import { ExactNumber, withSummary } from "../../../foundation/base/mod.ts";
import { MessageNames, textBytesMax } from "./message-names.ts";
import { isMap } from "./value-kinds.ts";

/** Steps per byte of the largest payload that expressions may read. A step is the comparison of two numbers. */
const stepsPerByte = 20;

/** Flows read payloads of any size, and do not run on the clients' thread. */
const flowStepsMax = 100_000_000;

/** Listing the keys of a large map is much slower than visiting the elements of a list. */
export const stepsPerKey = 16;

/** An evaluation has exceeded its budget. No other operand overrides this error. */
export class TooManySteps extends RangeError {}

/** The steps that remain for the current evaluation. Evaluation is synchronous, so one budget serves all messages. */
export class StepBudget {
  #limit = 0;
  #spent = 0;

  reset(names: MessageNames): void {
    const bytesMax = Math.max(textBytesMax, MessageNames.bytesMaxOf(names));
    this.#limit = bytesMax === Infinity ? flowStepsMax : stepsPerByte * bytesMax;
    this.#spent = 0;
  }

  /** @throws TooManySteps */
  spend(steps: number): void {
    this.#spent += steps;
    if (this.#spent <= this.#limit) return;
    const remedy = "simplify it or, in a rule, raise max_text_bytes";
    throw withSummary(new TooManySteps(`the expression needs more than ${this.#limit} steps; ${remedy}`));
  }

  /** Pays for a value and all its contents. A list can reference one large value many times. @throws TooManySteps */
  spendDeep(value: unknown): void {
    this.spend(1 + stepsToScan(value));
    if (Array.isArray(value)) for (const element of value) this.spendDeep(element);
    else if (value instanceof Optional) this.spendDeep(value.orValue(null));
    else if (isMap(value)) {
      for (const key of Object.keys(value)) {
        this.spend(stepsToScan(key));
        this.spendDeep(value[key]);
      }
    }
  }
}

/** The steps for one pass over a value, without the contents of its elements. */
export function stepsToScan(value: unknown): number {
  if (typeof value === "string") return value.length >> 2;
  if (typeof value !== "object") return 0;
  if (Array.isArray(value)) return value.length;
  if (value instanceof Uint8Array) return value.length >> 2;
  if (value instanceof ExactNumber) return value.text.length;
  return isMap(value) ? Object.keys(value).length * stepsPerKey : 0;
}
