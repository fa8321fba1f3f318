import { type ASTNode, Environment } from "@marcbachmann/cel-js";

import { ValueLimit } from "../decoders/value-limit.ts";
import { addByteFunctions } from "./byte-functions.ts";
import { containerFunctions } from "./container-functions.ts";
import { conversions } from "./conversions.ts";
import { isWrongType } from "./evaluation-error.ts";
import { Evaluator } from "./evaluator.ts";
import { type CelError, ExpressionErrorFormatter } from "./expression-error.ts";
import { checkShape } from "./expression-shape.ts";
import { FunctionTable } from "./function-table.ts";
import { listFunctions } from "./list-functions.ts";
import { checkIntegers } from "./literals.ts";
import type { Evaluate } from "./logic.ts";
import { type MessageNames, namesOfMessage } from "./message-names.ts";
import { numberFunctions } from "./number-functions.ts";
import { declareOperators } from "./operator-types.ts";
import { Patterns } from "./patterns.ts";
import { aliasOf, renameSelected, variableOf } from "./selected-names.ts";
import { type Shortcut, shortcutFor } from "./shortcut.ts";
import { StepBudget } from "./step-budget.ts";
import { stringFunctions } from "./string-functions.ts";
import { nodesOf, prefixOf, variablesOf } from "./syntax-tree.ts";
import { TimeCalls } from "./time-calls.ts";
import { timeFunctions } from "./time-functions.ts";

/** A compiled, type-checked expression. */
export interface Expression {
  /** The source text. */
  readonly text: string;
  readonly syntax: ASTNode;
  /** The result type: `bool`, `string`, `int`, ... or `dyn` if it depends on the message. */
  readonly type: string;
  /** The names of the variables that it reads. */
  readonly variables: readonly string[];
  /** Constant text with which every result starts, such as `out/` in `"out/" + topic`; empty if there is none. */
  readonly prefix: string;
  /** @throws Error if the message lacks a key or has a value of the wrong type */
  readonly evaluate: (names: MessageNames) => unknown;
}

/** Changes to the variables that expressions may use. */
export interface ExpressionsOptions {
  /** The keys of a `select`. Their values may have any type, and they hide built-in names. */
  readonly names?: readonly string[];
  /** Built-in names whose value is not known here, with the reason. An expression that uses one is rejected. */
  readonly unavailable?: Readonly<Record<string, string>>;
  /** The limit for `decode()` and `json()`. Absent: the default. */
  readonly limit?: ValueLimit;
}

/**
 * Compiles expressions in CEL, the Common Expression Language.
 *
 * JSON has only floating-point numbers, and `80` in CEL is an integer. CEL compares the two but does not calculate with
 * them, so `payload.celsius * 2` would fail. Here it is calculated in floating point. `7 / 2` stays 3.
 */
export class Expressions {
  readonly #environment: Environment;
  readonly #errors: ExpressionErrorFormatter;
  readonly #budget = new StepBudget();
  readonly #patterns = new Patterns();
  readonly #names: readonly string[];
  readonly #evaluator: Evaluator;
  readonly #timeCalls: TimeCalls;

