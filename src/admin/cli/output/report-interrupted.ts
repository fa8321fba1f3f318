import { formatSize } from "../../../foundation/base/mod.ts";
import type { ExportReports } from "../../../storage/archive/mod.ts";

/**
 * Reports an interrupted last write. Reading a data directory repairs it, so the broker would not warn at its next
 * start.
 */
export const reportInterrupted: NonNullable<ExportReports["onInterrupted"]> = ({ file, bytes, lostBytes }) => {
  if (bytes > 0) {
    process.stderr.write(`akasa: ${file}: the last write was interrupted and is ignored (${formatSize(bytes)})\n`);
  }
  if (lostBytes === undefined) return;
  process.stderr.write(
    `akasa: ${file}: truncated or corrupt; at least ${formatSize(lostBytes)} of acknowledged data is lost\n`,
  );
};
