import { isUtf8 } from "node:buffer";
import * as nodeModule from "node:module";
import { compileFunction } from "node:vm";
import { withoutWarnings } from "../platform/without-warnings.ts";
import { decodeText, encodingOf, notUtf8, undecodable } from "./text-file.ts";

/**
 * Text that only a comment can contain. It ends each kind of string, template and regular expression, and then has a
 * null character, which is a syntax error in code. The first space completes a preceding escape.
 */
const probe = " \0\"\0'\0`\0]/\0";

/** For JavaScript, TypeScript or JSON: names the first line with an invalid byte outside comments, and the cure. */
export function codeEncodingProblemOf(bytes: Uint8Array): string | null {
  // Valid code may contain the replacement character itself.
  if (isUtf8(bytes)) return null;
  // Node.js reads no UTF-16.
  if (encodingOf(bytes) !== "utf-8") return `line 1: ${notUtf8}`;
  const parts = decodeText(bytes).split(undecodable);
  const areInComments = (count: number): boolean =>
    parses([parts.slice(0, count + 1).join(probe), ...parts.slice(count + 1)].join("_"));
  let [harmless, harmful] = [0, parts.length - 1];
  if (areInComments(harmful)) return null;
  while (harmful - harmless > 1) {
    const middle = (harmless + harmful) >> 1;
    if (areInComments(middle)) harmless = middle;
    else harmful = middle;
  }
  return `line ${parts.slice(0, harmful).join("").split("\n").length}: ${notUtf8}`;
}

/** Asks the parsers of Node.js, which run nothing. */
function parses(code: string): boolean {
  try {
    compileFunction(code);
    return true;
  } catch {
    // The code may be an ECMAScript module, or TypeScript.
  }
  try {
    withoutWarnings(() => nodeModule.stripTypeScriptTypes(code));
    return true;
  } catch (error) {
    // Such syntax is valid, and a loader of the application may support it.
    return (error as NodeJS.ErrnoException).code === "ERR_UNSUPPORTED_TYPESCRIPT_SYNTAX";
  }
}
