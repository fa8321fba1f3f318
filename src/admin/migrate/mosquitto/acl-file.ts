/** Checks an `acl_file`, which Akasa reads in place. */
import { parseRules } from "../../../security/authorization/mod.ts";
import { linesOf, readTextFile } from "../../../foundation/base/mod.ts";

const bytesMax = 64 * 1024 * 1024;

/** The features of an ACL file that the configuration or the report depends on. */
export interface AclFile {
  readonly path: string;
  /** A pattern contains `%c` or `%u`. */
  readonly hasPlaceholder: boolean;
  /** A pattern contains `%c` or `%u` as part of a level, which only mosquitto 2.0 replaces. */
  readonly hasPlaceholderInsideLevel: boolean;
}

/** @throws AkasaError `file_missing`, `file_unreadable` or `file_malformed` */
export function readAclFile(path: string): AclFile {
  const text = readTextFile(path, { bytesMax });
  parseRules(text, path, { format: "mosquitto", fallback: null });
  const lines = Array.from(linesOf(text, path), (line) => line.text);
  const patterns = lines.filter((line) => line.startsWith("pattern"));
  return {
    path,
    hasPlaceholder: patterns.some((line) => /%[cu]/.test(line)),
    hasPlaceholderInsideLevel: patterns.some((line) => /[^/\s]%[cu]|%[cu][^/]/.test(line)),
  };
}
