// The content of a topic's messages: their fields, and the changes between two messages.
import type { ApiSchemas } from "../../../src/admin/http/api-types.ts";
import { bytesOf, hexLinesOf, type JsonLine, jsonLinesOf, plotValueOf, textOf, wholePayload } from "./payload.ts";

/** Messages that were not recorded. During an interruption, the broker did not count them either. */
export type Gap = { readonly kind: "skipped"; readonly count: number } | { readonly kind: "interrupted" };

/** A message of the topic explorer. */
export type Message = ApiSchemas["TopicDetail"]["messages"][number] & { readonly gapBefore?: Gap | undefined };

/** Formats a message's decoded value or JSON payload. A plain number or boolean counts as a single value. */
export function linesOf(message: Message): readonly JsonLine[] | null {
  const text = message.decoded?.json ?? (message.truncated ? null : textOf(message));
  if (text === null) return null;
  const plain = { depth: 0, key: null, token: text.trim(), path: wholePayload, hasComma: false };
  return jsonLinesOf(text) ?? (plotValueOf(text) === null ? null : [plain]);
}

/** The values of a message by their paths. */
export function valuesOf(lines: readonly JsonLine[]): Map<string, string> {
  return new Map(lines.flatMap(({ path, token }) => (path === null ? [] : [[path, token] as const])));
}

/** Cached, because a plot reads the whole history after each message. Undefined: the message lacks the field. */
const tokens = new WeakMap<Message, Map<string, string | undefined>>();

function tokenAt(message: Message, path: string): string | undefined {
  const known = tokens.get(message) ?? new Map<string, string | undefined>();
  tokens.set(message, known);
  if (!known.has(path)) known.set(path, linesOf(message)?.findLast((line) => line.path === path)?.token);
  return known.get(path);
}

/** A value of a plotted field. */
export interface FieldPoint {
  /** Seconds since the Unix epoch. */
  readonly time: number;
  /** Null interrupts the line, because messages are missing. */
  readonly value: number | null;
  /** The value as it was written. */
  readonly token: string;
}

/** Returns the values of a field in order of time. Messages without the field are left out. */
export function pointsOf(messages: readonly Message[], path: string): FieldPoint[] {
  const points: FieldPoint[] = [];
  let hasGap = false;
  for (const message of messages.toSorted((a, b) => Date.parse(a.time) - Date.parse(b.time))) {
    const token = tokenAt(message, path) ?? "";
    const [time, value, previous] = [Date.parse(message.time) / 1000, plotValueOf(token), points.at(-1)];
    hasGap ||= message.gapBefore !== undefined;
    if (value === null) continue;
    if (hasGap && previous !== undefined) points.push({ time: (previous.time + time) / 2, value: null, token: "" });
    hasGap = false;
    points.push({ time, value, token });
  }
  return points;
}

/** True if the payload or its decoded value contains a text, ignoring case. */
export function containsText(message: Message, text: string): boolean {
  const payload = message.encoding === "base64" ? new TextDecoder().decode(bytesOf(message)) : message.payload;
  return [payload, message.decoded?.json].some(
    (content) => content?.toLowerCase().includes(text.toLowerCase()) === true,
  );
}

/** A field, line or row of bytes that differs. A side is undefined if its message lacks the part. */
export interface Change {
  readonly place: string;
  readonly before: string | undefined;
  readonly after: string | undefined;
}

/** Bytes of two binary messages that are compared. */
export const comparedBytesMax = 65_536;

/** Compares JSON by field, text by line number, and other payloads by offset. */
export function changesOf(previous: Message, next: Message): { kind: "field" | "line" | "offset"; changes: Change[] } {
  const pair = [previous, next];
  const json = pair.map(linesOf).filter((lines) => lines !== null);
  const text = pair.map(textOf).filter((content) => content !== null);
  const kind = json.length === 2 ? "field" : text.length === 2 ? "line" : "offset";
  const [before, after] = {
    field: () => json.map(valuesOf),
    line: () => text.map((content) => new Map(content.split("\n").map((line, at) => [String(at + 1), line]))),
    offset: () => pair.map((message) => new Map(hexLinesOf(bytesOf(message).subarray(0, comparedBytesMax), 8))),
  }[kind]() as [Map<string, string>, Map<string, string>];
  const changes = [...new Set([...after.keys(), ...before.keys()])]
    .map((place) => ({ place, before: before.get(place), after: after.get(place) }))
    .filter((change) => change.before !== change.after);
  return { kind, changes };
}
