// Follows the definitions of variables through the steps of a flow, so that a time window can tell whether an edit may
// have changed its keys. A variable depends on all earlier steps, unless this file knows that it depends on fewer.
import { childrenOf, type Expression, outputVariables } from "../../rules/mod.ts";
import type { StepDefinition } from "../definition/flow-definition.ts";
import type { KeyOrigin } from "../windows/key-versions.ts";
import { digestOf } from "../windows/recent-ids.ts";
import { type FileStep, withFiles } from "./lineage.ts";

type Origins = ReadonlyMap<string, KeyOrigin>;

/** No step changes these built-in variables, except a module that changes the topic. */
const addressNames = new Set(["topic", "levels", "clientId", "userName", "tenant"]);

/** The origins of the variables after some steps. */
export class VariableOrigins {
  /** A digest of all steps so far that can change a value. */
  #steps = "";
  /** The steps with files that the lineage of a message does not cover yet. */
  #files: readonly FileStep[] = [];
  #defined: Origins = new Map();
  /** Null unless the payload is the result of a `select` step. */
  #fields: Origins | null = null;
  /** The origin of the payload, and of every other name. */
  #content: KeyOrigin = { digest: "", readsContent: true, files: [] };

  /**
   * Returns the origins after a further step.
   * @param names the variables that steps have defined after that step
   * @param fields the expressions of a `select` step
   * @param file the compiled step, if it may load files
   */
  after(
    step: StepDefinition,
    names: readonly string[],
    fields: readonly (readonly [name: string, value: Expression])[] | null,
    file: FileStep | null,
  ): VariableOrigins {
    if (step.where !== undefined) return this;
    const next = new VariableOrigins();
    next.#steps = this.#stepsAfter(step);
    const extendsLineage = (step.module ?? step.wasm ?? step.window?.seconds) !== undefined;
    next.#files = extendsLineage ? [] : file === null ? this.#files : [...this.#files, file];
    const unknown = { digest: next.#steps, readsContent: true, files: next.#files };
    const added = addedBy(step);
    if (added !== null) {
      [next.#content, next.#fields] = [this.#content, this.#fields];
      next.#defined = new Map([...this.#defined, ...added.map((name) => [name, unknown] as const)]);
      return next;
    }
    next.#content = unknown;
    next.#fields = fields && new Map(fields.map(([name, value]) => [name, this.of(value)]));
    next.#defined = new Map(names.map((name) => [name, next.#fields?.get(name) ?? unknown]));
    return next;
  }

  /** Returns a function for the current version of a further step's settings, and of all steps before it. */
  versionOf(step: StepDefinition): () => string {
    const digest = this.#stepsAfter(step);
    return () => withFiles(digest, this.#files);
  }

  /** Returns the origin of an expression's value. */
  of({ text, syntax }: Expression): KeyOrigin {
    const read = this.#readBy(syntax);
    const digest = digestOf(JSON.stringify([text, ...read.map((origin) => origin.digest)]));
    const files = [...new Set(read.flatMap((origin) => origin.files))];
    return { digest, readsContent: read.some(({ readsContent }) => readsContent), files };
  }

  #stepsAfter(step: StepDefinition): string {
    return digestOf(this.#steps + JSON.stringify(valueSettingsOf(step)));
  }

  #readBy(node: Expression["syntax"]): readonly KeyOrigin[] {
    if ((node.op === "." || node.op === ".?") && node.args[0].op === "id" && node.args[0].args === "payload")
      return [this.#defined.get("payload") ?? this.#fields?.get(node.args[1]) ?? this.#content];
    if (node.op !== "id") return childrenOf(node).flatMap((child) => this.#readBy(child));
    const defined = this.#defined.get(node.args);
    return defined !== undefined ? [defined] : addressNames.has(node.args) ? [] : [this.#content];
  }
}

/** Returns the variables of a step that changes nothing else, or null. */
function addedBy({ time, model, window }: StepDefinition): readonly string[] | null {
  if (time !== undefined) return ["at"];
  if (model !== undefined) return outputVariables;
  return window !== undefined && window.seconds === undefined ? ["window"] : null;
}

/** A step without the settings that cannot change a value. The code of a module is part of each message's lineage. */
function valueSettingsOf(step: StepDefinition): unknown {
  if ((step.module ?? step.wasm) !== undefined) return { options: step.options };
  const limited = step.window ?? step.silence;
  return limited === undefined ? step : { ...limited, max_bytes: undefined };
}
