import { shortNumber } from "./report.ts";
import type { Result } from "../results.ts";

function cells(result: Result): string[] {
  const { median } = result;
  const memory = median["bytes_per_connection"] ?? median["bytes_per_subscription"];
  return [
    result.workload,
    `${result.peer} ${result.version}`,
    shortNumber(median["cpu_us"]),
    result.ratio === null ? "-" : result.ratio.toFixed(2),
    shortNumber(median["rate"]),
    shortNumber(median["latency_p50_us"]),
    shortNumber(median["latency_p99_us"]),
    shortNumber(median["latency_p99_9_us"]),
    shortNumber(median["latency_max_us"]),
    shortNumber(median["puback_p50_us"]),
    shortNumber(median["puback_p99_us"]),
    shortNumber((median["rss_bytes"] ?? Number.NaN) / 2 ** 20),
    shortNumber(memory),
    shortNumber(median["generator_us"]),
    `${result.repeat}×${result.seconds}s`,
  ];
}

const titles = [
  "workload",
  "broker",
  "CPU us",
  "ratio",
  "per s",
  "p50 us",
  "p99 us",
  "p99.9 us",
  "max us",
  "PUBACK p50 us",
  "PUBACK p99 us",
  "RSS MB",
  "B each",
  "generator us",
  "runs",
];

function row(words: readonly string[]): string {
  return `| ${words.join(" | ")} |`;
}

function tableOf(results: readonly Result[]): string[] {
  const newest = results.toSorted((a, b) => a.date.localeCompare(b.date)).at(-1);
  if (newest === undefined) return [];
  return [
    "",
    `## ${newest.cpu}`,
    "",
    `Linux ${newest.kernel}, Node ${newest.node}.`,
    "",
    row(titles),
    row(titles.map((_, index) => (index < 2 ? "---" : "---:"))),
    ...results.map((result) => row(cells(result))),
  ];
}

/** The newest results as Markdown, in a table for each processor. */
export function writeTable(results: readonly Result[]): string {
  const lines = [
    "Written by `node bench/plot.ts` from results.ndjson: the newest result of each workload and broker. Compare only",
    "by the ratio, because the speed of a virtual machine changes between runs. README.md explains the method.",
    "CPU and generator time per message, connection or subscription; ratio of CPU to mosquitto's in the same run.",
    ...[...Map.groupBy(results, ({ cpu }) => cpu).values()].flatMap(tableOf),
  ];
  return `${lines.join("\n")}\n`;
}
