// The content of a topic's messages: their fields, and the changes between two messages.
import type { ApiSchemas } from "../../../src/http/api-types.ts";
import { bytesOf, hexLinesOf, type JsonLine, jsonLinesOf, numberOf, textOf, wholePayload } from "./payload.ts";

/** A message of the topic explorer. */
export type Message = ApiSchemas["TopicDetail"]["messages"][number];

/** Formats a message's decoded value or JSON payload. A plain number with a unit counts as a single value. */
export function linesOf(message: Message): readonly JsonLine[] | null {
  const text = message.decoded?.json ?? (message.truncated ? null : textOf(message));
  if (text === null) return null;
  const plain = { depth: 0, key: null, token: text.trim(), path: wholePayload, hasComma: false };
  return jsonLinesOf(text) ?? (numberOf(text) === null ? null : [plain]);
}

/** The values of a message by their paths. */
export function valuesOf(lines: readonly JsonLine[]): Map<string, string> {
  return new Map(lines.flatMap(({ path, token }) => (path === null ? [] : [[path, token] as const])));
}

const lastNumbers = new WeakMap<Message, { readonly path: string; readonly value: number | null }>();

/** The number at a path. It is cached, because a plot reads the whole history after each message. */
export function numberAt(message: Message, path: string): number | null {
  const known = lastNumbers.get(message);
  if (known?.path === path) return known.value;
  const value = numberOf(linesOf(message)?.findLast((line) => line.path === path)?.token ?? "");
  lastNumbers.set(message, { path, value });
  return value;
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
