import "./chart.css";

interface SparklineProps {
  /** Ascending. */
  readonly times: readonly number[];
  /** Null interrupts the line. */
  readonly values: readonly (number | null)[];
  /** The number of the color, from 1 to 6. */
  readonly color?: number;
}

const [width, height] = [100, 30];

/** A small decorative chart without axes, which begins at zero. */
export function Sparkline({ times, values, color = 1 }: SparklineProps) {
  const first = times[values.findIndex((value) => value !== null)] ?? 0;
  const span = (times.at(-1) ?? 0) - first || 1;
  const high = Math.max(...values.map((value) => value ?? 0)) * 1.1 || 1;
  const segments: (readonly [x: string, y: string])[][] = [[]];
  for (const [index, value] of values.entries()) {
    const x = (((times[index] ?? 0) - first) / span) * width;
    if (value === null) segments.push([]);
    else segments.at(-1)?.push([x.toFixed(1), ((height - 1) * (1 - value / high)).toFixed(1)]);
  }
  const drawn = segments.filter(({ length }) => length > 1);
  const lines = drawn.map((points) => `M${points.join(" ")}`);
  const areas = drawn.map((points, index) => `${lines[index]}V${height}H${points[0]?.[0]}Z`);
  return (
    <svg
      class="sparkline"
      viewBox={`0 0 ${width} ${height}`}
      preserveAspectRatio="none"
      style={{ color: `var(--series-${color})` }}
      aria-hidden="true"
    >
      <path d={areas.join("")} fill="currentColor" opacity="0.12" />
      <path
        d={lines.join("")}
        fill="none"
        stroke="currentColor"
        stroke-width="1.5"
        vector-effect="non-scaling-stroke"
      />
    </svg>
  );
}