  constructor({ names = [], unavailable = {}, limit = new ValueLimit() }: ExpressionsOptions = {}) {
    const environment = new Environment({ enableOptionalTypes: true, homogeneousAggregateLiterals: false });
    const builtIn = Object.entries(namesOfMessage).filter(([name]) => !Object.hasOwn(unavailable, name));
    const variables = [
      ...builtIn.flatMap(([name, type]) => {
        const variable = (names.includes(name) ? aliasOf(name) : null) ?? name;
        return names.includes(variable) ? [] : [[variable, variable, type] as const];
      }),
      ...names.map((name) => [name, variableOf(name), "dyn"] as const),
    ];
    const known = variables.filter(([, variable, type]) => isRegistered(environment, variable, type));
    declareOperators(environment);
    const functions = new FunctionTable(environment);
    for (const group of [conversions, containerFunctions, numberFunctions, stringFunctions, timeFunctions()]) {
      functions.registerFunctions(group);
    }
    functions.registerFunctions(listFunctions(this.#budget));
    addByteFunctions(functions, limit);
    this.#timeCalls = new TimeCalls(functions);
    const matches = (text: string, pattern: string): boolean => this.#patterns.matches(text, pattern, this.#budget);
    functions.registerFunctions({ "matches(string, string): bool": matches, "string.matches(string): bool": matches });
    this.#evaluator = new Evaluator(functions, this.#budget);
    this.#environment = environment;
    this.#errors = new ExpressionErrorFormatter(
      environment,
      known.map(([name]) => name),
      unavailable,
    );
    this.#names = names;
  }

  /**
   * @param type the required result type, if any
   * @throws TypeError with the column and a hint if the expression is invalid
   */
  compile(text: string, type?: "bool" | "string" | "int"): Expression {
    return this.#compile(text, type, this.#evaluator);
  }

  /**
   * Returns a condition that fails instead of being false because two values differ only in their type, such as `"17"`
   * and 17. In CEL, they are unequal.
   */
  strictly(condition: Expression): Expression {
    const strict = this.#compile(condition.text, "bool", this.#evaluator.strict());
    const evaluate = (names: MessageNames): unknown => {
      try {
        return strict.evaluate(names);
      } catch (error) {
        if (isWrongType(error) && isTrue(condition, names)) return true;
        throw error;
      }
    };
    return { ...condition, evaluate };
  }

  #compile(text: string, type: "bool" | "string" | "int" | undefined, evaluator: Evaluator): Expression {
    if (text.trim() === "") throw new TypeError("expected an expression, such as payload.celsius > 80");
    const parsed = this.#withCompileErrors(text, () => this.#environment.parse(text));
    renameSelected(parsed.ast, this.#names);
    checkIntegers(parsed.ast);
    checkShape(parsed.ast, this.#patterns);
    const checked = parsed.check();
    if (checked.error !== undefined) throw this.#compileError(text, checked.error);
    const given = checked.type ?? "dyn";
    if (type !== undefined && given !== type && given !== "dyn") {
      throw new TypeError(`expected an expression that returns ${typeDescriptions[type]}, got ${given}`);
    }
    const shortcut = shortcutFor(parsed.ast);
    const run = this.#timeCalls.bind(parsed.ast, this.#metered(parsed.ast, evaluator));
    const shape = { syntax: parsed.ast, variables: variablesOf(parsed.ast), prefix: prefixOf(parsed.ast) };
    return {
      text,
      type: given,
      ...shape,
      evaluate: shortcut === null ? run : (names) => withFastPath(shortcut, run, names),
    };
  }

  #metered(root: ASTNode, evaluator: Evaluator): Evaluate {
    const [evaluate, budget] = [evaluator.compile(root), this.#budget];
    // The caller serializes the result, which these macros can make much larger than the payload.
    const mayRepeat = nodesOf(root).some((node) => node.op === "rcall" && ["map", "bind"].includes(node.args[0]));
    return (names) => {
      budget.reset(names);
      const result = evaluate(names);
      if (mayRepeat) budget.spendDeep(result);
      return result;
    };
  }

  #withCompileErrors<Result>(text: string, run: () => Result): Result {
    try {
      return run();
    } catch (error) {
      throw this.#compileError(text, error as CelError);
    }
  }

  #compileError(text: string, error: CelError): TypeError {
    return new TypeError(this.#errors.format(text, error));
  }
}

function isTrue(condition: Expression, names: MessageNames): boolean {
  try {
    return condition.evaluate(names) === true;
  } catch {
    // The caller reports the error of the strict evaluation.
    return false;
  }
}

function withFastPath(shortcut: Shortcut, parsed: (names: MessageNames) => unknown, names: MessageNames): unknown {
  try {
    const value = shortcut(names);
    if (value !== undefined) return value;
  } catch {
    // The payload is unreadable. Fall back to the evaluator, which decides whether that matters and words the error.
  }
  return parsed(names);
}

/** False for a name that is reserved in CEL. Such a selected key is available in `payload`. */
function isRegistered(environment: Environment, name: string, type: string): boolean {
  try {
    environment.registerVariable(name, type);
    return true;
  } catch {
    // A reserved name is the only possible cause.
    return false;
  }
}

const typeDescriptions = { bool: "true or false", string: "a string", int: "an integer" } as const;
