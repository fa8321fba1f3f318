// Turns metric samples into chart lines. It has no imports, so that tests can run it without a browser.

/** Metric values at one time. */
export interface TimedValues {
  /** Seconds since the Unix epoch. */
  readonly time: number;
  readonly values: Readonly<Record<string, number>>;
}

/** A response of `GET /metrics`. */
export interface MetricHistory {
  readonly stepSeconds: number;
  readonly times: readonly (number | null)[];
  readonly values: Readonly<Record<string, readonly (number | null)[]>>;
}

/** A position on the time axis. A point without a sample interrupts the lines. */
export interface Point {
  readonly time: number;
  readonly sample: TimedValues | null;
}

/** Options of {@link timeline}. */
export interface TimelineOptions {
  /** The length of the timeline, which ends with the newest sample. */
  readonly seconds: number;
  /** At most one sample in this many seconds is kept. */
  readonly resolution: number;
}

/** Rates are averaged over at least this time, because devices that publish periodically make short rates jump. */
const rateSeconds = 5;

/**
 * Merges the broker's history with the live samples. A history value is placed at the time when it was sampled, which
 * can be almost a whole step after the start of its step. Otherwise the rate between the history and the live samples
 * would be too low.
 */
export function timeline(
  history: MetricHistory | null,
  live: readonly TimedValues[],
  { seconds, resolution }: TimelineOptions,
): Point[] {
  const all = [...samplesOf(history), ...live].toSorted((one, other) => one.time - other.time);
  const newest = all.at(-1);
  const gapSeconds = 2.5 * (history?.stepSeconds ?? 10);
  const points: Point[] = [];
  let previous: TimedValues | undefined;
  let started: number | undefined;
  for (const sample of all) {
    if (sample.time < (newest?.time ?? 0) - seconds - gapSeconds) continue;
    const start = sample.values["process_start_time_seconds"] ?? started;
    const hasRestarted = started !== undefined && start !== started;
    started = start;
    if (previous !== undefined) {
      if (sample.time === previous.time) continue;
      const isSameStep = Math.floor(sample.time / resolution) === Math.floor(previous.time / resolution);
      if (hasRestarted || sample.time - previous.time > gapSeconds) {
        points.push({ time: (previous.time + sample.time) / 2, sample: null });
      } else if (isSameStep && sample !== newest) continue;
    }
    points.push({ time: sample.time, sample });
    previous = sample;
  }
  return points;
}

function samplesOf(history: MetricHistory | null): TimedValues[] {
  const series = Object.entries(history?.values ?? {});
  return (history?.times ?? []).flatMap((time, index) => {
    if (time === null) return [];
    return [{ time: time / 1000, values: Object.fromEntries(series.map(([name, list]) => [name, list[index] ?? 0])) }];
  });
}

/** Returns a gauge's value at each point. */
export function gaugeLine(points: readonly Point[], read: (sample: TimedValues) => number): (number | null)[] {
  return points.map(({ sample }) => (sample === null ? null : read(sample)));
}

/**
 * Returns a counter's growth per second at each point. The rate is unknown, and so null, at the first point and after a
 * gap or a reset of the counter.
 */
export function rateLine(
  points: readonly Point[],
  read: (sample: TimedValues) => number,
  resolution: number,
): (number | null)[] {
  const window = Math.max(rateSeconds, resolution / 2);
  /** The samples of the current window. The first sample is the base of the rate. */
  let recent: { readonly time: number; readonly count: number }[] = [];
  return gaugeLine(points, read).map((count, index) => {
    const time = points[index]?.time ?? 0;
    if (count === null || count < (recent.at(-1)?.count ?? 0)) recent = [];
    if (count === null) return null;
    while (time - (recent[1]?.time ?? time) >= window) recent.shift();
    const [base] = recent;
    recent.push({ time, count });
    return base === undefined || time - base.time < 0.5 ? null : (count - base.count) / (time - base.time);
  });
}
