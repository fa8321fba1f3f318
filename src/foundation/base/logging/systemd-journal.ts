// Output to the systemd journal, which adds a timestamp to each line and reads the priority from a prefix.

import { fstatSync } from "node:fs";

/** The syslog severity of each log level (RFC 5424, section 6.2.1). */
export const syslogSeverities: Readonly<Record<string, number>> = { debug: 7, info: 6, warn: 4, error: 3 };

/** True if a file descriptor leads to the journal. A child process inherits the variable even if it is redirected. */
export function isJournal(descriptor: number): boolean {
  const stream = process.env["JOURNAL_STREAM"];
  if (stream === undefined) return false;
  const { dev, ino } = fstatSync(descriptor, { bigint: true });
  return stream === `${dev}:${ino}`;
}

/** Puts the priority of a log level before each line (sd-daemon(3)). */
export function withPriority(level: string, text: string): string {
  return text.replace(/[^\n]+/g, `<${syslogSeverities[level]}>$&`);
}

/** Prepares lines for standard error: in the journal, they get the priority of an error. */
export function asErrorOutput(text: string): string {
  return isJournal(2) ? withPriority("error", text) : text;
}
