import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { drawBars } from "./reports/bar-chart.ts";
import { drawLatencies } from "./reports/latency-chart.ts";
import { replaceTable, writeCosts } from "./reports/readme-table.ts";
import { latestResults, ofNewestProcessor } from "./results.ts";
import { writeTable } from "./reports/result-table.ts";
import { headlineWorkloads, summarize, summaryWorkloads } from "./reports/summary.ts";

// Renders the latest results: the charts, bench/results.md, and the tables in the READMEs and the performance page.
const results = latestResults();
const summarized = results.filter(({ workload }) => summaryWorkloads.some(({ name }) => name === workload));
const summary = summarize(ofNewestProcessor(summarized));
const images = new URL("../docs/images/", import.meta.url);
mkdirSync(images, { recursive: true });
writeFileSync(new URL("benchmark.svg", images), drawBars(summary));
const latencies = drawLatencies(ofNewestProcessor(results.filter(({ workload }) => workload.startsWith("tail-"))));
if (latencies !== null) writeFileSync(new URL("latency.svg", images), latencies);
writeFileSync(new URL("results.md", import.meta.url), writeTable(results));
const headlines = summary.filter(({ workload }) => headlineWorkloads.has(workload.name));
const others = summary.filter((row) => !headlines.includes(row));
for (const [name, table] of [
  ["../README.md", writeCosts(headlines, "en")],
  ["../README-CN.md", writeCosts(headlines, "zh")],
  ["../docs/reference/topics/performance.md", writeCosts(others, "en")],
] as const) {
  const page = new URL(name, import.meta.url);
  writeFileSync(page, replaceTable(readFileSync(page, "utf8"), table));
}
