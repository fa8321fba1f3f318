import {
  type LinedText,
  lenientLinesOf,
  malformedLine,
  noUsersLine,
  type Steps,
  type AkasaError,
} from "../../foundation/base/mod.ts";
import type { PasswordEntry } from "./password-entry.ts";
import { isMosquittoLine, parseMosquittoLine } from "./mosquitto-line.ts";
import { formatLine, parseLine, type PasswordLine } from "./password-line.ts";
import { type PasswordUser, PasswordUsers, userKey } from "./password-users.ts";

/** The format of a password file. `auto` detects it per line, so users can be added to a file from mosquitto. */
export type PasswordFormat = "auto" | "akasa" | "mosquitto";

/**
 * Parses a password file. A user whose name is not UTF-8 is skipped: MQTT user names are always UTF-8.
 *
 * @throws AkasaError `file_malformed` with the number of the first bad line. A duplicate user name within a tenant is
 * an error, except in mosquitto's files, where the last line wins.
 */
export function* parsePasswords(
  text: LinedText,
  file: string,
  format: PasswordFormat = "auto",
  { hasUniqueNames = false }: { readonly hasUniqueNames?: boolean } = {},
): Steps<PasswordUsers> {
  const isMosquitto = format === "mosquitto" || (format === "auto" && comesFromMosquitto(text, file));
  const read = isMosquitto ? parseMixed : parseOwn;
  const users = new PasswordUsers(text, read);
  for (const line of lenientLinesOf(text, file)) {
    yield;
    const parsed = read(line.text);
    const malformed = (wrong: string): AkasaError => malformedLine(file, line, wrong);
    if (parsed.kind === "malformed") throw malformed(parsed.wrong);
    if (parsed.kind !== "user") continue;
    if (line.isInvalid) {
      users.skippedLines.push(line.number);
      continue;
    }
    const isKnown = hasUniqueNames
      ? users.has(parsed.userName)
      : users.get(parsed.userName, parsed.entry.tenant) !== null;
    if (isKnown && !isMosquitto) throw malformed("duplicate user name");
    users.add(parsed, line);
  }
  return users;
}

/** A line to write, in the place of the user with the key `replaces` (see `userKey`) or else at the end. */
export interface WrittenUser extends PasswordUser {
  /** Null for a new user. */
  readonly replaces: string | null;
}

/** Returns the text with each user's line replaced or appended. Preserves comments and line order. */
export function withUsers(text: string, users: readonly WrittenUser[]): string {
  const replaced = new Set(users.flatMap(({ replaces }) => replaces ?? []));
  const lines: string[] = [];
  const positions = new Map<string | null, number>();
  // The first user decides the format of a file, so in a file of mosquitto new lines must come last.
  const appendsAll = comesFromMosquitto(text, "");
  for (const line of rawLines(text)) {
    if (line === noUsersLine && users.length > 0) continue;
    const key = replaced.size === 0 ? null : userKeyOfLine(line);
    if (key === null || !replaced.has(key)) lines.push(line);
    else if (!appendsAll && !positions.has(key)) positions.set(key, lines.push("") - 1);
  }
  for (const { userName, entry, replaces } of users) {
    lines[positions.get(replaces) ?? lines.length] = formatLine(userName, entry);
    positions.delete(replaces);
  }
  return joined(lines);
}

/** Returns the text with the line of the user in the entry's tenant replaced or appended. */
export function withUser(text: string, userName: string, entry: PasswordEntry): string {
  return withUsers(text, [{ userName, entry, replaces: userKey(userName, entry.tenant) }]);
}

/** The text without the lines of the user in exactly this tenant, or null if there is no such user. */
export function withoutUser(text: string, userName: string, tenant?: string): string | null {
  const lines = rawLines(text);
  const others = lines.filter((line) => userKeyOfLine(line) !== userKey(userName, tenant));
  if (others.length === lines.length) return null;
  return joined(others.some((line) => userOfLine(line) !== null) ? others : [...others, noUsersLine]);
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

/** The name of the user that a line of a password file defines, or null. */
export function userOfLine(line: string): string | null {
  const parsed = parseMixed(line);
  return parsed.kind === "user" ? parsed.userName : null;
}

/** The key (see `userKey`) of the user that a line of a password file defines, or null. */
export function userKeyOfLine(line: string): string | null {
  const parsed = parseMixed(line);
  return parsed.kind === "user" ? userKey(parsed.userName, parsed.entry.tenant) : null;
}

function joined(lines: readonly string[]): string {
  return lines.map((line) => `${line}\n`).join("");
}
