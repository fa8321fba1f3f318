// Literals that the CEL library reads differently from the specification.
import { type ASTNode, parse } from "@marcbachmann/cel-js";

import { isInt64 } from "./numbers.ts";
import { childrenOf, variablesOf } from "./syntax-tree.ts";

/** The value of a literal, including a negative integer; undefined for any other node. */
export function literalOf(node: ASTNode): unknown {
  if (node.op === "-_")
    return node.args.op === "value" && typeof node.args.args === "bigint" ? -node.args.args : undefined;
  if (node.op !== "value") return undefined;
  if (!(node.args instanceof Uint8Array)) return node.args;
  // A character in a bytes literal stands for its UTF-8 encoding. The library keeps only its lowest byte.
  const escaped = node.input.slice(node.start, node.end).replaceAll(/\P{ASCII}+/gu, (text) =>
    Buffer.from(text)
      .toString("hex")
      .replaceAll(/../g, String.raw`\x$&`),
  );
  return parse(escaped).ast.args;
}

const binaryOperators: ReadonlySet<string> = new Set("== != < <= > >= in + - * / %".split(" "));

/**
 * Rejects integer literals beyond 64 bits, except next to message data, because a JSON integer may have any size.
 * @throws TypeError
 */
export function checkIntegers(node: ASTNode): void {
  const value = literalOf(node);
  if (typeof value === "bigint") {
    if (isInt64(value)) return;
    throw new TypeError("an integer is outside the 64-bit range; write it as a double, such as 1e20");
  }
  const hasData = binaryOperators.has(node.op) && variablesOf(node).length > 0;
  for (const child of childrenOf(node)) if (!(hasData && isLiteral(child))) checkIntegers(child);
}

function isLiteral(node: ASTNode): boolean {
  return node.op === "list" ? node.args.every(isLiteral) : literalOf(node) !== undefined;
}
