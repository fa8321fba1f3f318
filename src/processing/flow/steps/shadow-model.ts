import { inspect, isDeepStrictEqual } from "node:util";

import { errorDetail } from "../../../foundation/base/mod.ts";
import { type Score, type Scored, ShadowComparison, type StepScorer } from "../../rules/mod.ts";
import { type ShadowModuleOptions, shownOf } from "./shadow-module.ts";
import type { StepMessage } from "./step-message.ts";

/** Dependencies of a {@link ShadowModel}. */
export interface ShadowModelOptions extends Pick<ShadowModuleOptions, "clock" | "onStats"> {
  /** @throws AkasaError if the model cannot be loaded */
  readonly open: () => Promise<StepScorer>;
}

/** Delay before retrying a model that failed to load. */
const openPauseMilliseconds = 5000;

/** Compares the outputs of a step's shadow model with the active model's. It skips batches while it is busy. */
export class ShadowModel {
  readonly #options: ShadowModelOptions;
  readonly #comparison = new ShadowComparison();
  #scorer: StepScorer | null = null;
  /** Infinity during a comparison. */
  #busyUntil = -Infinity;

  constructor(options: ShadowModelOptions) {
    this.#options = options;
  }

  /** Starts a comparison in the background. */
  offer(live: readonly Scored<StepMessage>[]): void {
    if (this.#options.clock.now() < this.#busyUntil) this.#comparison.count("skipped", live.length);
    else if (live.length > 0) void this.#compare(live);
  }

  reload(): void {
    void this.#scorer?.model.reload();
  }

  close(): void {
    this.#scorer?.model.close();
  }

  async #compare(live: readonly Scored<StepMessage>[]): Promise<void> {
    const { open, clock, onStats } = this.#options;
    this.#busyUntil = Infinity;
    try {
      this.#scorer ??= await open();
      this.#comparison.begin(this.#scorer.model.digest);
      const begin = clock.now();
      const others = await this.#scorer.run(live.map(({ message }) => message));
      this.#comparison.time(live.length, clock.now() - begin);
      for (const [index, { score }] of others.entries()) this.#count(live[index] as Scored<StepMessage>, score);
      this.#busyUntil = -Infinity;
    } catch (error) {
      const failure = new Error(errorDetail(error));
      for (const scored of live) this.#count(scored, failure);
      this.#busyUntil = clock.now() + openPauseMilliseconds;
    }
    onStats(this.#comparison.read());
  }

  #count({ message, score }: Scored<StepMessage>, other: Score): void {
    if (isDeepStrictEqual(score, other)) return this.#comparison.count("equal");
    this.#comparison.count(other instanceof Error ? "failed" : "different");
    this.#comparison.keep({ ...shownOf(message), live: textOf(score), shadow: textOf(other) });
  }
}

function textOf(score: Score): string {
  if (score instanceof Error) return `failed: ${score.message}`;
  return inspect(score["outputs"] ?? score["output"], { maxArrayLength: 8, compact: true, breakLength: Infinity });
}
