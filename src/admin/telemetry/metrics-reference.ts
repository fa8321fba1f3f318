import type { Metric } from "./metrics/metric.ts";
import { metricChapters } from "./metrics.ts";

/** Generates the metrics reference in Markdown. */
export function metricsReference(): string {
  const lines = [
    "# Metrics",
    "",
    "Generated from the table that registers the metrics by `npm run docs`; do not edit.",
    "",
    "`GET /metrics` on the `http` listener returns these metrics in Prometheus' text format, unless",
    "`listeners.http.prometheus` is false. Counters start at 0 when the broker starts.",
    "[Monitoring](../guide/monitoring.md) explains what to watch and has example alerts.",
  ];
  for (const { title, metrics } of metricChapters) {
    lines.push("", `## ${title}`, "", "| Metric | Type | Unit | Labels | Meaning |", "|---|---|---|---|---|");
    lines.push(...metrics.map(row));
  }
  return `${lines.join("\n")}\n`;
}

function row({ name, type, unit, labels, help }: Metric): string {
  const described = Object.entries(labels).map(([label, values]) => {
    return values.length === 0 ? `\`${label}\`` : `\`${label}\`: ${values.join(", ")}`;
  });
  return `| \`${name}\` | ${type} | ${unit} | ${described.join("; ")} | ${help} |`;
}
