// `akasa backup --complete`: finds the broker on this machine, and combines its files with its store.

import { existsSync, statSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { backupEnd, BackupFiles, type BackupSource, headLine, type Manifest } from "../../../storage/archive/mod.ts";
import { AkasaError } from "../../../foundation/base/mod.ts";
import {
  type ConfigSource,
  configValuesOf,
  durabilityLevels,
  installed,
  inWorkingDirectory,
  loadConfig,
} from "../../../foundation/config/mod.ts";
import type { BrokerOrigin } from "../../http/mod.ts";
import { callApi, readChunks } from "../api-connection.ts";
import { asConfigError } from "../config-error.ts";
import { ExitCode } from "../exit-code.ts";
import { findLocalBroker } from "../local-broker.ts";
import { reportInterrupted } from "../output/report-interrupted.ts";
import { CommandError } from "../report-error.ts";
import { linesOf } from "./export.ts";

/** Selects the broker. Without either option, the broker is found like that of any other local command. */
export interface BrokerChoice {
  readonly config?: string;
  readonly dataDir?: string;
}

/** A complete backup that is about to be written. */
export interface CompleteBackup {
  readonly files: BackupFiles;
  readonly text: AsyncIterable<string>;
}

interface FoundBroker extends Pick<Manifest, "clusterBans" | "omissions"> {
  readonly source: BackupSource;
  /** The text of an export; null if the broker has no store. */
  readonly store: AsyncGenerator<string> | null;
}

/**
 * Takes the snapshot of the store, and then lists the files, so that every queue in the snapshot has its flow.
 * Changes the working directory to the broker's.
 * @param scratch an absolute path that does not exist, for temporary data
 */
export async function openCompleteBackup(choice: BrokerChoice, scratch: string): Promise<CompleteBackup> {
  const { source, store, ...state } = (await findRunning(choice)) ?? findStopped(choice);
  let start = store === null ? `${backupEnd}\n` : "";
  // A running broker sends the header and empty lines before it has taken the snapshot.
  while (store !== null && start.trimEnd().length <= headLine.length) {
    const next = await store.next();
    if (next.done === true) break;
    start += next.value;
  }
  try {
    const files = new BackupFiles(source, { ...state, hasStore: store !== null });
    const text = async function* (): AsyncGenerator<string> {
      try {
        yield* files.lines(scratch);
        yield start;
        yield* store ?? [];
      } finally {
        await store?.return(undefined);
      }
    };
    return { files, text: text() };
  } catch (error) {
    await store?.return(undefined);
    throw error;
  }
}

async function findRunning({ config, dataDir: given }: BrokerChoice): Promise<FoundBroker | null> {
  const named = config === undefined ? undefined : sourceOf({ file: config, env: process.env }).config.data_dir;
  const dataDir = findLocalBroker(given ?? named)?.dataDirectory;
  if (dataDir === undefined) return null;
  let origin: BrokerOrigin;
  try {
    origin = (await (await callApi({ dataDir }, "/backup/origin")).json()) as BrokerOrigin;
  } catch (error) {
    // A broker that was killed leaves its key file. If the broker does run, the lock of its store stops the backup.
    if (error instanceof AkasaError && error.code === "broker_unreachable") return null;
    throw error;
  }
  if (existsSync(origin.directory)) process.chdir(origin.directory);
  const source = sourceOf({ file: origin.file ?? undefined, env: origin.env });
  if (!isSameFolder(source.config.data_dir, dataDir)) {
    const advice = "run the command where the broker runs, or restart the broker if data_dir has changed";
    throw new CommandError(ExitCode.failure, `the broker's configuration does not lead to ${dataDir}: ${advice}`);
  }
  const { storeObstacle, clusterBans } = origin;
  if (storeObstacle !== null) return { source, clusterBans, store: null, omissions: [`messages (${storeObstacle})`] };
  return { source, clusterBans, store: readChunks(await callApi({ dataDir }, "/backup")), omissions: [] };
}

function findStopped({ config: given, dataDir }: BrokerChoice): FoundBroker {
  const hasOwn = Object.values(inWorkingDirectory).some((path) => existsSync(path));
  const usual = (hasOwn ? inWorkingDirectory : installed).file;
  if (given === undefined && (dataDir !== undefined || (!hasOwn && !existsSync(usual)))) {
    const advice = "for a stopped broker, run the command in its working directory, with --config FILE if it has one";
    throw new CommandError(ExitCode.usage, `no running broker was found; ${advice}`);
  }
  const file = given ?? (existsSync(usual) ? usual : undefined);
  // The working directory of the packaged service.
  if (file === installed.file) process.chdir(dirname(file));
  const source = sourceOf({ file, env: { ...process.env, AKASA_DATA_DIR: dataDir ?? process.env["AKASA_DATA_DIR"] } });
  const { config } = source;
  if (file === undefined && !existsSync(resolve(config.data_dir, "managed"))) {
    throw new CommandError(ExitCode.usage, `${config.data_dir} belongs to a broker with a configuration; use --config`);
  }
  const omissions = config.cluster === null ? [] : ["the cluster-wide bans, which only a running node can read"];
  if (durabilityLevels(config).every((level) => level === "memory")) {
    return { source, clusterBans: "", store: null, omissions: [...omissions, "messages (durability is memory)"] };
  }
  return { source, clusterBans: "", store: textOfStopped(config.data_dir), omissions };
}

async function* textOfStopped(folder: string): AsyncGenerator<string> {
  let text = "";
  for await (const line of linesOf(folder, { onInterrupted: reportInterrupted })) {
    text += `${line}\n`;
    if (text.length < 256 * 1024) continue;
    yield text;
    text = "";
  }
  yield text;
}

function sourceOf(given: Pick<ConfigSource, "file" | "env">): BackupSource {
  const source = { ...given, hasStartDefaults: true };
  try {
    return { config: loadConfig(source).config, file: given.file ?? null, values: configValuesOf(source) };
  } catch (error) {
    throw asConfigError(error);
  }
}

function isSameFolder(first: string, second: string): boolean {
  const [one, other] = [first, second].map((path) => statSync(path, { throwIfNoEntry: false, bigint: true }));
  return one !== undefined && one.dev === other?.dev && one.ino === other.ino;
}
