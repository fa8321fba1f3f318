import { shortNumber } from "./report.ts";
import { type Language, summaryPeers, type SummaryRow } from "./summary.ts";

const [begin, end] = ["<!-- written by bench/plot.ts -->\n", "<!-- end -->"];

const texts = {
  en: {
    workload: "Workload",
    ratio: "Akasa ÷ fastest peer",
    latency: "Median latency, µs: Akasa / fastest peer",
    tail: "p99 latency, µs",
    version: "Measured version of Akasa: ",
    guarantee: "Acknowledged messages of persistent sessions survive a crash",
    yes: "yes",
    no: "no",
  },
  zh: {
    workload: "负载",
    ratio: "Akasa ÷ 最快的对手",
    latency: "延迟中位数（微秒）：Akasa / 最快的对手",
    tail: "p99 延迟（微秒）",
    version: "测量的 Akasa 版本：",
    guarantee: "持久会话中已确认的消息在崩溃后不丢失",
    yes: "是",
    no: "否",
  },
} as const;

/** Returns a table whose columns are right-aligned, except for the first. */
export function markdownTable(titles: readonly string[], rows: readonly (readonly string[])[]): string {
  const alignment = titles.map((_, index) => (index === 0 ? "---" : "---:"));
  return [titles, alignment, ...rows].map((cells) => `| ${cells.join(" | ")} |\n`).join("");
}

function costCells({ cells }: SummaryRow): string[] {
  const costs = cells.map((cell) => cell?.cost ?? Infinity);
  const [own = Infinity, ...others] = costs;
  const [best, bestPeer] = [Math.min(...costs), Math.min(...others)];
  const shown = costs.map((cost) =>
    cost === best && cost < Infinity ? `**${shortNumber(cost)}**` : shortNumber(cost),
  );
  const ratio = shortNumber(bestPeer < Infinity ? own / bestPeer : undefined);
  return [...shown, ratio, latencyCell(cells, "latency_p50_us"), latencyCell(cells, "latency_p99_us")];
}

/** Only a fixed message rate has a meaningful latency. At saturation, latency is the time in queues. */
function latencyCell(cells: SummaryRow["cells"], field: string): string {
  if (cells[0]?.result.median["offered"] === undefined) return "-";
  const [own, ...others] = cells.map((cell) => cell?.result.median[field] ?? Infinity);
  return `${shortNumber(own)} / ${shortNumber(Math.min(...others))}`;
}

/** The version that most rows have measured, followed by any other versions with their workloads. */
function versionsOf(rows: readonly SummaryRow[]): string {
  const results = rows.flatMap(({ cells }) => cells[0]?.result ?? []);
  return [...Map.groupBy(results, ({ version }) => version)]
    .toSorted(([, a], [, b]) => b.length - a.length)
    .map(([version, group], index) =>
      index === 0 ? version : `${version} (${group.map(({ workload }) => `\`${workload}\``).join(", ")})`,
    )
    .join("; ");
}

/** The table of CPU times: each broker's cost with the lowest in bold, and what each broker guarantees. */
export function writeCosts(rows: readonly SummaryRow[], language: Language): string {
  const { workload, ratio, latency, tail, version, guarantee, yes, no } = texts[language];
  const guarantees = summaryPeers.map(({ name }) => (name === "akasa" ? yes : no));
  const table = markdownTable(
    [workload, ...summaryPeers.map(({ title }) => title), ratio, latency, tail],
    [...rows.map((row) => [row.workload[language], ...costCells(row)]), [guarantee, ...guarantees, "", "", ""]],
  );
  return `${table}\n${version}${versionsOf(rows)}\n`;
}

/** Returns the page with the table inserted between the markers. */
export function replaceTable(page: string, table: string): string {
  const [before, after] = [page.indexOf(begin) + begin.length, page.indexOf(end)];
  if (before < begin.length || after < before) throw new Error(`no place for the table: ${begin.trim()} ... ${end}`);
  return page.slice(0, before) + table + page.slice(after);
}
