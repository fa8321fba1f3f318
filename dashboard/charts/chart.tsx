import { useEffect, useRef, useState } from "preact/hooks";
import { clock, dateTime, short } from "../ui/format.ts";
import { defineTexts } from "../ui/i18n.ts";
import { isDark } from "../ui/theme.ts";
import type { TimePlot } from "./plot.ts";
import "./chart.css";

/** One line of a {@link Chart}. Null interrupts the line. */
export interface Line {
  readonly label: string;
  readonly values: readonly (number | null)[];
}

interface ChartProps {
  readonly title: string;
  /** Seconds since the Unix epoch, ascending. */
  readonly times: readonly number[];
  readonly lines: readonly Line[];
  /** The length of the time axis, which ends at the last time. Default: five minutes. */
  readonly seconds?: number;
  readonly format?: (value: number) => string;
  /** False fits the value axis to the values, which suits a temperature. */
  readonly isZeroBased?: boolean;
  /** True holds each value until the next, which suits a boolean. */
  readonly isStepped?: boolean;
  /** The number of the first line's color, from 1 to 6. */
  readonly color?: number;
}

const texts = defineTexts({
  en: { notLoaded: "The chart could not be loaded. Reload the page." },
  zh: { notLoaded: "无法加载图表，请刷新页面。" },
});

/** A time series chart. Its legend shows the latest values, or the values under the pointer. */
export function Chart({
  title,
  times,
  lines,
  seconds = 300,
  format = short,
  isZeroBased = true,
  isStepped = false,
  color = 1,
}: ChartProps) {
  const container = useRef<HTMLDivElement>(null);
  const [plot, setPlot] = useState<TimePlot | "failed" | null>(null);
  const [hovered, setHovered] = useState<number | null>(null);
  const latest = useRef({ seconds, format });
  latest.current = { seconds, format };
  const colors = lines.map((_, index) => `--series-${((color + index - 1) % 6) + 1}`);
  useEffect(() => {
    let created: TimePlot | null = null;
    let target = container.current;
    import("./plot.ts").then(
      ({ createPlot }) => {
        if (target === null) return;
        created = createPlot(target, {
          colors,
          isZeroBased,
          isStepped,
          seconds: () => latest.current.seconds,
          format: (value) => latest.current.format(value),
          onHover: setHovered,
        });
        setPlot(created);
      },
      () => setPlot("failed"),
    );
    return () => {
      target = null;
      created?.destroy();
      setPlot(null);
    };
  }, [colors.join(), isZeroBased, isStepped]);
  useEffect(() => {
    const values = lines.map((line) => line.values);
    if (plot !== "failed") plot?.draw(times, values);
  }, [plot, times, lines, seconds, isDark.value]);
  const hoveredTime = times[hovered ?? -1];
  const valueText = ({ values }: Line): string => {
    const value = values.at(hovered ?? -1) ?? null;
    return value === null ? "–" : format(value);
  };
  return (
    <figure class="card chart">
      <figcaption>
        <span class="chart-title">{title}</span>
        <span class="chart-legend">
          {hoveredTime !== undefined && <span>{(seconds > 21_600 ? dateTime : clock)(hoveredTime * 1000)}</span>}
          {lines.map((line, index) => (
            <span key={index}>
              <i style={{ background: `var(${colors[index]})` }} />
              {line.label !== title && line.label} <b>{valueText(line)}</b>
            </span>
          ))}
        </span>
      </figcaption>
      {plot === "failed" && <p class="quiet">{texts().notLoaded}</p>}
      <div
        ref={container}
        class="chart-plot"
        role="img"
        aria-label={`${title}. ${lines.map((line) => `${line.label}: ${valueText(line)}`).join(", ")}`}
      />
    </figure>
  );
}
