/** How the keys of a `select` become names. A selected key hides a built-in name `x`, which stays available as `_x`. */
import type { ASTNode } from "@marcbachmann/cel-js";

import { namesOfMessage } from "./message-names.ts";
import { childrenOf, nodesOf } from "./syntax-tree.ts";

/** Constants of CEL. A variable cannot have such a name, so it is registered under another one. */
const typeNames: ReadonlySet<string> = new Set("bool bytes double int list map string type uint".split(" "));

/** Macros whose first argument declares a variable. */
const binders: ReadonlySet<string> = new Set(["all", "exists", "exists_one", "map", "filter", "bind"]);

/** The variable that holds the value of a selected key. */
export function variableOf(key: string): string {
  return typeNames.has(key) ? `selected ${key}` : key;
}

/** The other name of the built-in name that a selected key hides; null if the key hides none. */
export function aliasOf(key: string): string | null {
  return Object.hasOwn(namesOfMessage, key) ? `_${key}` : null;
}

/** Makes names such as `type` refer to the selected keys, except in a comparison such as `type(x) == string`. */
export function renameSelected(root: ASTNode, keys: readonly string[]): void {
  const renamed = new Set(keys.filter((key) => typeNames.has(key)));
  if (renamed.size === 0) return;
  const nodes = nodesOf(root);
  const types = new Set<ASTNode>();
  for (const node of nodes) {
    const variable = node.op === "rcall" && binders.has(node.args[0]) ? node.args[2][0] : undefined;
    if (variable?.op === "id") renamed.delete(variable.args);
    const operands = node.op === "==" || node.op === "!=" || node.op === "in" ? childrenOf(node) : [];
    if (!operands.some(isTypeCall)) continue;
    for (const type of operands.filter((operand) => !isTypeCall(operand)).flatMap(nodesOf)) types.add(type);
  }
  for (const node of nodes) {
    if (node.op === "id" && renamed.has(node.args) && !types.has(node)) {
      Object.assign(node, { args: variableOf(node.args) });
    }
  }
}

function isTypeCall(node: ASTNode): boolean {
  return node.op === "call" && node.args[0] === "type";
}
