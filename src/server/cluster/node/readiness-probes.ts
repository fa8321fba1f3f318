import type { Clock } from "../../../foundation/base/mod.ts";

/** keepalived checks every second. */
const silenceMilliseconds = 15_000;

/** Infers from the requests for /health/ready whether keepalived, or a similar program, watches this node. */
export class ReadinessProbes {
  readonly #clock: Clock;
  readonly #startedAt: number;
  #lastAt = -Infinity;
  #previousAt = -Infinity;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#startedAt = clock.now();
  }

  /** Call for each request from this machine. */
  note(): void {
    [this.#previousAt, this.#lastAt] = [this.#lastAt, this.#clock.now()];
  }

  /** A single request does not count. Returns undefined while the node is too new to know. */
  readonly isProbed = (): boolean | undefined => {
    const since = this.#clock.now() - silenceMilliseconds;
    if (this.#previousAt > since) return true;
    return this.#startedAt > since ? undefined : false;
  };
}
