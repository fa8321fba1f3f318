// The functions of expressions: their declarations for the type checker, and the choice of an overload at run time.
import type { Environment } from "@marcbachmann/cel-js";

import { evaluationError } from "./evaluation-error.ts";
import { kindOf } from "./value-kinds.ts";

type Implementation = (...values: never[]) => unknown;

/** Implementations by CEL signature, such as `string.contains(string): bool`. A receiver is the first argument. */
export type Functions = Readonly<Record<string, Implementation>>;

/** How a function is called. */
export interface CallForm {
  readonly name: string;
  readonly hasReceiver: boolean;
}

interface Signature extends CallForm {
  /** The kinds of the receiver and the parameters. `dyn` accepts every value. */
  readonly kinds: readonly string[];
}

function parseSignature(text: string): Signature {
  const [, receiver, name = "", parameters = ""] =
    /^(?:(.+)\.)?(\w+)\((.*)\)/.exec(text.replaceAll(/<.*?>/g, "")) ?? [];
  const kinds = [receiver ?? "", ...parameters.split(", ")].filter((kind) => kind !== "");
  return { name, hasReceiver: receiver !== undefined, kinds };
}

function callText({ name, hasReceiver }: CallForm, kinds: readonly string[]): string {
  return hasReceiver ? `${kinds[0]}.${name}(${kinds.slice(1).join(", ")})` : `${name}(${kinds.join(", ")})`;
}

/** All functions of one environment. */
export class FunctionTable {
  readonly #environment: Environment;
  /** The calls that the type checker knows without a declaration. */
  readonly #standard: ReadonlySet<string>;
  readonly #overloads: (Signature & { readonly run: Implementation })[] = [];

  constructor(environment: Environment) {
    this.#environment = environment;
    const signatures = environment.getDefinitions().functions.map(({ signature }) => parseSignature(signature));
    this.#standard = new Set(signatures.map((signature) => callText(signature, signature.kinds)));
  }

  registerFunction(text: string, run: Implementation): void {
    const signature = parseSignature(text);
    this.#overloads.push({ ...signature, run });
    if (!this.#standard.has(callText(signature, signature.kinds))) this.#environment.registerFunction(text, run);
  }

  registerFunctions(functions: Functions): void {
    for (const [text, run] of Object.entries(functions)) this.registerFunction(text, run);
  }

  /**
   * Returns a function that calls the overload for the types of its arguments.
   * @param count the number of arguments, including the receiver
   */
  callerOf(form: CallForm, count: number): (values: readonly unknown[]) => unknown {
    const overloads = this.#overloads.filter(
      ({ name, hasReceiver, kinds }) =>
        name === form.name && hasReceiver === form.hasReceiver && kinds.length === count,
    );
    return (values) => {
      const given = values.map(kindOf);
      const found = overloads.find(({ kinds }) => kinds.every((kind, at) => kind === given[at] || kind === "dyn"));
      if (found !== undefined) return found.run(...(values as never[]));
      throw evaluationError("no_matching_overload", `found no matching overload for '${callText(form, given)}'`);
    };
  }
}
