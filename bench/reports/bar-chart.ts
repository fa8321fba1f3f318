import { shortNumber } from "./report.ts";
import { summaryPeers, type SummaryRow } from "./summary.ts";
import { drawText, framed } from "./svg.ts";

const width = 860;
const labelWidth = 270;
const valueWidth = 170;
const barHeight = 15;
const groupGap = 12;
const headHeight = 82;
const faint = ' fill-opacity="0.7"';

const guarantees =
  "Akasa's acknowledged messages for persistent sessions survive a crash. mosquitto and FlashMQ keep them in memory.";

function drawRow({ workload, cells }: SummaryRow, top: number): string[] {
  const most = Math.max(...cells.map((cell) => cell?.cost ?? 0));
  const lines = [drawText(labelWidth - 12, top + 11, workload.en, ' text-anchor="end"')];
  for (const [index, { title, color }] of summaryPeers.entries()) {
    const cell = cells[index] ?? null;
    if (cell === null) continue;
    const y = top + index * barHeight;
    const length = Math.max(1, most === 0 ? 0 : ((width - labelWidth - valueWidth) * cell.cost) / most);
    const size = `width="${length.toFixed(1)}" height="${barHeight - 2}"`;
    const value = `${shortNumber(cell.cost)} ${title} ${cell.result.version}`;
    lines.push(`<rect x="${labelWidth}" y="${y}" ${size} fill="${color}"/>`);
    lines.push(drawText(Math.round(labelWidth + length + 6), y + 11, value));
  }
  return lines;
}

/**
 * CPU per delivered message as bars. Each workload has its own linear scale, its most expensive broker filling the
 * width: costs differ by a factor of a hundred between workloads, and a logarithmic bar hides a factor of two.
 */
export function drawBars(rows: readonly SummaryRow[]): string {
  const rowHeight = summaryPeers.length * barHeight + groupGap;
  const machine = rows.flatMap(({ cells }) => cells).find((cell) => cell !== null)?.result;
  const where = machine === undefined ? "" : `${machine.cpu}, Linux ${machine.kernel}, Node ${machine.node}; `;
  return framed({
    width,
    height: headHeight + rows.length * rowHeight,
    title: "CPU microseconds per delivered message (lower is better)",
    body: [
      drawText(16, 46, `${where}each workload has its own scale`, faint),
      drawText(16, 63, guarantees, faint),
      ...rows.flatMap((row, index) => drawRow(row, headHeight + index * rowHeight)),
    ],
  });
}
