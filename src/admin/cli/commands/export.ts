import { existsSync } from "node:fs";
import type { Command } from "commander";

import { type ExportReports, exportLines, type MissingMessages, viewFolder } from "../../../storage/archive/mod.ts";
import { AkasaError, readTextFile, shellText } from "../../../foundation/base/mod.ts";
import { createConfig, suspensionsFileOf } from "../../../foundation/config/mod.ts";
import { banFileBytesMax, suspendedIn } from "../../../mqtt/admission/mod.ts";
import { ExitCode } from "../exit-code.ts";
import { Progress } from "../output/progress.ts";
import { reportInterrupted } from "../output/report-interrupted.ts";
import { missingText } from "../output/report-missing.ts";
import { CommandError } from "../report-error.ts";
import { openOutput, outputOption, type OutputOptions } from "../output/output-file.ts";

/** Characters per write. One write per line would dominate the run time. */
const writtenCharacters = 256 * 1024;

/** The broker's limits are unknown here, and a default limit must not drop a message from the export. */
const noLimits = {
  max_in_db_pending_messages: 2 ** 32 - 1,
  max_queued_bytes_per_session: 2 ** 40,
  max_store_bytes: 2 ** 50,
  max_retained_messages: 2 ** 32 - 1,
  max_retained_bytes: 2 ** 40,
  max_topic_levels: 0xffff,
} as const;

/** `akasa export` */
export function addExport(program: Command): void {
  program
    .command("export")
    .description("Export the data of a stopped broker as NDJSON.")
    .argument("<data-dir>", "the data directory (data_dir in the configuration)")
    .option(...outputOption)
    .addHelpText(
      "after",
      shellText("\n  akasa export akasa-data --output akasa.ndjson\n  akasa import new-data < akasa.ndjson\n"),
    )
    .action(writeExport);
}

async function writeExport(folder: string, options: OutputOptions): Promise<void> {
  using progress = new Progress("lines exported");
  const missing: MissingMessages[] = [];
  const reports: ExportReports = {
    onProgress: progress.add,
    onLost: (_, entry) => void missing.push(entry),
    onInterrupted: reportInterrupted,
  };
  await using lines = linesOf(folder, reports);
  // The header comes first, so that a directory that cannot be exported leaves an earlier export intact.
  let text = `${(await lines.next()).value}\n`;
  await using output = await openOutput(options, "private");
  for await (const line of lines) {
    text += `${line}\n`;
    if (text.length < writtenCharacters) continue;
    await output.write(text);
    text = "";
  }
  await output.write(text);
  if (missing.length === 0) return;
  throw new CommandError(ExitCode.failure, `${folder}: the export is incomplete. ${missingText(missing)}`);
}

/**
 * Messages can be in transit between shards after a crash, or on a cluster node. They are delivered to their queues in
 * memory, because a node could not resume with a directory that was modified here.
 * @param temporaryFolder see `viewFolder`
 */
export async function* linesOf(
  folder: string,
  reports: ExportReports,
  temporaryFolder?: string,
): AsyncGenerator<string> {
  await using view = await viewFolder(folder, reports, temporaryFolder);
  const file = suspensionsFileOf({ data_dir: folder });
  const suspendedTenants = (): Iterable<string> =>
    existsSync(file) ? suspendedIn(readTextFile(file, { bytesMax: banFileBytesMax })) : [];
  try {
    yield* exportLines(view, { ...reports, suspendedTenants });
    return;
  } catch (error) {
    // That error is thrown before the first line.
    if (!(error instanceof AkasaError) || error.code !== "usage") throw error;
  }
  const { settleStore } = await import("../../../server/broker/mod.ts");
  await settleStore(view, createConfig({ ...noLimits, data_dir: folder, durability: "local", shards: 1 }));
  yield* exportLines(view, { ...reports, suspendedTenants });
}
