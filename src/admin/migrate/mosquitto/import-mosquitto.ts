import { readFile } from "node:fs/promises";
import { systemClock, systemReason, AkasaError } from "../../../foundation/base/mod.ts";
import { type ArchiveLine, type ImportedCounts, importLines } from "../../../storage/archive/mod.ts";
import { readMosquittoDatabase } from "./mosquitto-database.ts";
import { type MosquittoImportOptions, mosquittoLines } from "./mosquitto-lines.ts";

/**
 * Creates a data directory from the database of a stopped Mosquitto (1.6 to 2.1).
 * @throws AkasaError as {@link importLines}; `file_unreadable`; `file_malformed` if it is not a Mosquitto database
 */
export async function importMosquitto(
  path: string,
  database: string,
  options: MosquittoImportOptions,
): Promise<ImportedCounts> {
  const bytes = await readFile(database).catch((error: unknown) => {
    throw new AkasaError("file_unreadable", `${database}: cannot be read (${systemReason(error)})`, { cause: error });
  });
  const content = readMosquittoDatabase(database, bytes);
  return importLines(path, texts(mosquittoLines(content, systemClock.wallTime(), options)));
}

async function* texts(lines: Iterable<ArchiveLine>): AsyncGenerator<string> {
  for (const line of lines) yield JSON.stringify(line);
}
