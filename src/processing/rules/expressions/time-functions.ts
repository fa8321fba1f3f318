/** The functions of timestamps and durations. Their results never depend on the time zone of the host. */
import type { Duration } from "@marcbachmann/cel-js/evaluator";

import { withSummary } from "../../../foundation/base/mod.ts";
import { evaluationError } from "./evaluation-error.ts";
import type { Functions } from "./function-table.ts";
import { durationOf, isTimestampInRange, nanosecondsOf, nanosecondsPerSecond, timestampOf } from "./time-arithmetic.ts";
import { nanosecondsPerMillisecond } from "./time-value.ts";
import { parseOffset, TimeZones } from "./time-zones.ts";
import { durationKind, timestampKind } from "./value-kinds.ts";

const millisecondsPerDay = 86_400_000;

/** Bounds the work for a duration from a payload. */
const durationCharactersMax = 100;

function dayOfYear(time: Date): number {
  const first = new Date(0).setUTCFullYear(time.getUTCFullYear(), 0, 1);
  return Math.floor((time.getTime() - first) / millisecondsPerDay);
}

/** Each getter reads a Date whose UTC fields are the local time. */
const getters: Readonly<Record<string, (local: Date) => number>> = {
  getFullYear: (local) => local.getUTCFullYear(),
  getMonth: (local) => local.getUTCMonth(),
  getDate: (local) => local.getUTCDate(),
  getDayOfMonth: (local) => local.getUTCDate() - 1,
  getDayOfWeek: (local) => local.getUTCDay(),
  getDayOfYear: dayOfYear,
  getHours: (local) => local.getUTCHours(),
  getMinutes: (local) => local.getUTCMinutes(),
  getSeconds: (local) => local.getUTCSeconds(),
  getMilliseconds: (local) => local.getUTCMilliseconds(),
};

const isoPattern = /^(\d{4}-\d\d-(\d\d))[T ](\d\d:\d\d(?::\d\d(?:\.\d+)?)?) ?(Z|[+-]\d\d(?::?\d\d)?)?$/i;

/** The zones that `Date.parse` recognizes in other formats, such as RFC 2822. */
const zonePattern = /\d.*(?<![a-z])(?:Z|UTC?|GMT|[ECMP][SD]T)(?![a-z])|:\d[\d.]*\s*(?:[AP]M\s*)?[+-]\d/i;

const zoneNamePattern = /(?<![a-z])(?:Z|UTC?|GMT|[ECMP][SD]T)(?![a-z])/gi;

/** An offset follows the time of day or the name of a zone. The group lacks the sign. */
const offsetPattern = /(?<=(?::\d[\d.]*|[AP]M|Z|UTC?|GMT|[ECMP][SD]T)\s*)[+-](\d[\d:]*)/i;

const clockPattern = /(\d+):(\d+)(?::(\d+)(?:\.\d+)?)?\s*(?:[AP]M)?/i;

/** `Date.parse` finds a date in almost any text with a number, so a year and a month are required. */
const datePattern = /^(?=.*\d{4}).*(?:\b(?:jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)|\d[-/.]\d+[-/.]\d)/i;

/** A date of numbers that does not begin with its year. Only the device's country decides what 01/05/2026 means. */
const yearLastPattern = /(?<![\d:])\d\d?(?:([-/. ]) ?\d\d?\1 ?\d{2,4}|[-/.]\d\d?[-/.]\d{4})(?![\d:])/;

