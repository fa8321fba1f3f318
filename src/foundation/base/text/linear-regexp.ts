/** Regular expressions that run on client data. RE2 matches in linear time, so no input can stall a thread. */
import { createRequire } from "node:module";
import type { RE2JS } from "re2js";

import { toRe2Syntax } from "./pattern-syntax.ts";

// Loaded with the first pattern: most brokers have none.
const load = createRequire(import.meta.url);

/** @throws SyntaxError the pattern is invalid, or cannot be matched in linear time */
export function compileRe2(pattern: string): RE2JS {
  const { RE2JS: engine } = load("re2js") as { readonly RE2JS: typeof RE2JS };
  return engine.compile(engine.translateRegExp(toRe2Syntax(pattern)));
}

/** A RegExp without the flags `g` and `y`. `test` and `String.replace` call `exec`, which runs on RE2. */
class LinearRegExp extends RegExp {
  readonly #compiled: RE2JS;

  constructor(pattern: string, compiled: RE2JS) {
    super(pattern, "u");
    this.#compiled = compiled;
  }

  override test(text: string): boolean {
    return this.#compiled.test(text);
  }

  override exec(text: string): RegExpExecArray | null {
    return this.#compiled.exec(text) as RegExpExecArray | null;
  }
}

/**
 * Compiles a JavaScript pattern (flag `u`) for options that have always accepted the whole JavaScript syntax. A pattern
 * that RE2 cannot run, such as one with lookaround, stays on the backtracking engine, and `isLinear` is false.
 * @throws SyntaxError the pattern is not valid JavaScript
 */
export function compileRegExp(pattern: string): { readonly regExp: RegExp; readonly isLinear: boolean } {
  try {
    return { regExp: new LinearRegExp(pattern, compileRe2(pattern)), isLinear: true };
  } catch {
    // If the pattern is invalid, the next line reports why.
    return { regExp: new RegExp(pattern, "u"), isLinear: false };
  }
}
