// Finds the files that a configuration, a connection, a flow or a rule refers to.

import { isMapping } from "./defaults.ts";

/** A path somewhere in a YAML document. */
export interface FileReference {
  /** The key of the string that contains the path. List indexes are strings too. */
  readonly key: readonly string[];
  /** What the file is: the last part of the key, such as `ca_file`, or `secret` for a `${file:PATH}`. */
  readonly role: string;
  /** The path, which may be relative. */
  readonly file: string;
  /** The part of the string that has the path. */
  readonly written: string;
  /** `value`: the whole string. `secret`: `${file:PATH}`. `url`: `NAME=PATH` in the query of a database URL. */
  readonly syntax: "value" | "secret" | "url";
}

/** The parameters of database URLs that name files, with the keys of `tls` that they stand for. */
const urlParameters: ReadonlyMap<string, string> = new Map([
  ["sslrootcert", "ca_file"],
  ["sslcert", "cert_file"],
  ["sslkey", "key_file"],
  ["ssl-ca", "ca_file"],
  ["ssl-cert", "cert_file"],
  ["ssl-key", "key_file"],
]);

/** The sections of the configuration whose keys the user names. */
const freeSections: ReadonlySet<string> = new Set(["hooks", "plugins", "scram_users", "otlp_headers"]);

/** Returns every string in a document, with its key. */
export function stringsIn(value: unknown, key: readonly string[] = []): (readonly [readonly string[], string])[] {
  if (typeof value === "string") return [[key, value]];
  if (!Array.isArray(value) && !isMapping(value)) return [];
  return Object.entries(value).flatMap(([name, inner]) => stringsIn(inner, [...key, name]));
}

/** Returns the reference for a key whose whole value is a path. */
export function referenceAt(key: readonly string[], file: string): FileReference {
  return { key, role: key.at(-1) ?? "", file, written: file, syntax: "value" };
}

/** Returns the input files of a connection. */
export function connectionFileReferences(values: unknown): FileReference[] {
  return stringsIn(values).flatMap(([key, text]): FileReference[] => {
    const name = key.at(-1) ?? "";
    const secrets = Array.from(text.matchAll(/\$\{file:([^}]+)\}/g), ([written, file = ""]): FileReference => {
      return { key, role: "secret", file, written, syntax: "secret" };
    });
    if (key.at(-2) === "tenant_issuers") return [{ ...referenceAt(key, text), role: "ca_file" }];
    if (name === "url") return [...secrets, ...referencesInUrl(key, text)];
    const isPath = /(?:^|_)file$|^ca_dir$/.test(name) && text !== "" && !text.includes("${");
    return isPath ? [referenceAt(key, text)] : secrets;
  });
}

/** Returns the input files of a configuration, apart from those of hooks, flows and rules. */
export function configFileReferences(values: object): FileReference[] {
  return connectionFileReferences(Object.fromEntries(Object.entries(values).filter(([key]) => !freeSections.has(key))));
}

function referencesInUrl(key: readonly string[], url: string): FileReference[] {
  if (!/^(?:postgres|postgresql|mysql|mariadb):/i.test(url)) return [];
  return (url.split("?")[1]?.split("&") ?? []).flatMap((written): FileReference[] => {
    // A database URL has no "+" for a space.
    const [[name, file] = ["", ""]] = new URLSearchParams(written.replaceAll("+", "%2B"));
    const role = urlParameters.get(name);
    const isPath = file !== "system" && !file.includes("${");
    return role !== undefined && isPath ? [{ key, role, file, written, syntax: "url" }] : [];
  });
}
