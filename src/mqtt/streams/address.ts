// The position in a filter of the form `$stream/NAME[@POSITION][/FILTER]`.
import type { StreamPosition } from "../../storage/store/mod.ts";

/** A position with `since` as wall clock milliseconds, or the reason why the text is not a position. */
export type PositionResult =
  | { readonly ok: true; readonly position: StreamPosition }
  | { readonly ok: false; readonly error: string };

const unitMilliseconds: Readonly<Record<string, number>> = { s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 };
const timePattern = /^(\d{4}-\d\d-\d\d)(?:T(?:[01]\d|2[0-3]):\d\d(?::\d\d(?:\.\d{1,9})?)?(?:Z|[+-]\d\d:\d\d))?$/;

/**
 * Parses `earliest`, `latest`, `last-per-topic`, `offset:N`, `last:N`, `since:TIME` or `since:DURATION`.
 * @param now wall clock milliseconds
 */
export function parsePosition(text: string, now: number): PositionResult {
  if (text === "earliest" || text === "latest" || text === "last-per-topic")
    return { ok: true, position: { kind: text } };
  const [, kind, value = ""] = /^(offset|last|since):(.*)$/s.exec(text) ?? [];
  if (kind === undefined) return invalid("expected earliest, latest, last-per-topic, offset:N, last:N or since:TIME");
  if (kind === "since") {
    const time = parseTime(value, now);
    // An age is measured in store time, like the age limit of a stream.
    const timestamp = time !== null && timePattern.test(value) ? { timestamp: time } : {};
    if (time !== null) return { ok: true, position: { kind, time, ...timestamp } };
    return invalid(
      "since: expects a time with a zone, such as 2026-01-01T00:00:00Z, or an age, such as 15m (s, m, h, d)",
    );
  }
  if (!/^\d{1,15}$/.test(value)) return invalid(`${kind}: expects an integer of at most 15 digits`);
  const number = Number(value);
  return { ok: true, position: kind === "last" ? { kind, count: number } : { kind: "offset", offset: number } };
}

/** Separates the option `,marker` from the position in a reader's filter. */
export function splitMarker(text: string | null): { readonly position: string | null; readonly hasMarker: boolean } {
  const position = text?.replace(/,marker$/, "") ?? null;
  return { position, hasMarker: position !== text };
}

/** Parses the user property `stream-offset`, in which a bare number is a Unix time in microseconds. */
export function parseOffsetProperty(text: string, now: number): PositionResult {
  if (!/^\d{1,19}$/.test(text)) return parsePosition(text, now);
  const time = Number(BigInt(text) / 1000n);
  return { ok: true, position: { kind: "since", time, timestamp: time } };
}

function parseTime(text: string, now: number): number | null {
  const [, count, unit = ""] = /^(\d{1,9})([smhd])$/.exec(text) ?? [];
  if (count !== undefined) return now - Number(count) * (unitMilliseconds[unit] ?? 0);
  const day = timePattern.exec(text)?.[1];
  const time = Date.parse(text);
  if (day === undefined || Number.isNaN(time)) return null;
  // Date.parse turns February 30 into a day in March.
  return new Date(day).toISOString().startsWith(day) ? time : null;
}

function invalid(reason: string): PositionResult {
  return { ok: false, error: `invalid stream position: ${reason}` };
}
