import { readTextFile, undecodable, AkasaError } from "../../foundation/base/mod.ts";

const bytesMax = 64 * 1024 * 1024;

/**
 * Reads a text file in UTF-8 or UTF-16.
 * @throws AkasaError `file_unreadable`, `file_missing`, `file_malformed`
 */
export function readWholeText(path: string): string {
  const text = readTextFile(path, { bytesMax });
  if (text.includes(undecodable)) throw new AkasaError("file_malformed", `${path}: is not text in UTF-8 or UTF-16`);
  return text;
}