/** Milliseconds since 1970, or NaN. A time without a zone is UTC. */
function parseTime(text: string): number {
  const [, date, day, time = "", zone = "Z"] = isoPattern.exec(text) ?? [];
  if (date !== undefined) {
    // Date.parse turns February 30 into a day of March.
    if (new Date(`${date}T00:00Z`).getUTCDate() !== Number(day)) return NaN;
    return Date.parse(`${date}T${time}Z`) - (zone.length === 1 ? 0 : (parseOffset(zone) ?? NaN));
  }
  if (text.length < 20 || text.length > 30 || !datePattern.test(text)) return NaN;
  if (yearLastPattern.test(text))
    throw withSummary(
      new RangeError('timestamp() cannot tell the day from the month; use time() with a format, such as "%d/%m/%Y"'),
    );
  const withoutComment = text.replace(/\(.*/s, "");
  if (!hasPossibleFields(withoutComment)) return NaN;
  return Date.parse(zonePattern.test(withoutComment) ? withoutComment : `${withoutComment} UTC`);
}

/** `Date.parse` carries a day into the next month, accepts any offset, and reads minute 60 as part of the date. */
function hasPossibleFields(text: string): boolean {
  const [, offset] = offsetPattern.exec(text) ?? [];
  if (offset !== undefined && parseOffset(offset.replace(/^\d(?=$|:|\d\d$)/, "0$&")) === null) return false;
  const local = text.replace(offsetPattern, " ");
  const [, hours = 0, minutes = 0, seconds = 0] = clockPattern.exec(local) ?? [];
  if (Number(hours) > 24 || Number(minutes) > 59 || Number(seconds) > 59) return false;
  const dateText = local.replace(clockPattern, " ").replace(zoneNamePattern, " ");
  const date = new Date(`${dateText} UTC`);
  const fields = [date.getUTCDate(), date.getUTCMonth() + 1, date.getUTCFullYear()].map((field) => field % 100);
  // Each number of the text must be a different field of the date.
  return Array.from(dateText.matchAll(/\d+/g), ([digits]) => Number(digits) % 100).every((number) => {
    const index = fields.indexOf(number);
    return index >= 0 && fields.splice(index, 1).length > 0;
  });
}

function timestampAt(nanoseconds: bigint | null, expected: string): Date {
  if (nanoseconds !== null && isTimestampInRange(nanoseconds)) return timestampOf(nanoseconds);
  throw new RangeError(`timestamp() requires ${expected}`);
}

function parseTimestamp(text: string): Date {
  const milliseconds = parseTime(text);
  const [, belowMillisecond = ""] = /:\d\d\.\d{3}(\d{1,6})/.exec(text) ?? [];
  const nanoseconds = Number.isNaN(milliseconds)
    ? null
    : BigInt(milliseconds) * nanosecondsPerMillisecond + BigInt(belowMillisecond.padEnd(6, "0"));
  return timestampAt(nanoseconds, "a string in ISO 8601 format");
}

/** Nanoseconds by unit. */
const units = {
  h: 3600n * nanosecondsPerSecond,
  m: 60n * nanosecondsPerSecond,
  s: nanosecondsPerSecond,
  ms: nanosecondsPerMillisecond,
  us: 1000n,
  µs: 1000n,
  ns: 1n,
} as const;

const durationPart = /(?=\.?\d)(\d*)(?:\.(\d*))?(h|ms|m|s|us|µs|ns)/gy;

/** Reads a duration such as `1h30m` or `-1.5s`. */
function parseDuration(text: string): Duration {
  if (text.length > durationCharactersMax) {
    throw new RangeError(`duration() takes at most ${durationCharactersMax} characters`);
  }
  const unsigned = text.replace(/^[+-]/, "");
  let [nanoseconds, length] = [0n, 0];
  for (const [part, whole = "", fraction = "", unit] of unsigned.matchAll(durationPart)) {
    nanoseconds += (BigInt(whole + fraction) * units[unit as keyof typeof units]) / 10n ** BigInt(fraction.length);
    length += part.length;
  }
  if (unsigned !== "0" && (length === 0 || length < unsigned.length)) {
    throw evaluationError("invalid_duration", `Invalid duration string: ${text}`);
  }
  return durationOf(text.startsWith("-") ? -nanoseconds : nanoseconds);
}

function formatDuration({ seconds, nanos }: Duration): string {
  const fraction = `.${String(Math.abs(nanos)).padStart(9, "0")}`.replace(/\.?0*$/, "");
  return `${seconds === 0n && nanos < 0 ? "-" : ""}${seconds}${fraction}s`;
}

export function timeFunctions(): Functions {
  const zones = new TimeZones();
  const fields = Object.entries(getters).flatMap(([name, get]): [string, Functions[string]][] => [
    [`${timestampKind}.${name}(): int`, (time: Date) => BigInt(get(time))],
    [
      `${timestampKind}.${name}(string): int`,
      (time: Date, zone: string) => BigInt(get(new Date(time.getTime() + zones.get(zone).offsetAt(time.getTime())))),
    ],
  ]);
  return {
    ...Object.fromEntries(fields),
    [`timestamp(string): ${timestampKind}`]: parseTimestamp,
    [`timestamp(int): ${timestampKind}`]: (seconds: bigint) =>
      timestampAt(seconds * nanosecondsPerSecond, "a valid integer unix timestamp"),
    [`timestamp(${timestampKind}): ${timestampKind}`]: (time: Date) => time,
    [`int(${timestampKind}): int`]: (time: Date) => BigInt(Math.floor(time.getTime() / 1000)),
    [`string(${timestampKind}): string`]: (time: Date) => time.toISOString(),
    [`duration(string): ${durationKind}`]: parseDuration,
    [`duration(${durationKind}): ${durationKind}`]: (duration: Duration) => duration,
    [`string(${durationKind}): string`]: formatDuration,
    [`${durationKind}.getHours(): int`]: (duration: Duration) => nanosecondsOf(duration) / units.h,
    [`${durationKind}.getMinutes(): int`]: (duration: Duration) => nanosecondsOf(duration) / units.m,
    [`${durationKind}.getSeconds(): int`]: (duration: Duration) => nanosecondsOf(duration) / units.s,
    [`${durationKind}.getMilliseconds(): int`]: (duration: Duration) => nanosecondsOf(duration) / units.ms,
  };
}
