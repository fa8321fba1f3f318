/**
 * Compiles a type-checked syntax tree into closures. The CEL library only parses and checks expressions: its evaluator
 * takes the type of a map from the `constructor` property and from the first entry, which a client both controls.
 */
import { type ASTNode, type BinaryOperator, Optional } from "@marcbachmann/cel-js";

import { calculate, negated } from "./arithmetic.ts";
import { compare, isEqual, isIn } from "./comparisons.ts";
import { evaluationError } from "./evaluation-error.ts";
import type { CallForm, FunctionTable } from "./function-table.ts";
import { literalOf } from "./literals.ts";
import { booleanOf, type Evaluate, type Local, logical, loops } from "./logic.ts";
import { mapOf, member, optionalMember } from "./members.ts";
import type { MessageNames } from "./message-names.ts";
import { durationKind, kindOf, timestampKind, typeOf, TypeValue } from "./value-kinds.ts";

const operators: Readonly<Record<BinaryOperator | "[]" | "[?]", (left: unknown, right: unknown) => unknown>> = {
  "==": isEqual,
  "!=": (left, right) => !isEqual(left, right),
  "<": (left, right) => compare(left, "<", right) < 0,
  "<=": (left, right) => compare(left, "<=", right) <= 0,
  ">": (left, right) => compare(left, ">", right) > 0,
  ">=": (left, right) => compare(left, ">=", right) >= 0,
  in: isIn,
  "+": (left, right) => calculate(left, "+", right),
  "-": (left, right) => calculate(left, "-", right),
  "*": (left, right) => calculate(left, "*", right),
  "/": (left, right) => calculate(left, "/", right),
  "%": (left, right) => calculate(left, "%", right),
  "[]": member,
  "[?]": optionalMember,
};

const constants: ReadonlyMap<string, unknown> = new Map<string, unknown>([
  ..."bool bytes double int list map null_type string type uint"
    .split(" ")
    .map((name) => [name, new TypeValue(name)] as const),
  ["google", { protobuf: { Timestamp: new TypeValue(timestampKind), Duration: new TypeValue(durationKind) } }],
]);

/** Compiles the subexpressions of one scope. */
export class Evaluator {
  readonly #functions: FunctionTable;
  readonly #locals: ReadonlyMap<string, Local>;

  constructor(functions: FunctionTable, locals: ReadonlyMap<string, Local> = new Map()) {
    this.#functions = functions;
    this.#locals = locals;
  }

  compile(node: ASTNode): Evaluate {
    const literal = literalOf(node);
    switch (node.op) {
      case "value":
        return () => literal;
      case "id":
        return this.#variable(node.args);
      case "-_":
        return literal === undefined ? this.#unary(node.args, negated) : () => literal;
      case "!_":
        return this.#unary(node.args, (value) => !booleanOf(value));
      case ".":
      case ".?": {
        const [owner, key] = node.args;
        const read = node.op === "." ? member : optionalMember;
        return this.#unary(owner, (value) => read(value, key));
      }
      case "list":
        return this.#list(node.args);
      case "map": {
        const entries = node.args.map(([key, value]) => [this.compile(key), this.compile(value)] as const);
        return (names) => mapOf(entries.map(([key, value]) => [key(names), value(names)]));
      }
      case "?:": {
        const condition = this.compile(node.args[0]);
        const [ifTrue, ifFalse] = [this.compile(node.args[1]), this.compile(node.args[2])];
        return (names) => (booleanOf(condition(names)) ? ifTrue(names) : ifFalse(names));
      }
      case "&&":
      case "||":
        return logical(this.compile(node.args[0]), node.op, this.compile(node.args[1]));
      case "call":
        return this.#function(...node.args);
      case "rcall":
        return this.#method(...node.args);
      default: {
        const [left, operate, right] = [this.compile(node.args[0]), operators[node.op], this.compile(node.args[1])];
        return (names) => operate(left(names), right(names));
      }
    }
  }

  #variable(name: string): Evaluate {
    const local = this.#locals.get(name);
    if (local !== undefined) return () => local.value;
    const constant = constants.get(name);
    if (constant !== undefined) return () => constant;
    return (names) => {
      const value: unknown = Reflect.get(names, name);
      if (value === undefined) throw evaluationError("unknown_variable", `Unknown variable: ${name}`);
      return value;
    };
  }

  #unary(node: ASTNode, operate: (value: unknown) => unknown): Evaluate {
    const operand = this.compile(node);
    return (names) => operate(operand(names));
  }

  #list(nodes: readonly ASTNode[]): (names: MessageNames) => unknown[] {
    const elements = nodes.map((node) => this.compile(node));
    return (names) => elements.map((element) => element(names));
  }

  #function(name: string, parameters: readonly ASTNode[]): Evaluate {
    const [first] = parameters;
    if (name === "type" && first !== undefined) return this.#unary(first, typeOf);
    if (name !== "has" || first?.op !== ".") return this.#call({ name, hasReceiver: false }, parameters);
    const [owner, key] = first.args;
    return this.#unary(owner, (value) => optionalMember(value, key).hasValue());
  }

  #method(name: string, receiver: ASTNode, parameters: readonly ASTNode[]): Evaluate {
    const [first, second, third] = parameters;
    if (first?.op === "id" && second !== undefined) {
      const local: Local = { value: null };
      const inner = new Evaluator(this.#functions, new Map([...this.#locals, [first.args, local]]));
      const loop = loops.get(name);
      if (loop !== undefined) {
        const parts = { first: inner.compile(second), second: third && inner.compile(third) };
        return releasing(local, loop({ range: this.compile(receiver), local, ...parts }));
      }
      if (name === "bind" && third !== undefined) {
        const [value, body] = [this.compile(second), inner.compile(third)];
        return releasing(local, (names) => {
          local.value = value(names);
          return body(names);
        });
      }
    }
    if (receiver.op === "id" && receiver.args === "optional" && (name === "of" || name === "none")) {
      return first === undefined ? () => Optional.none() : this.#unary(first, (value) => Optional.of(value));
    }
    if ((name === "or" || name === "orValue") && first !== undefined) return this.#fallback(receiver, name, first);
    return this.#call({ name, hasReceiver: true }, [receiver, ...parameters]);
  }

  /** The fallback is evaluated only if the optional is empty. */
  #fallback(receiver: ASTNode, name: "or" | "orValue", fallback: ASTNode): Evaluate {
    const optional = this.compile(receiver);
    const otherwise = name === "or" ? this.#unary(fallback, optionalOf) : this.compile(fallback);
    return (names) => {
      const value = optionalOf(optional(names));
      if (!value.hasValue()) return otherwise(names);
      return name === "or" ? value : value.value();
    };
  }

  #call(form: CallForm, nodes: readonly ASTNode[]): Evaluate {
    const [call, values] = [this.#functions.callerOf(form, nodes.length), this.#list(nodes)];
    return (names) => call(values(names));
  }
}

function optionalOf(value: unknown): Optional {
  if (value instanceof Optional) return value;
  throw evaluationError("optional_expected", `expected an optional, such as payload.?key, got ${kindOf(value)}`);
}

/** Clears the variable afterwards, so that it does not keep a payload in memory. */
function releasing(local: Local, evaluate: Evaluate): Evaluate {
  return (names) => {
    try {
      return evaluate(names);
    } finally {
      local.value = null;
    }
  };
}
