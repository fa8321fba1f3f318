import { type LinedText, lenientLinesOf, malformedLine, type Steps, type AkasaError } from "../base/mod.ts";
import type { PasswordEntry } from "./password-entry.ts";
import { isMosquittoLine, parseMosquittoLine } from "./mosquitto-line.ts";
import { formatLine, parseLine, type PasswordLine } from "./password-line.ts";
import { PasswordUsers } from "./password-users.ts";

/** The format of a password file. `auto` detects it per line, so users can be added to a file from mosquitto. */
export type PasswordFormat = "auto" | "akasa" | "mosquitto";

/**
 * Parses a password file. A user whose name is not UTF-8 is skipped: MQTT user names are always UTF-8.
 *
 * @throws AkasaError `file_malformed` with the number of the first bad line. A duplicate user name is an error, except
 * in mosquitto's files, where the last line wins.
 */
export function* parsePasswords(text: LinedText, file: string, format: PasswordFormat = "auto"): Steps<PasswordUsers> {
  const isMosquitto = format === "mosquitto" || (format === "auto" && comesFromMosquitto(text, file));
  const read = isMosquitto ? parseMixed : parseOwn;
  const users = new PasswordUsers(text, read);
  for (const line of lenientLinesOf(text, file)) {
    yield;
    const parsed = read(line.text);
    const malformed = (wrong: string): AkasaError => malformedLine(file, line, wrong);
    if (parsed.kind === "malformed") throw malformed(parsed.wrong);
    if (parsed.kind !== "user") continue;
    if (line.latin1Text !== undefined) {
      users.skippedLines.push(line.number);
      continue;
    }
    if (!isMosquitto && users.get(parsed.userName) !== null) {
      throw malformed("duplicate user name");
    }
    users.add(parsed, line);
  }
  return users;
}

/** Returns the text with the user's line replaced or appended; see {@link withUsers}. */
export function withUser(text: string, userName: string, entry: PasswordEntry): string {
  return withUsers(text, new Map([[userName, entry]]));
}

/**
 * Returns the text with each user's line replaced or appended. Preserves comments and line order.
 * A user keeps its tenant unless its new entry has a tenant.
 */
export function withUsers(text: string, entries: ReadonlyMap<string, PasswordEntry>): string {
  const lines: string[] = [];
  const positions = new Map<string, number>();
  const tenants = new Map<string, string | undefined>();
  // The first user decides the format of a file, so in a file of mosquitto new lines must come last.
  const appendsAll = comesFromMosquitto(text, "");
  for (const line of rawLines(text)) {
    const parsed = parseMixed(line);
    if (parsed.kind !== "user" || !entries.has(parsed.userName)) {
      lines.push(line);
      continue;
    }
    tenants.set(parsed.userName, parsed.entry.tenant);
    if (!appendsAll && !positions.has(parsed.userName)) positions.set(parsed.userName, lines.push("") - 1);
  }
  for (const [userName, entry] of entries) {
    const tenant = entry.tenant ?? tenants.get(userName);
    const line = formatLine(userName, tenant === undefined ? entry : { ...entry, tenant });
    lines[positions.get(userName) ?? lines.length] = line;
  }
  return joined(lines);
}

/** The text without the user's lines, or null if there is no such user. */
export function withoutUser(text: string, userName: string): string | null {
  const lines = rawLines(text);
  const others = lines.filter((line) => !belongsTo(line, userName));
  return others.length === lines.length ? null : joined(others);
}

/** True if the first line with a colon has the format of mosquitto_passwd. */
function comesFromMosquitto(text: LinedText, file: string): boolean {
  for (const line of lenientLinesOf(text, file)) if (line.text.includes(":")) return isMosquittoLine(line.text);
  return false;
}

/** Parses a line of a mosquitto file, to which `akasa insert-password` may have added lines in Akasa's format. */
function parseMixed(line: string): PasswordLine {
  const own = isMosquittoLine(line) ? null : parseLine(line);
  return own?.kind === "user" ? own : parseMosquittoLine(line);
}

function parseOwn(line: string): PasswordLine {
  if (!isMosquittoLine(line)) return parseLine(line);
  return { kind: "malformed", wrong: "this is a line of mosquitto_passwd: set format to mosquitto" };
}

function rawLines(text: string): string[] {
  const lines = text.split(/\r\n|\n|\r/);
  if (lines.at(-1) === "") lines.pop();
  return lines;
}

/** The user that a line of a password file defines, or null. */
export function userOfLine(line: string): string | null {
  const parsed = parseMixed(line);
  return parsed.kind === "user" ? parsed.userName : null;
}

function belongsTo(line: string, userName: string): boolean {
  return userOfLine(line) === userName;
}

function joined(lines: readonly string[]): string {
  return lines.map((line) => `${line}\n`).join("");
}
