/** Accepts the deviations from JSON that are common in the output of C, Python and Arduino firmware. */

/** A string, which may be unterminated, or a literal such as `NaN`, `-nan`, `inf` or `-Infinity`. */
const stringOrNonFinite = /"[^"\\]*(?:\\[^]?[^"\\]*)*"?|(?<=^|[ \t\r\n,:[])[+-]?(?:nan|inf(?:inity)?)\b/gi;

/** Removes the terminator of a C string, and padding with NUL. */
export function withoutTrailingNuls(text: string): string {
  let end = text.length;
  for (let at = end - 1; at >= 0 && "\0 \t\r\n".includes(text.charAt(at)); at--) if (text[at] === "\0") end = at;
  return text.slice(0, end);
}

/** Removes trailing NULs, and replaces NaN and infinities by null. Valid JSON is returned unchanged. */
export function repairedJson(text: string): string {
  return withoutTrailingNuls(text).replaceAll(stringOrNonFinite, (token) => (token.startsWith('"') ? token : "null"));
}
