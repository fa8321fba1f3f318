import { isUtf8 } from "node:buffer";
import { decodeText, encodingOf, encodingProblemOf, notUtf8 } from "./text-file.ts";

/** Escapes and quoted text, in which no comment begins, and in the group a comment. */
const token = /\\.|"(?:\\[^]|[^"\\\n])*"|'(?:\\[^]|[^'\\\n])*'|`(?:\\[^]|[^`\\])*`|(\/\/.*|\/\*[^]*?\*\/)/g;

/** For JavaScript, TypeScript or JSON: names the first line with an invalid byte outside comments, and the cure. */
export function codeEncodingProblemOf(bytes: Uint8Array): string | null {
  // Valid code may contain the replacement character itself.
  if (isUtf8(bytes)) return null;
  // Node.js reads no UTF-16.
  if (encodingOf(bytes) !== "utf-8") return `line 1: ${notUtf8}`;
  return encodingProblemOf(
    decodeText(bytes).replaceAll(token, (text, comment?: string) => comment?.replaceAll(/[^\n]/g, "") ?? text),
  );
}
