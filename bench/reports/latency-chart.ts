import { shortNumber } from "./report.ts";
import type { Result } from "../results.ts";
import { drawText, framed } from "./svg.ts";

const panelWidth = 400;
const panelHeight = 190;
const headHeight = 64;
const margin = { left: 56, right: 20, top: 30, bottom: 30 } as const;

/** The series and their styles, from left to right. */
const points = [
  ["latency_p50_us", "50 %"],
  ["latency_p90_us", "90 %"],
  ["latency_p99_us", "99 %"],
  ["latency_p99_9_us", "99.9 %"],
  ["latency_p99_99_us", "99.99 %"],
  ["latency_max_us", "all"],
] as const;
const colours: ReadonlyMap<string, string> = new Map([
  ["akasa", "#1f6feb"],
  ["mosquitto", "#8c959f"],
]);
const panels = [
  ["tail-start", "right after the start"],
  ["tail-later", "later"],
  ["tail-visits", "while 100 clients per second come and go"],
  ["tail-sessions", "with 100,000 persistent sessions in memory"],
] as const;

/** Microseconds at the lower and upper edge of each panel. */
const [least, most] = [10, 100_000] as const;

function placeOf(index: number, microseconds: number): readonly [number, number] {
  const width = panelWidth - margin.left - margin.right;
  const height = panelHeight - margin.top - margin.bottom;
  const part = Math.log(Math.min(Math.max(microseconds, least), most) / least) / Math.log(most / least);
  return [margin.left + (width * index) / (points.length - 1), margin.top + height * (1 - part)];
}

function drawGrid(): string[] {
  const lines: string[] = [];
  for (let microseconds: number = least; microseconds <= most; microseconds *= 10) {
    const [, y] = placeOf(0, microseconds);
    const label = microseconds < 1000 ? `${microseconds} us` : `${microseconds / 1000} ms`;
    lines.push(`<path d="M${margin.left} ${y.toFixed(1)}H${panelWidth - margin.right}" stroke="#d0d7de"/>`);
    lines.push(drawText(margin.left - 6, y + 4, label, ' text-anchor="end" fill-opacity="0.7"'));
  }
  for (const [index, [, label]] of points.entries()) {
    const [x] = placeOf(index, least);
    lines.push(drawText(x, panelHeight - 12, label, ' text-anchor="middle" fill-opacity="0.7"'));
  }
  return lines;
}

function drawLine({ peer, median }: Result): string[] {
  const colour = colours.get(peer) ?? "#000000";
  const places = points.map(([name], index) => placeOf(index, median[name] ?? least));
  const path = places.map(([x, y]) => `${x.toFixed(1)} ${y.toFixed(1)}`).join("L");
  const dots = places.map(([x, y]) => `<circle cx="${x.toFixed(1)}" cy="${y.toFixed(1)}" r="2.5" fill="${colour}"/>`);
  return [`<path d="M${path}" fill="none" stroke="${colour}" stroke-width="2"/>`, ...dots];
}

function drawPanel(title: string, results: readonly Result[], index: number): string[] {
  const [x, y] = [(index % 2) * panelWidth, headHeight + Math.floor(index / 2) * panelHeight];
  return [
    `<g transform="translate(${x} ${y})">`,
    drawText(margin.left, 16, title, ' style="font-weight: 600"'),
    ...drawGrid(),
    ...results.flatMap(drawLine),
    "</g>",
  ];
}

/** Draws the latency percentiles from `node bench/publishing/tail.ts`. Returns null if there are no results. */
export function drawLatencies(results: readonly Result[]): string | null {
  const shown = results.filter(({ workload, peer }) => workload.startsWith("tail-") && colours.has(peer));
  const [first] = shown;
  if (first === undefined) return null;
  const legend = [...colours].flatMap(([peer, colour], index) => [
    `<rect x="${margin.left + index * 110}" y="38" width="12" height="12" fill="${colour}"/>`,
    drawText(margin.left + index * 110 + 18, 48, peer),
  ]);
  const rate = shortNumber((first.median["delivered"] ?? 0) / (first.median["seconds"] ?? 1));
  return framed({
    width: panelWidth * 2,
    height: headHeight + Math.ceil(panels.length / 2) * panelHeight,
    title: `Latency of ${rate} messages per second: what part of them takes no longer`,
    body: [
      ...legend,
      drawText(panelWidth + margin.left, 48, first.cpu, ' fill-opacity="0.7"'),
      ...panels.flatMap(([name, title], index) =>
        drawPanel(
          title,
          shown.filter(({ workload }) => workload === name),
          index,
        ),
      ),
    ],
  });
}
