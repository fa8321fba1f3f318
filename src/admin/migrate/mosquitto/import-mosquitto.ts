import { readFile } from "node:fs/promises";
import { systemClock, systemReason, AkasaError } from "../../../foundation/base/mod.ts";
import type { ArchiveLine } from "../../../storage/archive/mod.ts";
import { readMosquittoDatabase } from "./mosquitto-database.ts";
import {
  type MosquittoImportOptions,
  mosquittoLines,
  type OmittedMessages,
  omittedMessages,
} from "./mosquitto-lines.ts";

/**
 * Returns the database of a stopped Mosquitto (1.6 to 2.1) as the lines of an export.
 * @throws AkasaError `file_unreadable`; `file_malformed` if it is not a Mosquitto database
 */
export async function readMosquittoData(
  database: string,
  options: MosquittoImportOptions,
): Promise<{ readonly lines: AsyncIterable<string>; readonly omitted: OmittedMessages }> {
  const bytes = await readFile(database).catch((error: unknown) => {
    throw new AkasaError("file_unreadable", `${database}: cannot be read (${systemReason(error)})`, { cause: error });
  });
  const content = readMosquittoDatabase(database, bytes);
  const now = systemClock.wallTime();
  return { lines: texts(mosquittoLines(content, now, options)), omitted: omittedMessages(content, now, options) };
}

async function* texts(lines: Iterable<ArchiveLine>): AsyncGenerator<string> {
  for (const line of lines) yield JSON.stringify(line);
}
