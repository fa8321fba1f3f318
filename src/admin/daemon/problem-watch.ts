import type { Clock, Timer } from "../../foundation/base/mod.ts";
import type { Broker } from "../../server/broker/mod.ts";

type Sample = (source?: Broker["read"]) => Promise<unknown>;

/** Longer than the default `sys_interval_seconds`, so that the timer normally never fires. */
const fallbackMilliseconds = 12_000;

/**
 * Takes the snapshots in which problems are found, for a broker that has no metric history to do so. It uses the
 * statistics of the `$SYS` topics, so an idle broker does not wake up more often, and sessions are not counted twice.
 */
export class ProblemWatch {
  readonly #clock: Clock;
  #sample: Sample | null = null;
  #fallback: Timer | null = null;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  start(sample: Sample): void {
    this.#sample = sample;
    this.#scheduleFallback();
  }

  stop(): void {
    this.#sample = null;
    this.#fallback?.cancel();
  }

  /** See `BrokerServices.onStatistics`. */
  readonly onStatistics = (source?: Broker["read"]): void => {
    if (this.#sample === null) return;
    this.#scheduleFallback();
    this.#sample(source).catch(() => {
      // A shard has crashed or is stopping, and has logged that. The next snapshot covers the gap.
    });
  };

  #scheduleFallback(): void {
    this.#fallback?.cancel();
    this.#fallback = this.#clock.after(fallbackMilliseconds, () => this.onStatistics());
  }
}
