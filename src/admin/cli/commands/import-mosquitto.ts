// `akasa import-mosquitto`: writes the converted configuration and imports the data. The converter is in the layer
// `migrate`.

import { accessSync, constants, existsSync, mkdirSync, statSync, writeFileSync } from "node:fs";
import { hostname } from "node:os";
import { dirname, join, relative, resolve } from "node:path";

import type { Command } from "commander";
import { stringify } from "yaml";

import type { ImportedCounts } from "../../../storage/archive/mod.ts";
import { loadConfig } from "../../../foundation/config/mod.ts";
import { loadPskFileCheck } from "../../../network/listener/mod.ts";
import {
  configText,
  type Conversion,
  convertConf,
  importMosquitto,
  readConf,
  reportLines,
  runningMosquitto,
  startProblems,
} from "../../migrate/mod.ts";
import { giveToOwnerOf } from "../data-owner.ts";
import { ExitCode } from "../exit-code.ts";
import { CommandError } from "../report-error.ts";
import { safeText } from "../safe-text.ts";

interface ImportOptions {
  readonly output: string;
  readonly dataDir: string;
  readonly flowsDir?: string;
  readonly data: boolean;
  readonly allowUntranslated?: boolean;
}

const helpText = `
Password files and certificates stay in place. Retained messages, sessions, subscriptions and queued messages are read
from mosquitto's database, which mosquitto writes when it stops. Bridges become flows.

A listener or bridge with a restriction that Akasa cannot enforce is written disabled, and the exit code is 78.
The exit code is also 78 if a file, address or interface of the result is unusable on this machine.

Example:
  systemctl stop mosquitto
  akasa import-mosquitto /etc/mosquitto/mosquitto.conf
  akasa start --config akasa.yaml
`;

/** `akasa import-mosquitto` */
export function addImportMosquitto(program: Command): void {
  program
    .command("import-mosquitto")
    .description("Import the configuration, retained messages and sessions of mosquitto.")
    .argument("<mosquitto.conf>", "mosquitto's configuration file, such as /etc/mosquitto/mosquitto.conf")
    .option("-o, --output <file>", "the configuration to write", "akasa.yaml")
    .option("-d, --data-dir <folder>", "the data folder to create", "akasa-data")
    .option("--flows-dir <folder>", "the folder to create for bridges (default: flows, next to the output)")
    .option("--no-data", "import the configuration only; mosquitto can keep running")
    .option("--allow-untranslated", "enable listeners and bridges even if they allow more than in mosquitto")
    .addHelpText("after", helpText)
    .action(runImport);
}

async function runImport(file: string, options: ImportOptions): Promise<void> {
  const { output, allowUntranslated = false } = options;
  requireAbsent(output, "choose another file with --output");
  const conversion = convertConf(readConf(file), {
    hostName: hostname(),
    folder: resolve(dirname(output)),
    checkPskFile: await loadPskFileCheck(),
    allowUntranslated,
  });
  for (const path of conversion.files.keys()) requireAbsent(path, "choose a file in another folder with --output");
  const flowsDir = options.flowsDir ?? join(dirname(output), "flows");
  if (conversion.flows.size > 0) requireAbsent(flowsDir, "choose another folder with --flows-dir");
  // Checked before the data is imported: a second attempt would refuse to write to the existing data folder.
  mkdirSync(dirname(output), { recursive: true });
  accessSync(dirname(output), constants.W_OK);
  const dataDir = resolve(options.dataDir);
  const counts = options.data ? await importData(file, conversion, dataDir) : null;
  writeFlows(flowsDir, conversion.flows);
  // These files may contain password hashes.
  for (const [path, content] of conversion.files) writeFileSync(path, content, { flag: "wx", mode: 0o600 });
  const paths = {
    ...(conversion.config["durability"] === "memory" ? {} : { data_dir: dataDir }),
    ...(conversion.flows.size === 0 ? {} : { flows_dir: `./${relative(dirname(output), flowsDir)}` }),
  };
  writeFileSync(output, configText(file, conversion, paths), { flag: "wx" });
  // The import needs root to read mosquitto's files, so it cannot run as the owner of the data directory.
  const created = [...(counts === null ? [] : [dataDir]), ...(conversion.flows.size === 0 ? [] : [flowsDir])];
  for (const path of [...created, ...conversion.files.keys()]) giveToOwnerOf(dataDir, path);

  const messages = [output, ...conversion.files.keys()].map((path) => `${path}: written`);
  if (counts !== null) messages.push(`${dataDir}: ${summary(counts)}`);
  else if (options.data && conversion.database !== null) {
    messages.push(`${conversion.database}: there is no such file; no sessions or messages were imported`);
  }
  if (conversion.flows.size > 0) messages.push(`${flowsDir}: bridges written as flows`);
  process.stdout.write(`${[...messages, ...reportLines(conversion)].join("\n")}\n`);
  // Reports values that mosquitto accepts and Akasa does not now, instead of at the first start.
  const problems = conversion.hasListener ? await startProblems(loadConfig({ file: output, env: {} }).config) : [];
  const isIncomplete = !conversion.hasListener || (conversion.disabled.length > 0 && !allowUntranslated);
  const errors = [
    ...(isIncomplete ? [incompleteImport(conversion, options)] : []),
    ...(problems.length === 0
      ? []
      : [`Akasa will not start with ${output} on this machine:`, ...problems.map((problem) => safeText(problem))]),
  ];
  if (errors.length > 0) throw new CommandError(ExitCode.config, errors.join("\n"));
}

function incompleteImport({ hasListener, restrictions }: Conversion, options: ImportOptions): string {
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

function requireAbsent(path: string, advice: string): void {
  if (existsSync(path)) throw new CommandError(ExitCode.usage, `${path}: already exists; ${advice}`);
}

/** Readable by the owner only, because the files include passwords. */
function writeFlows(folder: string, files: Conversion["flows"]): void {
  for (const [name, content] of files) {
    const path = join(folder, name);
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
    writeFileSync(path, typeof content === "string" ? content : stringify(content), { flag: "wx", mode: 0o600 });
  }
}

function summary({ sessions, subscriptions, queuedMessages, retainedMessages }: ImportedCounts): string {
  const messages = `${queuedMessages} queued and ${retainedMessages} retained messages`;
  return `${sessions} sessions, ${subscriptions} subscriptions, ${messages}`;
}

/** Returns null if there is no database. */
async function importData(file: string, conversion: Conversion, dataDir: string): Promise<ImportedCounts | null> {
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
  return isMissing(database) ? null : importMosquitto(dataDir, database, options);
}

function isMissing(file: string): boolean {
  try {
    return statSync(file, { throwIfNoEntry: false }) === undefined;
  } catch {
    // The folder is inaccessible. Reading the file reports that.
    return false;
  }
}
