import { type Command, InvalidArgumentError } from "commander";

import { formatDuration, formatSize } from "../../base/mod.ts";
import { inspectFolder, type FolderSummary, type SessionSummary } from "../../archive/mod.ts";
import { Progress } from "../output/progress.ts";
import { reportInterrupted } from "../output/report-interrupted.ts";

interface InspectOptions {
  readonly sessions: number;
  readonly json?: true;
}

const never = 0xffff_ffff;

/** `akasa inspect` */
export function addInspect(program: Command): void {
  program
    .command("inspect")
    .description("Summarize the data directory of a stopped broker.")
    .argument("<data-dir>", "the data directory (data_dir in the configuration)")
    .option("--sessions <n>", "number of sessions to list, longest queues first", sessionCount, 20)
    .option("--json", "print everything as one JSON object")
    .action(async (folder: string, options: InspectOptions) => {
      using progress = new Progress("entries read");
      const summary = await inspectFolder(folder, { onProgress: progress.add, onInterrupted: reportInterrupted });
      progress[Symbol.dispose]();
      process.stdout.write(options.json === true ? `${JSON.stringify(summary)}\n` : table(summary, options.sessions));
    });
}

function sessionCount(text: string): number {
  if (/^\d{1,9}$/.test(text)) return Number(text);
  throw new InvalidArgumentError("Expected a non-negative integer.");
}

function table(summary: FolderSummary, sessionsMax: number): string {
  const { sessions } = summary;
  const queued = sessions.reduce((sum, { queuedMessages }) => sum + queuedMessages, 0);
  const queuedBytes = sessions.reduce((sum, session) => sum + session.queuedBytes, 0);
  const lines = [
    `store      ${formatSize(summary.storeBytes)}`,
    `sessions   ${sessions.length}`,
    `queued     ${queued} messages, ${formatSize(queuedBytes)}`,
    `retained   ${summary.retainedMessages} messages, ${formatSize(summary.retainedBytes)}`,
    `delayed    ${summary.delayedMessages} messages, ${formatSize(summary.delayedBytes)}`,
  ];
  const shown = sessions.slice(0, sessionsMax);
  if (shown.length > 0) {
    lines.push("", row(["queued", "bytes", "subscriptions", "will", "expires after", "offline since", "client"]));
    for (const session of shown) lines.push(row(cells(session)));
    if (shown.length < sessions.length) lines.push(`and ${sessions.length - shown.length} more: --sessions N, --json`);
  }
  return `${lines.join("\n")}\n`;
}

function cells(session: SessionSummary): readonly string[] {
  return [
    String(session.queuedMessages),
    formatSize(session.queuedBytes),
    String(session.subscriptions),
    session.hasWill ? "yes" : "no",
    session.expirySeconds === never ? "never" : formatDuration(session.expirySeconds),
    session.offlineSince === null ? "connected" : new Date(session.offlineSince).toISOString(),
    // JSON-quoted, because a client identifier can contain terminal control characters.
    JSON.stringify(session.clientId),
  ];
}

const widths = [9, 10, 13, 5, 14, 25];

function row(texts: readonly string[]): string {
  return texts.map((text, index) => text.padEnd(widths[index] ?? 0)).join(" ");
}
