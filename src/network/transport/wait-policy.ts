/** A turn with this many inputs is large enough without waiting. */
const inputsEnough = 64;
/** Waiting pays off if at least this many inputs are expected during the wait. */
const inputsWorth = 1;
/** Measurement period, in milliseconds. */
const period = 20;
/** Interval at which the input rate without waiting is measured again. */
const trialEvery = 1000;
/** Fraction of the baseline input rate that must remain while waiting. */
const leastKept = 0.75;
/** Backoff range, in milliseconds, after waiting has reduced the input rate. */
const backoffMin = 100;
const backoffMax = 5000;
/** Target CPU utilization of the thread. The wait grows above this value and shrinks below it. */
const targetLoad = 0.7;

/**
 * Decides whether the loop should wait for more input. Under load, one poll of many sockets is cheaper than many polls
 * of one. Waiting stops if it lowers the input rate, as it does with clients that wait for responses. A thread with
 * idle time does not wait, and responds immediately instead.
 */
export class WaitPolicy {
  readonly #wait: number;
  #waits = false;
  /** Input count and start time of the current period. */
  #inputs = 0;
  #since = 0;
  /** Baseline: inputs per millisecond without waiting. */
  #baselineRate = 0;
  /** The current decision holds until this time, unless the input rate drops. */
  #until = 0;
  #backoff = backoffMin;
  readonly #worked: () => number;
  #workedBefore = 0;
  /** The current wait, as a fraction of the maximum. */
  #share = 0;

  /**
   * @param wait maximum wait in milliseconds
   * @param worked returns the thread's CPU time in milliseconds
   */
  constructor(wait: number, worked: () => number) {
    this.#wait = wait;
    this.#worked = worked;
  }

  /** Returns the milliseconds to wait after a turn with `inputs` inputs that ended at `now`. */
  after(inputs: number, now: number): number {
    this.#inputs += inputs;
    if (now - this.#since >= period) this.#evaluate(now);
    return this.#waits && inputs < inputsEnough ? this.#wait * this.#share : 0;
  }

  #evaluate(now: number): void {
    const rate = this.#inputs / (now - this.#since);
    const worked = this.#worked();
    const load = (worked - this.#workedBefore) / (now - this.#since);
    this.#workedBefore = worked;
    this.#share = Math.min(Math.max(this.#share + load - targetLoad, 0), 1);
    this.#inputs = 0;
    this.#since = now;
    if (!this.#waits) {
      this.#baselineRate = rate;
      this.#waits = now >= this.#until && rate * this.#wait * this.#share >= inputsWorth;
      if (this.#waits) this.#until = now + trialEvery;
    } else if (rate < this.#baselineRate * leastKept) {
      this.#waits = false;
      this.#until = now + this.#backoff;
      this.#backoff = Math.min(this.#backoff * 2, backoffMax);
    } else {
      this.#backoff = backoffMin;
      this.#waits = now < this.#until;
    }
  }
}
