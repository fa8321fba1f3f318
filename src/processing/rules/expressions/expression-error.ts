import { isMisspelling } from "../../../foundation/base/mod.ts";
import type { Environment, ParseError } from "@marcbachmann/cel-js";

/** A parse or type error from the CEL library. */
export type CelError = Pick<ParseError, "summary" | "range" | "code">;

/** Readable forms of the library's token names. */
const tokenNames: Readonly<Record<string, string>> = {
  IDENTIFIER: "a name",
  LPAREN: "(",
  RPAREN: ")",
  RBRACKET: "]",
  RBRACE: "}",
  COLON: ":",
};

/** Operators from other languages, and their CEL equivalents. */
const foreignOperators: Readonly<Record<string, string>> = {
  and: "&&",
  or: "||",
  not: "!",
  is: "==",
  "=": "==",
  "===": "==",
  "!==": "!=",
  "<>": "!=",
  "&": "&&",
  "|": "||",
  "?.": ".?",
  if: "CONDITION ? VALUE : OTHER",
};

const operators = "== != < <= > >= in && || ! + - * / % ? :";

/** Types that can be converted to each other. */
const convertible: ReadonlySet<string> = new Set(["string", "int", "double"]);

/** Formats expression errors: what is wrong, where, and what is allowed instead. */
export class ExpressionErrorFormatter {
  readonly #environment: Environment;
  /** All variables that an expression may use. */
  readonly #names: readonly string[];
  /** Why a built-in name cannot be used, by name. */
  readonly #unavailable: Readonly<Record<string, string>>;

  constructor(environment: Environment, names: readonly string[], unavailable: Readonly<Record<string, string>>) {
    this.#unavailable = unavailable;
    this.#environment = environment;
    this.#names = names;
  }

  format(text: string, error: CelError): string {
    const start = error.range?.start ?? 0;
    const before = text.slice(0, start).split("\n");
    const position = before.length > 1 ? `line ${before.length}, column` : "column";
    const [what, allowed] = this.#explain(text, start, error);
    // The expression is not quoted: its literals may be secrets, such as a token in the body of a webhook.
    return `${what} (${position} ${(before.at(-1)?.length ?? 0) + 1} of the expression)${allowed && `; ${allowed}`}`;
  }

  #explain(text: string, start: number, { summary, code }: CelError): readonly [what: string, allowed: string] {
    const word = wordAt(text, start);
    const isShown =
      !/\w/.test(word) || Object.hasOwn(foreignOperators, word.toLowerCase()) || isMisspelling(word, this.#names);
    const found = isShown ? word || "the end" : "a word";
    switch (code) {
      case "unknown_variable": {
        const name = summary.replace("Unknown variable: ", "");
        const reason = Object.hasOwn(this.#unavailable, name) ? this.#unavailable[name] : undefined;
        if (reason !== undefined) return [`${name} is not available here`, reason];
        return [
          isMisspelling(name, this.#names) ? summary : "Unknown variable",
          `available: ${this.#names.join(", ")}`,
        ];
      }
      case "unexpected_token":
        return [`expected a value, such as payload.celsius or 80, got ${found}`, operatorHintAt(text, start)];
      case "unexpected_character":
        return [`unexpected ${isShown ? found : "word"}`, operatorHintAt(text, start) || `operators are ${operators}`];
      case "expected_token": {
        const [, expected = ""] = /^Expected (\w+)/.exec(summary) ?? [];
        return [`expected ${tokenNames[expected] ?? expected}, got ${found}`, operatorHintAt(text, start)];
      }
      case "reserved_identifier":
        return [`${word} is reserved`, operatorHintAt(text, start)];
      case "no_such_overload": {
        const [, left = "", right = ""] = /: (\S+) \S+ (\S+)$/.exec(summary) ?? [];
        const canConvert = convertible.has(left) && convertible.has(right);
        return [
          summary.replace("no such overload:", "unsupported operation"),
          canConvert ? "string(), int() and double() convert a value" : "",
        ];
      }
      default:
        if (summary.startsWith("found no matching overload")) return this.#explainCall(summary);
        return [summary, summary.startsWith("has()") ? "it takes a key, such as has(payload.celsius)" : ""];
    }
  }

  /** Explains an unknown function, or a call with the wrong argument types. */
  #explainCall(summary: string): readonly [what: string, allowed: string] {
    const [, call = "", receiver, name] = /'((?:(.+)\.)?(\w+)\(.*)'$/.exec(summary) ?? [];
    if (name === undefined) return [summary, ""];
    const { functions } = this.#environment.getDefinitions();
    const others = functions.filter(({ receiverType }) => kindOf(receiverType) === kindOf(receiver));
    const same = others.filter((one) => one.name === name).map(({ signature }) => signature.replace(/: [^:]*$/, ""));
    const all = new Set(same.length > 0 ? same : others.map((one) => `${one.name}()`));
    return [`unknown function ${call}`, all.size === 0 ? "" : `available: ${[...all].join(", ")}`];
  }
}

/** Strips type parameters: `list<string>` becomes `list`. */
function kindOf(type: string | null | undefined): string {
  return type?.replace(/<.*/, "") ?? "";
}

/** The word, number or operator at an offset. */
function wordAt(text: string, start: number): string {
  const [word = ""] = /^(?:[\w.]+|[=<>!&|]+|\S)/.exec(text.slice(start).trimStart()) ?? [];
  return word;
}

/** Suggests the CEL equivalent of an operator from another language. */
function operatorHintAt(text: string, start: number): string {
  // The library reports some of these only at the following token.
  const [before = ""] = /(?:[=<>!&|?]+|\b[a-z]+\s+)$/i.exec(text.slice(0, start)) ?? [];
  const [at = ""] = /^(?:[=<>!&|.]+|[a-z]+\b)/i.exec(text.slice(start)) ?? [];
  for (const word of [before + at, at, before]) {
    const written = word.trim();
    const here = Object.hasOwn(foreignOperators, written.toLowerCase())
      ? foreignOperators[written.toLowerCase()]
      : undefined;
    if (here !== undefined) return `instead of ${written}, write ${here}`;
  }
  return "";
}
