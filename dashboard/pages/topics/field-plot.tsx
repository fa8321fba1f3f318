import { X } from "lucide-preact";
import { useEffect, useRef } from "preact/hooks";
import Plot from "uplot";
import "uplot/dist/uPlot.min.css";
import { Button } from "../../ui/button.tsx";
import { clock, exact } from "../../ui/format.ts";
import { language } from "../../ui/i18n.ts";
import { type Message, numberAt } from "./message-content.ts";
import { fieldName, wholePayload } from "./payload.ts";
import { texts } from "./texts.ts";

const height = 190;

interface FieldPlotProps {
  readonly path: string;
  readonly messages: readonly Message[];
  readonly onClose: () => void;
}

/** Plots a numeric field over the messages that the pane has received. */
export function FieldPlot({ path, messages, onClose }: FieldPlotProps) {
  const labels = texts();
  const container = useRef<HTMLDivElement>(null);
  const plot = useRef<Plot | null>(null);
  const name = path === wholePayload ? labels.wholeValue : fieldName(path);
  const points = messages
    .map((message) => ({ time: Date.parse(message.time) / 1000, value: numberAt(message, path) }))
    .filter((point): point is { time: number; value: number } => point.value !== null)
    .toSorted((a, b) => a.time - b.time);
  const values = points.map(({ value }) => value);
  useEffect(() => {
    const target = container.current;
    if (target === null) return undefined;
    const drawn = new Plot(optionsOf(target, name), [[], []], target);
    plot.current = drawn;
    const resized = new ResizeObserver(() => drawn.setSize({ width: target.clientWidth, height }));
    resized.observe(target);
    target.scrollIntoView({ block: "nearest" });
    return () => {
      resized.disconnect();
      drawn.destroy();
    };
  }, [path, language.value]);
  useEffect(() => plot.current?.setData([points.map(({ time }) => time), values]), [messages, path, language.value]);
  const [last, low, high] = [values.at(-1) ?? 0, Math.min(...values), Math.max(...values)];
  const summary =
    values.length === 0 ? labels.noValues : labels.plotSummary(exact(last), exact(low), exact(high), values.length);
  return (
    <figure class="topics-plot">
      <figcaption class="toolbar">
        <code class="truncate">{name}</code>
        <span class="spacer">{summary}</span>
        <Button variant="ghost" size="small" icon={X} label={labels.closePlot} onClick={onClose} />
      </figcaption>
      <div ref={container} role="img" aria-label={`${labels.plotField(name)}. ${summary}`} />
    </figure>
  );
}

function optionsOf(target: HTMLElement, label: string): Plot.Options {
  // These two colors are legible in both themes.
  const color = (name: string): string => getComputedStyle(target).getPropertyValue(name).trim();
  const [line, gray] = [color("--series-1"), color("--series-6")];
  const axis = { stroke: gray, grid: { stroke: `${gray}33`, width: 1 }, ticks: { show: false } };
  return {
    width: target.clientWidth,
    height,
    padding: [8, 28, 0, 0],
    cursor: { drag: { x: false, y: false }, y: false },
    scales: { x: { range: (_plot, first, last) => [Math.min(first, last - 10), last] } },
    axes: [
      { ...axis, size: 28, space: 90, values: (_plot, marks) => marks.map((mark) => clock(mark * 1000)) },
      { ...axis, size: 60 },
    ],
    series: [
      { label: texts().time, value: (_plot, time: number | null) => (time === null ? "–" : clock(time * 1000)) },
      { label, width: 2, stroke: line, value: (_plot, value: number | null) => (value === null ? "–" : String(value)) },
    ],
  };
}
