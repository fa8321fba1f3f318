import type { ASTNode } from "@marcbachmann/cel-js";

/** The direct subexpressions of a node. The receiver of a method call comes first. */
export function childrenOf(node: ASTNode): readonly ASTNode[] {
  if (node.op === "value" || node.op === "id") return [];
  const parts: readonly unknown[] = [node.args].flat(2);
  return parts.filter((part): part is ASTNode => typeof part === "object" && part !== null);
}

/** A node and all nodes below it. */
export function nodesOf(root: ASTNode): ASTNode[] {
  return [root, ...childrenOf(root).flatMap(nodesOf)];
}

/** The distinct identifiers in an expression, including loop variables. */
export function variablesOf(root: ASTNode): string[] {
  return [...new Set(nodesOf(root).flatMap((node) => (node.op === "id" ? [node.args] : [])))];
}

/** The string literal with which a concatenation starts; empty if there is none. */
export function prefixOf(node: ASTNode): string {
  if (node.op === "+") return prefixOf(node.args[0]);
  return node.op === "value" && typeof node.args === "string" ? node.args : "";
}
