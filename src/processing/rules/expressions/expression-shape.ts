import type { ASTNode } from "@marcbachmann/cel-js";

import { loops } from "./logic.ts";
import type { Patterns } from "./patterns.ts";
import { childrenOf } from "./syntax-tree.ts";

/**
 * Rejects expressions that a message could make very slow: a nested loop takes quadratic time, and a loop over client
 * data could compile a pattern for each element. Compiles the constant patterns.
 * @param range the list of the enclosing loop
 * @throws TypeError
 */
export function checkShape(node: ASTNode, patterns: Patterns, range: ASTNode | null = null): void {
  const children = childrenOf(node);
  const name = node.op === "call" || node.op === "rcall" ? node.args[0] : "";
  const [first, pattern] = children;
  if (name === "matches" && pattern !== undefined) {
    if (pattern.op === "value" && typeof pattern.args === "string") patterns.addConstant(pattern.args);
    else if (range !== null && range.op !== "list") {
      throw new TypeError('in a loop over message data, matches() takes a pattern in quotes, such as x.matches("^a")');
    }
  }
  const isLoop = node.op === "rcall" && loops.has(name);
  if (isLoop && range !== null) throw new TypeError(`${name}() cannot be nested in another loop`);
  for (const child of children) checkShape(child, patterns, isLoop && child !== first ? first : range);
}
