import { useEffect, useRef } from "preact/hooks";
import Plot from "uplot";
import "uplot/dist/uPlot.min.css";
import { clock } from "../ui/format.ts";
import { language } from "../ui/i18n.ts";

/** One line of a {@link Chart}. */
export interface Line {
  readonly label: string;
  readonly values: readonly number[];
}

const height = 180;
const secondsShown = 300;

/** A time series chart. Screen readers get the latest values. */
export function Chart({ title, times, lines }: { title: string; times: readonly number[]; lines: readonly Line[] }) {
  const container = useRef<HTMLDivElement>(null);
  const plot = useRef<Plot | null>(null);
  const names = lines.map(({ label }) => label).join();
  useEffect(() => {
    const target = container.current;
    if (target === null) return;
    const color = (name: string): string => getComputedStyle(target).getPropertyValue(name).trim();
    const axis = { stroke: color("--quiet"), grid: { stroke: color("--line"), width: 1 } };
    const drawn = new Plot(
      {
        width: target.clientWidth,
        height,
        cursor: { drag: { x: false, y: false }, points: { show: false } },
        legend: { live: false },
        tzDate: (seconds) => new Date(seconds * 1000),
        scales: {
          x: { range: (_plot, _first, last) => [last - secondsShown, last] },
          y: { range: (_plot, _low, high) => [0, Math.max(1, high * 1.1)] },
        },
        axes: [
          { ...axis, values: (_plot, marks) => marks.map((mark) => clock(mark * 1000)), space: 90 },
          { ...axis, size: 56 },
        ],
        series: [
          {},
          ...lines.map(({ label }, index) => ({
            label,
            width: 2,
            points: { show: false },
            stroke: color(`--series-${index + 1}`),
          })),
        ],
      },
      [[], ...lines.map(() => [])],
      target,
    );
    plot.current = drawn;
    const resized = new ResizeObserver(() => drawn.setSize({ width: target.clientWidth, height }));
    resized.observe(target);
    return () => {
      resized.disconnect();
      drawn.destroy();
      plot.current = null;
    };
  }, [names, language.value]);
  useEffect(() => plot.current?.setData([[...times], ...lines.map(({ values }) => [...values])]));
  const spoken = lines.map(({ label, values }) => `${label}: ${Math.round(values.at(-1) ?? 0)}`).join(", ");
  return (
    <figure class="card">
      <figcaption>{title}</figcaption>
      <div ref={container} role="img" aria-label={`${title}. ${spoken}`} />
    </figure>
  );
}
