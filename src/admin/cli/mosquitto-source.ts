// The steps that `akasa init --from-mosquitto` and `akasa import-mosquitto` share.

import { existsSync, statSync } from "node:fs";
import { hostname } from "node:os";
import { dirname, join, resolve } from "node:path";
import { installed } from "../../foundation/config/mod.ts";
import { loadPskFileCheck } from "../../network/listener/mod.ts";
import type { ImportedCounts } from "../../storage/archive/mod.ts";
import {
  type Conversion,
  convertConf,
  readConf,
  readMosquittoData,
  reportLines,
  runningMosquitto,
} from "../migrate/mod.ts";
import { ExitCode } from "./exit-code.ts";
import { CommandError } from "./report-error.ts";
import { counted } from "./output/counted.ts";
import { safeText } from "./safe-text.ts";

interface Destination {
  readonly configFile: string;
  readonly dataDirectory: string;
  /** For generated files. */
  readonly folder: string;
  readonly socketFolder?: string;
  readonly allowUntranslated: boolean;
}

/** Converts a mosquitto.conf for this machine. @throws AkasaError if the file is unusable */
export async function convertFile(file: string, destination: Destination): Promise<Conversion> {
  const machine = { hostName: hostname(), checkPskFile: await loadPskFileCheck(), fileLog: fileLogOf(destination) };
  return convertConf(readConf(file), { ...destination, ...machine });
}

/** The keys for a log file that the broker can write; undefined if no such place is known. */
function fileLogOf({ configFile, dataDirectory }: Destination): Record<string, unknown> | undefined {
  const [folder, packaged] = [resolve(dirname(configFile)), "/var/log/akasa"];
  // The package has a logrotate rule.
  if (folder === dirname(installed.file))
    return existsSync(packaged) ? { log_to: join(packaged, "akasa.log"), max_log_file_bytes: 0 } : undefined;
  const isOwn = !existsSync(dataDirectory) || statSync(dataDirectory).uid === process.geteuid?.();
  return isOwn ? { log_to: join(folder, "akasa.log") } : undefined;
}

/** The content of mosquitto's database. */
export interface MosquittoData {
  /** The lines of an export. */
  readonly lines: AsyncIterable<string>;
  readonly losesAcknowledged: boolean;
}

/**
 * Returns mosquitto's data, or null if there is no database. Prints what an import leaves behind.
 * @throws CommandError if mosquitto is running
 */
export async function readData(file: string, conversion: Conversion): Promise<MosquittoData | null> {
  const { database, pidFile, bridgeClients, listenerNames } = conversion;
  if (database === null) return null;
  const pid = runningMosquitto(file, pidFile);
  if (pid !== null) {
    const cause = `mosquitto is running (process ${pid}) and writes its database when it stops`;
    throw new CommandError(
      ExitCode.failure,
      `${cause}; stop it first, or import the configuration only with --no-data`,
    );
  }
  const queuesQos0 = conversion.config["queue_qos0_messages"] === true;
  const options = { without: bridgeClients, listeners: listenerNames, queuesQos0 };
  if (isMissing(database)) return null;
  const { lines, omitted } = await readMosquittoData(database, options);
  const notes = Array.from(
    omitted.acknowledged,
    ([clientId, count]) =>
      `warning: not imported: ${counted(count, "acknowledged message")} in the queue of the bridge ${safeText(clientId)}. ` +
      "To keep them, run mosquitto until the bridge has sent them, and import afterwards",
  );
  if (omitted.qos0 > 0) notes.push(`not imported: ${counted(omitted.qos0, "queued QoS 0 message")}`);
  if (omitted.expired > 0) notes.push(`not imported: ${counted(omitted.expired, "expired message")}`);
  process.stderr.write(notes.map((note) => `akasa: ${note}\n`).join(""));
  return { lines, losesAcknowledged: omitted.acknowledged.size > 0 };
}

function isMissing(file: string): boolean {
  try {
    return statSync(file, { throwIfNoEntry: false }) === undefined;
  } catch {
    // The folder is inaccessible. Reading the file reports that.
    return false;
  }
}

/** Describes the imported data. @param counts null if the database is missing */
export function dataSummary({ database }: Conversion, dataDirectory: string, counts: ImportedCounts | null): string {
  if (counts === null) return `${database}: there is no such file; no sessions or messages were imported`;
  const messages = `${counts.queuedMessages} queued and ${counts.retainedMessages} retained messages`;
  return `${dataDirectory}: ${counts.sessions} sessions, ${counts.subscriptions} subscriptions, ${messages}`;
}

/** Adds the differences from mosquitto to a summary. They come first if a restriction is lost. */
export function withReport(conversion: Conversion, summary: readonly string[]): string[] {
  const report = reportLines(conversion);
  return conversion.restrictions.length === 0 ? [...summary, ...report] : [...report, "", ...summary];
}

/** Returns the error for disabled listeners and bridges, or null if the import is complete. */
export function incompleteImport(
  { hasListener, restrictions, disabled }: Conversion,
  options: { readonly output: string; readonly allowUntranslated?: boolean },
): string | null {
  if (hasListener && (disabled.length === 0 || options.allowUntranslated === true)) return null;
  const canOverride = options.allowUntranslated !== true && restrictions.some((one) => one.canOverride);
  return [
    hasListener
      ? "the import is incomplete: some listeners or bridges are disabled."
      : "the import is incomplete: no listener is enabled, so Akasa will not start.",
    `Review the warnings in ${options.output}, and enable each listener or bridge once it is safe.`,
    ...(canOverride
      ? ["To accept all consequences, delete the output and import again with --allow-untranslated."]
      : []),
  ].join("\n");
}
