import { readdirSync } from "node:fs";
import { dirname, join, resolve } from "node:path";

import {
  notUtf8,
  readTextFile,
  systemReason,
  undecodable,
  AkasaError,
  withoutSystemEntries,
} from "../../../foundation/base/mod.ts";
import { mountedPath } from "./mounted-path.ts";

/** A line of a mosquitto configuration that is neither empty nor a comment. */
export interface ConfLine {
  /** In lower case. */
  readonly name: string;
  /** The rest of the line; "" if there is none. */
  readonly value: string;
  /** For example `/etc/mosquitto/mosquitto.conf:12`. */
  readonly where: string;
  /** Only for `include_dir` in the main file. */
  readonly included?: readonly IncludedFile[];
}

/** A file that `include_dir` names. */
export type IncludedFile =
  | { readonly ok: true; readonly lines: readonly ConfLine[] }
  | { readonly ok: false; readonly error: string };

/** mosquitto accepts `true` and `1`. */
export function isTrue(value: string | undefined): boolean {
  return value?.toLowerCase() === "true" || value === "1";
}

const confBytesMax = 16 * 1024 * 1024;

/** Options whose value is a file or a directory. */
const pathOption = /^((bridge_)?(ca|cert|key|crl)(file|path)|(\w+_)?(password|acl|psk|config)_file)$/;
const goAuthPathOption = /^(auth|plugin)_opt_(files_\w+_path|sqlite_source|(pg|mysql)_ssl(cert|key|rootcert))$/;
const folderOption = /^(persistence_location|include_dir)$/;

/** Options whose value may contain a `#` that does not start a comment. */
const textOption = /^(topic|remote_password|password|clientid_prefixes|(auth|plugin)_opt_\w+(password|query))$/;

/**
 * Reads a mosquitto configuration and the `.conf` files of its `include_dir` directories. Paths inside mosquitto's
 * container image are mapped to this machine.
 *
 * @throws AkasaError `file_missing`, `file_unreadable` or `file_malformed` for the main file
 */
export function readConf(file: string): ConfLine[] {
  const mainFolder = resolve(dirname(file));
  return readLines(file, mainFolder).map((line) =>
    line.name === "include_dir" && line.value !== "" ? { ...line, included: readFolder(line.value, mainFolder) } : line,
  );
}

function readLines(file: string, mainFolder: string): ConfLine[] {
  const lines: ConfLine[] = [];
  const texts = readTextFile(file, { bytesMax: confBytesMax }).split(/\r\n|\n|\r/);
  for (const [index, text] of texts.entries()) {
    const [, word, rest = ""] = /^([^\s#]\S*)\s*(.*)$/s.exec(text.trim()) ?? [];
    if (word === undefined) continue;
    const name = word.toLowerCase();
    const where = `${file}:${index + 1}`;
    if (text.includes(undecodable)) throw new AkasaError("file_malformed", `${where}: ${notUtf8}`);
    // mosquitto has no trailing comments, but many published configurations contain them.
    const value = textOption.test(name) ? rest : rest.replace(/(?:^|\s)#.*$/s, "").trimEnd();
    const isPath = [pathOption, goAuthPathOption, folderOption].some((option) => option.test(name)) && value !== "";
    lines.push({ name, value: isPath ? resolve(dirname(file), mountedPath(value, mainFolder)) : value, where });
  }
  return lines;
}

function readFolder(folder: string, mainFolder: string): IncludedFile[] {
  let names: string[];
  try {
    names = withoutSystemEntries(readdirSync(folder));
  } catch (error) {
    return [{ ok: false, error: `${folder}: cannot be read (${systemReason(error)})` }];
  }
  return names
    .filter((name) => name.endsWith(".conf"))
    .toSorted((one, other) => (sortKey(one) < sortKey(other) ? -1 : 1))
    .map((name) => {
      try {
        return { ok: true, lines: readLines(join(folder, name), mainFolder) };
      } catch (error) {
        if (error instanceof AkasaError) return { ok: false, error: error.message };
        throw error;
      }
    });
}

/** mosquitto sorts case-insensitively, with upper case first: 00, A, a, B, b. */
function sortKey(name: string): string {
  return Array.from(name, (letter) => letter.toUpperCase() + letter).join("");
}
