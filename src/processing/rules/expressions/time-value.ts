// Reads the times that devices send. The result never depends on the time zone of the broker or of a server.

import { ExactNumber } from "../../../foundation/base/mod.ts";

/** A point in time, read from the value of an expression. */
export interface ParsedTime {
  /** Nanoseconds since 1970. */
  readonly nanoseconds: bigint;
  /** The smallest of these units that the value specifies, in nanoseconds: millisecond, microsecond or nanosecond. */
  readonly resolution: bigint;
  /** False for a date or a local time without an offset, which is read as UTC. */
  readonly hasZone: boolean;
}

export const nanosecondsPerMillisecond = 1_000_000n;

/**
 * A timestamp that keeps all digits of a device's time. It is written with its microseconds or nanoseconds.
 */
export class ExactTime extends Date implements ParsedTime {
  readonly nanoseconds: bigint;
  readonly resolution: bigint;
  readonly hasZone = true;
  /** Milliseconds east of UTC of the clock whose date the time stands for. Only a window's `zone` sets it. */
  readonly dateOffset: number;

  constructor({ nanoseconds, resolution }: Omit<ParsedTime, "hasZone">, dateOffset = 0) {
    super(Number(floorDivide(nanoseconds, nanosecondsPerMillisecond)));
    this.nanoseconds = nanoseconds;
    this.resolution = resolution;
    this.dateOffset = dateOffset;
  }

  override toISOString(): string {
    const text = super.toISOString();
    if (this.resolution === nanosecondsPerMillisecond) return text;
    const rest = String(this.nanoseconds - BigInt(this.getTime()) * nanosecondsPerMillisecond).padStart(6, "0");
    return `${text.slice(0, -1)}${this.resolution === 1n ? rest : rest.slice(0, 3)}Z`;
  }
}

/** Rounds toward negative infinity, so that times before 1970 have a positive fraction. */
function floorDivide(dividend: bigint, divisor: bigint): bigint {
  return dividend / divisor - (dividend % divisor < 0n ? 1n : 0n);
}

/**
 * Reads a timestamp, an RFC 3339 string, or an epoch in seconds to nanoseconds. Returns null for any other value.
 */
export function parseTime(value: unknown): ParsedTime | null {
  if (value instanceof ExactTime) return value;
  if (value instanceof Date) return timeAt(value.getTime(), "", { hasZone: true });
  const isNumber = typeof value === "number" || typeof value === "bigint" || value instanceof ExactNumber;
  if (!isNumber && typeof value !== "string") return null;
  const text = String(value).trim();
  return isAmbiguousNumber(text) ? null : (parseEpoch(text) ?? parseCalendarTime(text));
}

/**
 * True for twelve digits that are both epoch milliseconds before September 2001 and a date with a time of day:
 * YYMMDDhhmmss, DDMMYYhhmmss, MMDDYYhhmmss or YYYYMMDDhhmm. Fractions of a second may follow, with or without a point.
 */
export function isAmbiguousNumber(text: string): boolean {
  return /^\d{12}(?:\d{3}|\d{6}|\.\d+)?$/.test(text) && datedDigits.test(text.slice(0, 12));
}

const [monthDigits, dayDigits] = ["(?:0[1-9]|1[0-2])", "(?:0[1-9]|[12]\\d|3[01])"];
const minuteDigits = "(?:[01]\\d|2[0-3])[0-5]\\d";
const monthDay = monthDigits + dayDigits;
const shortDate = `(?:\\d\\d${monthDay}|(?:${dayDigits}${monthDigits}|${monthDay})\\d\\d)`;
const datedDigits = new RegExp(`^(?:${shortDate}${minuteDigits}[0-5]\\d|(?:19|20)\\d\\d${monthDay}${minuteDigits})$`);

/**
 * The number of digits identifies the unit: 9 or 10 for seconds, 12 or 13 for milliseconds, and so on. Each unit covers
 * the years 1973 to 2286. Smaller numbers are uptimes or come from a clock that was never set.
 */
const epochPattern = /^([1-9]\d{8,9})(\d{9}|\d{6}|\d{3}|)(?:\.(\d+))?$/;

function parseEpoch(text: string): ParsedTime | null {
  const match = epochPattern.exec(text);
  if (match === null) return null;
  const [, seconds = "", subseconds = "", fraction = ""] = match;
  return timeAt(Number(seconds) * 1000, subseconds + fraction, { hasZone: true });
}

/** RFC 3339 and the variants of ISO 8601 that SQL databases accept. The year always comes first. */
const calendarPattern = new RegExp(
  String.raw`^(\d{4})[-/.](\d\d?)[-/.](\d\d?)(?:(?:T| +)(\d\d?):(\d\d?)(?::(\d\d?)(?:[.,](\d+))?)?` +
    String.raw` *(Z|UTC|GMT|[+-](?:[01]\d|2[0-3])(?::?[0-5]\d)?)?)?$`,
  "i",
);

/** The same without separators: 20260501, 20260501120000 or 20260501T120000Z. No epoch time has 8 or 14 digits. */
const compactPattern = /^((?:19|20)\d\d)(\d\d)(\d\d)(?:T?(\d\d)(\d\d)(\d\d)(?:\.(\d+))?(Z|[+-][01]\d[0-5]\d)?)?$/;

function parseCalendarTime(text: string): ParsedTime | null {
  const match = calendarPattern.exec(text) ?? compactPattern.exec(text);
  if (match === null) return null;
  const [, year = "", month = "", day = "", hour = "0", minute = "0", second = "0", fraction = "", zone] = match;
  const date = new Date(0);
  date.setUTCFullYear(Number(year), Number(month) - 1, Number(day));
  // Date turns February 30 into a day of March.
  if (date.getUTCMonth() !== Number(month) - 1) return null;
  // Second 60 is a leap second, which epoch time counts as the next second. In any zone, it ends a quarter hour.
  if (Number(hour) > 23 || Number(minute) > 59 || Number(second) > (Number(minute) % 15 === 14 ? 60 : 59)) return null;
  date.setUTCHours(Number(hour), Number(minute) - offsetMinutes(zone ?? ""), Number(second));
  return timeAt(date.getTime(), fraction, { hasZone: zone !== undefined });
}

function offsetMinutes(zone: string): number {
  const [, sign, hours = "0", minutes = "0"] = /^([+-])(\d\d):?(\d\d)?$/.exec(zone) ?? [];
  return (sign === "-" ? -1 : 1) * (Number(hours) * 60 + Number(minutes));
}

/** @param fraction decimal digits of a second, added to `milliseconds` */
function timeAt(milliseconds: number, fraction: string, { hasZone }: Pick<ParsedTime, "hasZone">): ParsedTime {
  const whole = BigInt(milliseconds) * nanosecondsPerMillisecond;
  const nanoseconds = fraction === "" ? whole : whole + BigInt(fraction.slice(0, 9).padEnd(9, "0"));
  if (fraction.length <= 3) return { nanoseconds, resolution: nanosecondsPerMillisecond, hasZone };
  return { nanoseconds, resolution: fraction.length <= 6 ? 1000n : 1n, hasZone };
}
