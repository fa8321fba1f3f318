import type { Dropped, Message, Refused, RuleOutput } from "../../../mqtt/hooks/mod.ts";
import { causeOf } from "./rule-health.ts";

const shownBytes = 4096;

/** The latest error and output of a rule, for status reports. An output is sampled only on request. */
export class RuleNotes {
  /** The most recent error; empty if the rule has never failed. */
  problem = "";
  /** True while a sample is wanted. */
  isSampling = false;
  #last: RuleOutput | null = null;
  readonly #causes = new Set<string>();

  /** True for the first error of each kind, so that one malformed payload does not hide an exceeded limit. */
  isNewCause(error: unknown): boolean {
    const cause = causeOf(error);
    const isNew = !this.#causes.has(cause);
    this.#causes.add(cause);
    return isNew;
  }

  /** Returns the output sampled since the last call, and requests a new sample. */
  take(): RuleOutput | null {
    const last = this.#last;
    this.#last = null;
    this.isSampling = true;
    return last;
  }

  note({ topic, payload }: Message, verdict: Refused | Dropped | null): void {
    this.isSampling = false;
    const shown = Uint8Array.from(payload.subarray(0, shownBytes));
    this.#last = { result: verdict?.kind ?? "passed", topic, payload: shown };
  }
}
