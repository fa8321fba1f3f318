import { TimeZone } from "../../rules/mod.ts";

const hourMilliseconds = 3_600_000;

/** Divides time into the periods of a window. Times are in milliseconds since 1970. */
export class PeriodBounds {
  readonly milliseconds: number;
  readonly zone: string;
  readonly #zone: TimeZone;
  /** The last result. Looking up an offset is slow. */
  #last: readonly [start: number, end: number] = [0, 0];
  #lastOffset = { time: NaN, offset: 0 };

  /** @throws TypeError if the zone is unknown */
  constructor(milliseconds: number, zone = "+00:00") {
    this.milliseconds = milliseconds;
    this.zone = zone;
    try {
      this.#zone = new TimeZone(zone);
    } catch (error) {
      const expected = 'a time zone such as Europe/Berlin or UTC, or an offset such as "+01:00"';
      throw new TypeError(`zone: expected ${expected}`, { cause: error });
    }
  }

  /** Milliseconds east of UTC. */
  offsetAt(time: number): number {
    if (time !== this.#lastOffset.time) this.#lastOffset = { time, offset: this.#zone.offsetAt(time) };
    return this.#lastOffset.offset;
  }

  /** The period that contains a time. */
  around(time: number): readonly [start: number, end: number] {
    if (time < this.#last[0] || time >= this.#last[1]) this.#last = this.#compute(time);
    return this.#last;
  }

  #compute(time: number): readonly [start: number, end: number] {
    const { milliseconds } = this;
    const offset = this.#zone.offsetAt(time);
    let local = Math.floor((time + offset) / milliseconds) * milliseconds;
    // The hour that a zone repeats has periods of its own.
    if (milliseconds <= hourMilliseconds) return [local - offset, local - offset + milliseconds];
    // A longer period begins when the local clock first shows its start, so it absorbs a change of the offset.
    const timeOf = (bound: number): number => bound - this.#zone.offsetsOfLocal(bound)[0];
    while (time < timeOf(local)) local -= milliseconds;
    while (time >= timeOf(local + milliseconds)) local += milliseconds;
    return [timeOf(local), timeOf(local + milliseconds)];
  }
}
