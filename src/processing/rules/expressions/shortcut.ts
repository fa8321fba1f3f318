import type { ASTNode } from "@marcbachmann/cel-js";
import type { MessageNames } from "./message-names.ts";
import { PayloadMember } from "./payload-member.ts";

/**
 * A fast path for an expression. Returns undefined if the message has unexpected types, in which case the caller falls
 * back to the evaluator.
 */
export type Shortcut = (names: MessageNames) => unknown;

/**
 * Builds a fast path for the most common conditions: payload keys and string variables, comparisons of them with a
 * literal, and boolean combinations of such comparisons. Returns null for any other expression.
 */
export function shortcutFor(root: ASTNode): Shortcut | null {
  switch (root.op) {
    case "&&":
    case "||":
      return combination(root.op, root.args);
    case "!_": {
      const inner = shortcutFor(root.args);
      return inner === null ? null : (names) => negated(inner(names));
    }
    case "==":
    case "!=":
    case "<":
    case "<=":
    case ">":
    case ">=":
      return comparison(root.op, root.args);
    default:
      return valueOf(root);
  }
}

function negated(value: unknown): boolean | undefined {
  return typeof value === "boolean" ? !value : undefined;
}

function combination(operator: "&&" | "||", [first, second]: readonly [ASTNode, ASTNode]): Shortcut | null {
  const [left, right] = [shortcutFor(first), shortcutFor(second)];
  if (left === null || right === null) return null;
  const decided = operator === "||";
  return (names) => {
    const one = left(names);
    if (one === decided) return decided;
    if (one !== !decided) return undefined;
    const other = right(names);
    return typeof other === "boolean" ? other : undefined;
  };
}

type Comparison = "==" | "!=" | "<" | "<=" | ">" | ">=";

function comparison(operator: Comparison, [left, right]: readonly [ASTNode, ASTNode]): Shortcut | null {
  const value = valueOf(left);
  const constant = constantOf(right);
  if (value === null || constant === null) return null;
  if (typeof constant === "string") {
    if (operator !== "==" && operator !== "!=") return null;
    const expected = operator === "==";
    return (names) => {
      const found = value(names);
      return typeof found === "string" ? (found === constant) === expected : undefined;
    };
  }
  const isTrue = tests[operator];
  return (names) => {
    const found = value(names);
    return typeof found === "number" ? isTrue(found, constant) : undefined;
  };
}

const tests: Readonly<Record<Comparison, (found: number, limit: number) => boolean>> = {
  "==": (found, limit) => found === limit,
  "!=": (found, limit) => found !== limit,
  "<": (found, limit) => found < limit,
  "<=": (found, limit) => found <= limit,
  ">": (found, limit) => found > limit,
  ">=": (found, limit) => found >= limit,
};

/** The value of a number or string literal. */
function constantOf(node: ASTNode): number | string | null {
  if (node.op === "-_") {
    const positive = constantOf(node.args);
    return typeof positive === "number" ? -positive : null;
  }
  if (node.op !== "value") return null;
  const { args: value } = node;
  if (typeof value === "bigint") return Number.isSafeInteger(Number(value)) ? Number(value) : null;
  return typeof value === "number" || typeof value === "string" ? value : null;
}

/** String variables that every message has. */
const texts = ["topic", "text", "clientId", "userName", "tenant"] as const;

function valueOf(node: ASTNode): Shortcut | null {
  if (node.op === "id") {
    const name = texts.find((text) => text === node.args);
    if (name === undefined) return null;
    // After a `select`, this name may hold any type.
    return (names) => (typeof names[name] === "string" ? names[name] : undefined);
  }
  const keys = keysOf(node);
  if (keys === null || keys.length === 0) return null;
  const member = new PayloadMember(keys);
  return (names) => names.findMember(member);
}

/** The keys of a path such as `payload.a.b`; null for any other node. */
function keysOf(node: ASTNode): string[] | null {
  if (node.op === "id") return node.args === "payload" ? [] : null;
  if (node.op !== ".") return null;
  const [left, key] = node.args;
  const keys = keysOf(left);
  keys?.push(key);
  return keys;
}
