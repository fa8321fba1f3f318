import type { Clock, Timer } from "../../foundation/base/mod.ts";
import type { AuthenticationCounters } from "./authentication-counters.ts";

/** An outage ends this long after its last failure, because a shard without clients sends no further request. */
const quietMilliseconds = 60_000;

/** Tracks whether one key server, database or service is failing, for /health and the metrics. */
export class Outage {
  readonly #gauge: "failingKeyServers" | "failingDatabases" | "failingServices";
  readonly #clock: Clock;
  readonly #counters: AuthenticationCounters;
  #timer: Timer | null = null;

  constructor(
    gauge: "failingKeyServers" | "failingDatabases" | "failingServices",
    { clock, counters }: { readonly clock: Clock; readonly counters: AuthenticationCounters },
  ) {
    this.#gauge = gauge;
    this.#clock = clock;
    this.#counters = counters;
  }

  /** Records a failed request. */
  extend(): void {
    this.end();
    this.#counters[this.#gauge]++;
    this.#timer = this.#clock.after(quietMilliseconds, () => this.end());
  }

  /** Call after a successful request, and when the authenticator is closed. */
  end(): void {
    if (this.#timer === null) return;
    this.#timer.cancel();
    this.#timer = null;
    this.#counters[this.#gauge]--;
  }
}
