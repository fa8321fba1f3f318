// Messages are stored with their store time, which ignores steps of the wall clock. The history of those steps gives
// each message of a stream or queue the timestamp that the wall clock showed when it arrived.

/** The relation between store time and the wall clock, until the next step. Times are in milliseconds. */
export interface ClockStep {
  /** The store time from which the step applies. */
  readonly from: number;
  /** Store time minus the wall clock. */
  readonly shift: number;
  /** By stream identifier: the stream's last timestamp, if the clock was set back before it. */
  readonly floors?: Readonly<Record<number, number>>;
}

/** In the order of `from`. The first step also applies to all earlier times. */
export type ClockSteps = readonly ClockStep[];

/** Limits the history of a machine whose clock steps all the time. */
export const clockStepsMax = 1024;

/** A timestamp that is further ahead came from a wrong clock. As a floor, it would repeat in all later messages. */
export const floorMillisecondsMax: number = 24 * 3_600_000;

/** A clock before the year 2020 has never been set. */
export const firstValidTime: number = Date.UTC(2020, 0);

/** Returns the history of a store that has recorded no step, in the whole seconds that formats 1 to 3 used. */
export function initialSteps(ahead: number): ClockSteps {
  return [{ from: 0, shift: Math.round(ahead / 1000) * 1000 }];
}

/**
 * Converts store time to the timestamp of a message.
 * @param stream identifies the message's stream, which may have a floor; 0 for a queue
 */
export function timestampAt(steps: ClockSteps, stored: number, stream = 0): number {
  let index = steps.length - 1;
  while (index > 0 && (steps[index] as ClockStep).from > stored) index--;
  const { shift, floors } = steps[index] as ClockStep;
  return Math.max(stored - shift, floors?.[stream] ?? 0);
}

/** Appends a step. A full history forgets its smallest step, which changes timestamps the least. */
export function withStep(steps: ClockSteps, step: ClockStep): ClockSteps {
  if (steps.length < clockStepsMax) return [...steps, step];
  const sizes = steps.map(({ shift }, index) => Math.abs(shift - (steps[index - 1]?.shift ?? Infinity)));
  return [...steps.toSpliced(sizes.indexOf(Math.min(...sizes)), 1), step];
}
