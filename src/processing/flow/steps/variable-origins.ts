// Follows the definitions of variables through the steps of a flow, so that a time window can tell whether an edit may
// have changed its keys. A variable depends on all earlier steps, unless this file knows that it depends on fewer.
import { childrenOf, type Expression } from "../../rules/mod.ts";
import type { StepDefinition } from "../definition/flow-definition.ts";
import type { KeyOrigin } from "../windows/key-versions.ts";
import { digestOf } from "../windows/recent-ids.ts";

type Origins = ReadonlyMap<string, KeyOrigin>;

/** No step changes these built-in variables, except a module that changes the topic. */
const addressNames = new Set(["topic", "levels", "clientId", "userName", "tenant"]);

/** The origins of the variables after some steps. */
export class VariableOrigins {
  /** A digest of all steps so far that can change a value. */
  steps = "";
  #defined: Origins = new Map();
  /** Null unless the payload is the result of a `select` step. */
  #fields: Origins | null = null;
  /** The origin of the payload, and of every other name. */
  #content: KeyOrigin = { digest: "", readsContent: true };

  /**
   * Returns the origins after a further step.
   * @param names the variables that steps have defined after that step
   * @param fields the expressions of a `select` step
   */
  after(
    step: StepDefinition,
    names: readonly string[],
    fields: readonly (readonly [name: string, value: Expression])[] | null,
  ): VariableOrigins {
    if (step.where !== undefined) return this;
    const next = new VariableOrigins();
    next.steps = digestOf(this.steps + JSON.stringify(valueSettingsOf(step)));
    const unknown = { digest: next.steps, readsContent: true };
    if (step.time !== undefined) {
      [next.#content, next.#fields] = [this.#content, this.#fields];
      next.#defined = new Map(this.#defined).set("at", unknown);
      return next;
    }
    next.#content = unknown;
    next.#fields = fields && new Map(fields.map(([name, value]) => [name, this.of(value)]));
    next.#defined = new Map(names.map((name) => [name, next.#fields?.get(name) ?? unknown]));
    return next;
  }

  /** Returns the origin of an expression's value. */
  of({ text, syntax }: Expression): KeyOrigin {
    const read = this.#readBy(syntax);
    const digest = digestOf(JSON.stringify([text, ...read.map((origin) => origin.digest)]));
    return { digest, readsContent: read.some(({ readsContent }) => readsContent) };
  }

  #readBy(node: Expression["syntax"]): readonly KeyOrigin[] {
    if ((node.op === "." || node.op === ".?") && node.args[0].op === "id" && node.args[0].args === "payload")
      return [this.#defined.get("payload") ?? this.#fields?.get(node.args[1]) ?? this.#content];
    if (node.op !== "id") return childrenOf(node).flatMap((child) => this.#readBy(child));
    const defined = this.#defined.get(node.args);
    return defined !== undefined ? [defined] : addressNames.has(node.args) ? [] : [this.#content];
  }
}

/** A step without the settings that cannot change a value. The code of a module is part of each message's lineage. */
function valueSettingsOf(step: StepDefinition): unknown {
  if ((step.module ?? step.wasm) !== undefined) return { options: step.options };
  const limited = step.window ?? step.silence;
  return limited === undefined ? step : { ...limited, max_bytes: undefined };
}
