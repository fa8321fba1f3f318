// When a flow or connection file changes, the new flow receives the unacknowledged messages again. The state that a
// module hands over already includes those messages, so their results are handed over too, and reused.
import type { ModuleOutput } from "./module-results.ts";
import type { ModuleResult } from "./step-module.ts";
import { type PlainMessage, plainMessageOf } from "../retry-envelope.ts";
import type { StepMessage } from "./step-message.ts";

/** The progress of a module through one batch. */
export interface ModuleRun {
  readonly inputs: readonly StepMessage[];
  readonly output: ModuleOutput;
  /** How many inputs the module has received, and how many of them it has completed. */
  started: number;
  completed: number;
}

/** A module's result for one message. Plain data, which passes through another thread. */
export interface PastResult {
  readonly input: PlainMessage;
  /** Arrival time of the input, in milliseconds since 1970. */
  readonly at: number;
  readonly outcome:
    | { readonly kind: "results"; readonly results: readonly ModuleResult[] }
    | { readonly kind: "failure"; readonly reason: string }
    | { readonly kind: "unknown" };
}

/** A flow has at most two unacknowledged batches in the flow thread. */
const batchesMax = 2;

/** After `for_each`, a large batch takes several runs. This limit bounds the memory for their results. */
const runsMax = 40;

/** Without a store, a flow numbers its messages again, so the arrival time must match as well, apart from rounding. */
const arrivalToleranceMilliseconds = 10;

/** The results of a module for messages that may not be acknowledged yet. */
export class ModuleHistory {
  readonly #inherited: Map<string, PastResult>;
  #runs: readonly ModuleRun[] = [];

  constructor(inherited: ReadonlyMap<string, PastResult> = new Map()) {
    this.#inherited = new Map(inherited);
  }

  begin(run: ModuleRun): void {
    const runs = [...this.#runs, run].slice(-runsMax);
    // The runs of one batch share `made`.
    const batches = new Set([...new Set(runs.map(({ output }) => output.made))].slice(-batchesMax));
    this.#runs = runs.filter(({ output }) => batches.has(output.made));
    // Redelivered messages come first. After a batch without any, the remaining entries were acknowledged.
    if (this.#inherited.size > 0 && !run.inputs.some((input) => this.#inherited.has(keyOf(input)))) {
      this.#inherited.clear();
    }
  }

  /** Returns the previous flow's result for the message, or null if it never received the message. */
  take(message: StepMessage): PastResult["outcome"] | null {
    if (this.#inherited.size === 0) return null;
    const past = this.#inherited.get(keyOf(message));
    this.#inherited.delete(keyOf(message));
    const { topic, payload, receivedAt } = message.publication;
    if (past === undefined || Math.abs(past.at - receivedAt) > arrivalToleranceMilliseconds) return null;
    // An earlier step may have changed.
    return past.input.topic === topic.name && payload.equals(past.input.payload) ? past.outcome : { kind: "unknown" };
  }

  /** True while some inherited results have not been taken. */
  get hasInherited(): boolean {
    return this.#inherited.size > 0;
  }

  handOver(): ReadonlyMap<string, PastResult> {
    const all = new Map(this.#inherited);
    for (const { inputs, output, started, completed } of this.#runs) {
      const results = Map.groupBy(output.results, ({ source }) => source.checkpoint?.inputId);
      const reasons = new Map(output.failures.map(({ message, reason }) => [message, reason]));
      const outcomeOf = (input: StepMessage): PastResult["outcome"] => {
        const reason = reasons.get(input);
        if (reason !== undefined) return { kind: "failure", reason };
        return { kind: "results", results: (results.get(input.id) ?? []).map((result) => resultOf(result, input)) };
      };
      for (const [index, input] of inputs.slice(0, started).entries()) {
        const outcome = index < completed ? outcomeOf(input) : ({ kind: "unknown" } as const);
        all.set(keyOf(input), { input: plainMessageOf(input.publication), at: input.publication.receivedAt, outcome });
      }
    }
    return all;
  }
}

function keyOf({ source, id }: StepMessage): string {
  return `${source.number}/${id}`;
}

function resultOf({ id, publication }: StepMessage, input: StepMessage): ModuleResult {
  return { ...plainMessageOf(publication), source: id === input.id ? 0 : -1, kind: "changed", reasonCode: 0 };
}
