// The string functions of CEL and of its strings extension. Sizes and positions count code points, not UTF-16 units.
import { evaluationError } from "./evaluation-error.ts";
import type { Functions } from "./function-table.ts";

/**
 * Maximum length of a result of `replace`, unless the result is at most {@link growthMax} times as long as the input.
 */
const replacedMax = 1024 * 1024;
const growthMax = 4;

const surrogate = /[\ud800-\udfff]/;
const whiteSpace = /\p{White_Space}/u;

function unitsAt(text: string, offset: number): number {
  return (text.codePointAt(offset) ?? 0) > 0xffff ? 2 : 1;
}

function sizeOf(text: string): bigint {
  if (!surrogate.test(text)) return BigInt(text.length);
  let size = 0;
  for (let offset = 0; offset < text.length; offset += unitsAt(text, offset)) size++;
  return BigInt(size);
}

/** The UTF-16 offset of a position, which may be the end of the text. */
function offsetOf(text: string, position: bigint): number {
  let [offset, left] = [0, Number(position)];
  for (; left > 0 && offset < text.length; left--) offset += unitsAt(text, offset);
  if (left === 0) return offset;
  throw outOfRange();
}

function outOfRange(): Error {
  return evaluationError("index_out_of_range", "string index out of range");
}

function positionOf(text: string, offset: number): bigint {
  return offset < 0 ? -1n : sizeOf(text.slice(0, offset));
}

function substring(text: string, start: bigint, end: bigint): string {
  if (end < start) throw outOfRange();
  return text.slice(offsetOf(text, start), offsetOf(text, end));
}

function split(text: string, separator: string, limit: bigint = -1n): readonly string[] {
  if (limit === 0n) return [];
  const parts = separator === "" ? Array.from(text) : text.split(separator);
  if (limit < 0n || parts.length <= limit) return parts;
  return [...parts.slice(0, Number(limit) - 1), parts.slice(Number(limit) - 1).join(separator)];
}

function join(list: readonly unknown[], separator: string = ""): string {
  if (list.every((element) => typeof element === "string")) return list.join(separator);
  throw evaluationError("invalid_list_element_type", "join(): the list must contain only strings");
}

/** `String.prototype.trim` removes U+FEFF and keeps U+0085. */
function trim(text: string): string {
  let [start, end] = [0, text.length];
  while (start < end && whiteSpace.test(text.charAt(start))) start++;
  while (start < end && whiteSpace.test(text.charAt(end - 1))) end--;
  return text.slice(start, end);
}

/** @throws RangeError if the result is too long, because a crafted message could otherwise exhaust memory */
function replace(text: string, from: string, to: string): string {
  const parts = from === "" ? ["", ...Array.from(text), ""] : text.split(from);
  const isGrowing = to.length > growthMax * from.length;
  if (isGrowing && (parts.length - 1) * to.length > Math.max(replacedMax, growthMax * text.length)) {
    throw new RangeError(`replace() would produce a string of more than ${replacedMax} characters`);
  }
  return parts.join(to);
}

export const stringFunctions: Functions = {
  "size(string): int": sizeOf,
  "string.size(): int": sizeOf,
  "string.startsWith(string): bool": (text: string, part: string) => text.startsWith(part),
  "string.endsWith(string): bool": (text: string, part: string) => text.endsWith(part),
  "string.contains(string): bool": (text: string, part: string) => text.includes(part),
  "string.lowerAscii(): string": (text: string) => text.replaceAll(/[A-Z]+/g, (run) => run.toLowerCase()),
  "string.upperAscii(): string": (text: string) => text.replaceAll(/[a-z]+/g, (run) => run.toUpperCase()),
  "string.lowerCase(): string": (text: string) => text.toLowerCase(),
  "string.upperCase(): string": (text: string) => text.toUpperCase(),
  "string.trim(): string": trim,
  "string.indexOf(string): int": (text: string, part: string) => positionOf(text, text.indexOf(part)),
  "string.indexOf(string, int): int": (text: string, part: string, from: bigint) =>
    positionOf(text, text.indexOf(part, offsetOf(text, from))),
  "string.lastIndexOf(string): int": (text: string, part: string) => positionOf(text, text.lastIndexOf(part)),
  "string.lastIndexOf(string, int): int": (text: string, part: string, from: bigint) =>
    positionOf(text, text.lastIndexOf(part, offsetOf(text, from))),
  "string.substring(int): string": (text: string, start: bigint) => text.slice(offsetOf(text, start)),
  "string.substring(int, int): string": substring,
  "string.split(string): list<string>": split,
  "string.split(string, int): list<string>": split,
  "string.replace(string, string): string": replace,
  "list<string>.join(): string": join,
  "list<string>.join(string): string": join,
};
