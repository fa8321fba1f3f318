// It has no imports, so that tests can run it without a browser.

/** A plotted value. */
export interface SeriesPoint {
  /** Seconds since the Unix epoch. */
  readonly time: number;
  readonly value: number;
  /** The number of values that the point stands for. */
  readonly count: number;
}

/** The series never holds more points. */
export const pointsMax = 2000;
const intervals = pointsMax / 4;

/** A time series of bounded size. When it is full, it keeps the minimum and maximum of each interval, so peaks stay. */
export class DownsampledSeries {
  #points: SeriesPoint[] = [];

  /** Oldest first. The last point is always the newest value. */
  get points(): readonly SeriesPoint[] {
    return this.#points;
  }

  /** Times must not decrease. */
  add(time: number, value: number): void {
    if (this.#points.length === pointsMax) this.#points = extremesOf(this.#points);
    this.#points.push({ time, value, count: 1 });
  }

  dropBefore(time: number): void {
    this.#points = this.#points.filter((point) => point.time >= time);
  }
}

function extremesOf(points: readonly SeriesPoint[]): SeriesPoint[] {
  const start = points[0]?.time ?? 0;
  const width = ((points.at(-1)?.time ?? 0) - start) / intervals || 1;
  return [...Map.groupBy(points, ({ time }) => Math.floor((time - start) / width)).values()].flatMap((group) => {
    const low = group.reduce((one, other) => (other.value < one.value ? other : one));
    const high = group.reduce((one, other) => (other.value >= one.value ? other : one));
    const count = group.reduce((sum, point) => sum + point.count, 0);
    const kept = group.filter((point) => point === low || point === high);
    return kept.map((point, index) => ({ ...point, count: index === 0 ? count - kept.length + 1 : 1 }));
  });
}
