import { isUtf8 } from "node:buffer";
import type { Logger } from "../logging/log.ts";

/** Decodes UTF-8, and each run of non-ASCII bytes that is not valid UTF-8 with `fallback`. */
function decodeMixed(bytes: Buffer, fallback: (run: Buffer) => string): string {
  if (isUtf8(bytes)) return bytes.toString("utf8");
  return bytes.toString("latin1").replaceAll(/[\x80-\xff]+/g, (characters) => {
    const run = Buffer.from(characters, "latin1");
    return isUtf8(run) ? run.toString("utf8") : fallback(run);
  });
}

/** Decodes UTF-8, and reads invalid bytes as Windows-1252, which contains all printable characters of Latin-1. */
export function decodeWithLatin1(bytes: Buffer): string {
  return decodeMixed(bytes, (run) => new TextDecoder("windows-1252").decode(run));
}

/** An invalid byte is represented by the lone surrogate at this offset, which no valid UTF-8 decodes to (PEP 383). */
const escapeOffset = 0xdc00;

/** Decodes UTF-8 so that {@link encodeLossless} restores the same bytes, including invalid ones. */
export function decodeLossless(bytes: Buffer): string {
  return decodeMixed(bytes, (run) => Array.from(run, (byte) => String.fromCharCode(escapeOffset + byte)).join(""));
}

/** The inverse of {@link decodeLossless}. */
export function encodeLossless(text: string): Buffer {
  // The capture group puts the escaped runs at the odd indexes.
  const parts = text.split(/([\udc80-\udcff]+)/u);
  return Buffer.concat(
    parts.map((part, index) =>
      index % 2 === 0 ? Buffer.from(part) : Buffer.from(Array.from(part, (unit) => unit.charCodeAt(0) - escapeOffset)),
    ),
  );
}

/** Line numbers that one warning lists. */
const listedLinesMax = 20;

/** Logs one warning for the lines of a file that are not UTF-8, if there are any. It never includes their text. */
export function warnOfInvalidLines(logger: Logger, message: string, file: string, lines: readonly number[]): void {
  if (lines.length === 0) return;
  logger.warn(message, { file, count: lines.length, lines: lines.slice(0, listedLinesMax).join(", ") });
}
