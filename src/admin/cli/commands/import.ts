import type { Command } from "commander";

import { exportText, type ImportedCounts, importLines } from "../../../storage/archive/mod.ts";
import { becomeOwnerOf } from "../data-owner.ts";
import { Progress } from "../output/progress.ts";
import { reportMissing } from "../output/report-missing.ts";

/** `akasa import` */
export function addImport(program: Command): void {
  program
    .command("import")
    .description("Create a data directory from an export on standard input.")
    .argument("<data-dir>", "the directory to create; it must not contain data")
    .action(async (folder: string) => {
      becomeOwnerOf(folder);
      using progress = new Progress("lines imported");
      const counts = await importLines(folder, exportText(process.stdin), progress.add);
      progress[Symbol.dispose]();
      process.stdout.write(`${folder}: ${describeCounts(counts)}\n`);
      reportMissing(counts);
    });
}

/** Lists the totals of an import. Streams and queues are mentioned only if there are any. */
export function describeCounts(counts: ImportedCounts): string {
  const { streams, queues, deadLetters } = counts;
  return [
    `${counts.sessions} sessions, ${counts.subscriptions} subscriptions`,
    `${counts.queuedMessages} queued and ${counts.retainedMessages} retained messages`,
    `${counts.delayedMessages} delayed`,
    ...(streams === 0 ? [] : [`${streams} streams with ${counts.streamMessages} messages`]),
    ...(queues === 0 ? [] : [`${queues} queues with ${counts.queueMessages} messages and ${deadLetters} dead letters`]),
  ].join(", ");
}
